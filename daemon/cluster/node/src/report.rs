//! The node's state for local display: `GET /bramble/board`, and the board's LED.

use crate::node::{Node, subscribe};
use crate::status::LocalNodeState;
use appliance::conditions::Source;
use model::{
    BoardReport, BoardSeen, BoardState, BoardTasks, Condition, ConditionKind, NodeRole, Subject, SubjectKind,
    TaskState,
};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// The maximum number of other boards in a report.
const SEEN: usize = 64;
/// The polling interval, as the state depends on more than what [`follow`] watches.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Gathers what this board knows of itself and of its cluster now. Blocks: it reads files of a card that may be failing.
pub fn gather(node: &Node) -> BoardReport {
    let node_state = *node.state.borrow();
    let (saved, session_state) = (
        node.membership.borrow().clone(),
        node.session_state.borrow().clone(),
    );
    let member = matches!(node_state, LocalNodeState::Active | LocalNodeState::Locked);
    let cluster = if member {
        Some(saved.cluster.clone())
    } else {
        node.config.cluster.clone()
    };
    let hardware = node.hardware.borrow().clone();
    let of_board = appliance::report::gather(&hardware);
    let (state, conditions) = (refresh(node), conditions(node));
    let is_problem =
        |condition: &&Condition| condition.is_warning() || condition.kind == ConditionKind::Joining;
    let problems = conditions
        .iter()
        .filter(is_problem)
        .map(Condition::text)
        .collect();
    let mut report = BoardReport {
        name: node.config.hostname.clone(),
        addresses: node
            .own
            .reached
            .borrow()
            .iter()
            .map(ToString::to_string)
            .collect(),
        cluster: cluster.filter(|name| !name.is_empty()),
        cluster_title: node.cluster_title().filter(|_| member),
        node_id: member.then(|| node.id()),
        expected: node.config.boards,
        seen: seen(node),
        tasks: node.tasks.borrow().as_ref().map(tasks),
        state,
        conditions: Some(conditions),
        problems,
        ..of_board
    };
    if node_state == LocalNodeState::Active && !session_state.managers.is_empty() {
        report.managers = Some(session_state.managers.len());
    }
    if let Some(store) = node.store() {
        let view = store.view();
        report.nodes = Some(view.nodes().count());
        let managers = view
            .nodes()
            .filter(|node| node.membership.role == NodeRole::Manager);
        report.managers = Some(managers.count());
    }
    report
}

/// The board's own conditions as of now, with the board as their subject.
pub fn conditions(node: &Node) -> Vec<Condition> {
    refresh(node);
    let is_active = *node.state.borrow() == LocalNodeState::Active;
    let id = if is_active { node.id() } else { String::new() };
    let subject = Subject::new(SubjectKind::Board, &node.config.hostname, id);
    let own = node.conditions.list().into_iter();
    own.map(|condition| condition.about(subject.clone())).collect()
}

/// Keeps `state`, and the conditions that follow from the node's membership, up to date until shutdown.
pub async fn follow(node: Arc<Node>, state: watch::Sender<BoardState>, shutdown: CancellationToken) {
    let (mut node_state, mut managers, mut session_state) = (
        subscribe(&node.state),
        subscribe(&node.manager),
        subscribe(&node.session_state),
    );
    loop {
        let now = refresh(&node);
        state.send_if_modified(|known| std::mem::replace(known, now) != now);
        tokio::select! {
            () = shutdown.cancelled() => return,
            Ok(()) = node_state.changed() => {}
            Ok(()) = managers.changed() => {}
            Ok(()) = session_state.changed() => {}
            () = tokio::time::sleep(CHECK_INTERVAL) => {}
        }
    }
}

/// Updates the conditions that follow from the node's membership, session and quorum; returns the node's state.
fn refresh(node: &Node) -> BoardState {
    let mut found = Vec::from_iter(crate::other_cluster::condition(node));
    found.extend(lost_address(node));
    let node_state = *node.state.borrow();
    let state = match node_state {
        LocalNodeState::Inactive | LocalNodeState::Standalone => BoardState::Idle,
        LocalNodeState::Pending => BoardState::Searching,
        LocalNodeState::Locked => {
            found.push(Condition::new(ConditionKind::Locked, crate::lock::LOCKED));
            BoardState::Locked
        }
        LocalNodeState::Active => state_of_member(node, &mut found),
    };
    node.conditions.set(Source::Membership, found);
    state
}

fn state_of_member(node: &Node, found: &mut Vec<Condition>) -> BoardState {
    let silent = node.session_error();
    let cut_off = silent.is_some();
    found.extend(silent.map(|why| {
        Condition::new(
            ConditionKind::NoSession,
            format!("no session with a manager: {why}"),
        )
        .advise("check the network, and that more than half of the managers are on")
    }));
    found.extend(node.manager_lost());
    match node.store().map(|store| store.status().borrow().clone()) {
        None if node.membership.borrow().is_manager() => BoardState::Trouble,
        Some(quorum) if quorum.leader.is_none() => {
            let no_leader = Condition::new(ConditionKind::NoLeader, "the cluster has no leader");
            found.push(no_leader.advise("more than half of the managers must be reachable"));
            BoardState::Trouble
        }
        _ if cut_off => BoardState::Trouble,
        None => BoardState::Worker,
        Some(quorum) if quorum.is_leader => BoardState::Leader,
        Some(_) => BoardState::Manager,
    }
}

/// The condition of a board that lacks the address at which its settings have it listen.
fn lost_address(node: &Node) -> Option<Condition> {
    let wanted = node.config.listen;
    (node.listen() != wanted).then(|| {
        let message = format!(
            "the settings say listen = \"{wanted}\", but this board does not have that address: other boards can't connect to it"
        );
        Condition::new(ConditionKind::AddressLost, message).advise("assign the address to the board, or change the setting")
    })
}

fn tasks(board: &agent::Worker) -> BoardTasks {
    let wanted: Vec<_> = board
        .tasks()
        .into_iter()
        .filter(|task| task.desired_state == TaskState::Running)
        .collect();
    let done = [TaskState::Running, TaskState::Complete];
    BoardTasks {
        wanted: wanted.len(),
        running: wanted
            .iter()
            .filter(|task| done.contains(&task.status.state))
            .count(),
    }
}

/// Other boards that discovery has found.
fn seen(node: &Node) -> Vec<BoardSeen> {
    let said = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
    let mut all: Vec<BoardSeen> = node
        .peers
        .borrow()
        .iter()
        .map(|peer| BoardSeen {
            name: peer.announcement.hostname.clone(),
            cluster: said(&peer.announcement.cluster),
            role: peer.announcement.role.as_str().to_owned(),
            trouble: said(&peer.announcement.trouble),
        })
        .collect();
    all.sort();
    all.truncate(SEEN);
    all
}
