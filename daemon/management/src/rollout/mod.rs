//! Decides the next step of a system update from the nodes' state and the update's progress. The leader follows these steps in an operation;
//! if a board is too old for that, a client does.
//!
//! ```text
//!  a board:   Begin (drain, mark) → AwaitEmpty → Send → AwaitReturn → Restore → AwaitWhole → the next board
//! ```
//! The mark is a node label, so that another run can finish what this run started. Workers go first, then managers, the leader last. At
//! most one board is down at a time, and the first failure stops the update.

pub mod catch_up;
mod newcomer;
mod releases;

pub use newcomer::{NewcomerRelease, for_newcomer};
pub use releases::{ReleasePolicy, TriedRelease, is_newer, newer_release};

use crate::RolloutProgress as Progress;
use model::{
    Availability, Node, NodeState, Protocol, Reachability, SYSTEM_LABEL, UPDATE_FAILED_LABEL,
    UPDATE_IMPOSSIBLE_LABEL,
};

/// A board, as far as an update needs to know it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterNode {
    /// Its node id.
    pub id: String,
    /// Its host name.
    pub name: String,
    /// True if it is a manager.
    pub manager: bool,
    /// True if it leads.
    pub leader: bool,
    /// True if it has a session with the leader.
    pub ready: bool,
    /// True if tasks may run on it.
    pub availability: Availability,
    /// The version of its image; none if it does not run Bramble's image.
    pub version: Option<String>,
    /// True if its slot is on trial.
    pub trial: bool,
    /// The version of its protocol.
    pub protocol: Protocol,
    /// The reason why it cannot be updated at all.
    pub impossible: Option<String>,
    /// The reason why its last update failed.
    pub failed: Option<String>,
    /// Set while the board is being updated: its previous availability.
    pub mark: Option<Availability>,
    /// Tasks that are still on it.
    pub tasks: usize,
}

/// The cluster now.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Cluster {
    /// Its boards.
    pub boards: Vec<ClusterNode>,
    /// Descriptions of services that lack tasks, except those that already did before the update.
    pub lacking: Vec<String>,
}

/// Updates the progress from the cluster's state. A board that was offline, and is back unchanged with no trial, lost power before its
/// restart, so it is told again. A board that has merely not reported its trial yet ignores that.
pub fn observe(progress: &mut Progress, cluster: &Cluster, wanted: &str) {
    for board in &cluster.boards {
        let Some(before) = progress.sent.get(&board.id) else {
            continue;
        };
        if !board.ready {
            progress.away.insert(board.id.clone());
            continue;
        }
        let as_it_was = !board.trial && !board.is_at(wanted) && board.failed == *before;
        if as_it_was && progress.away.remove(&board.id) && progress.again.insert(board.id.clone()) {
            progress.sent.remove(&board.id);
        }
    }
}

/// A step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// Mark this board and drain it.
    Begin(String),
    /// Wait until its tasks are gone.
    AwaitEmpty(String),
    /// Wait until it has a session with the leader: a new leader has none at first.
    AwaitAnswer(String),
    /// Wait until enough managers are up to keep the quorum without this board.
    AwaitManagers(String),
    /// Have it restart into the new system.
    Send(String),
    /// Wait until it is back and confirmed.
    AwaitReturn(String),
    /// Remove the mark and restore the board's availability.
    Restore(String),
    /// Record that the board rolled back or failed.
    Fail(String, String),
    /// Wait until services have all their tasks again.
    AwaitWhole,
    /// End: a board could not be updated.
    Stop(String),
    /// End: every board with Bramble's image runs the wanted version.
    Done,
}

impl Step {
    /// The board that the step is about, and what that board is doing, in words.
    pub fn activity(&self) -> Option<(&str, &'static str)> {
        match self {
            Self::Begin(id) | Self::AwaitEmpty(id) => Some((id, "draining")),
            Self::AwaitAnswer(id) => Some((id, "waiting for it to connect")),
            Self::AwaitManagers(id) => Some((id, "waiting for the other managers")),
            Self::Send(id) | Self::AwaitReturn(id) => Some((id, "restarting, and waiting to be confirmed")),
            Self::Restore(id) => Some((id, "taking tasks again")),
            Self::Fail(..) | Self::AwaitWhole | Self::Stop(_) | Self::Done => None,
        }
    }
}

impl ClusterNode {
    /// A node as the Engine API shows it, without its tasks.
    pub fn of(node: &Node) -> Self {
        let label = |name| node.description.engine_label(name).cloned();
        let manager = node.manager_status.as_ref();
        let reached = manager.is_none_or(|manager| manager.reachability == Reachability::Reachable);
        Self {
            id: node.id.to_string(),
            name: node.description.hostname.clone(),
            manager: manager.is_some(),
            leader: manager.is_some_and(|manager| manager.leader),
            ready: node.status.state == NodeState::Ready && reached,
            availability: node.spec.availability,
            version: label(SYSTEM_LABEL),
            trial: node.description.is_on_trial(),
            protocol: node.protocol(),
            impossible: label(UPDATE_IMPOSSIBLE_LABEL),
            failed: label(UPDATE_FAILED_LABEL),
            mark: node.spec.before_update(),
            tasks: 0,
        }
    }

    /// True if the board runs this version and has confirmed it.
    pub fn is_at(&self, wanted: &str) -> bool {
        self.ready && !self.trial && self.version.as_deref() == Some(wanted)
    }

    /// True if the update has to bring the board to this version. Machines with a system of their own are skipped.
    pub fn is_due(&self, wanted: &str) -> bool {
        self.version.is_some() && !self.is_at(wanted)
    }

    /// Workers, managers, the leader; by name.
    fn update_order(&self) -> (bool, bool, &str, &str) {
        (self.leader, self.manager, &self.name, &self.id)
    }
}

impl Cluster {
    /// A board's name, or its id if it has left the cluster.
    pub fn name<'a>(&'a self, id: &'a str) -> &'a str {
        let board = self.boards.iter().find(|board| board.id == id);
        board.map_or(id, |board| &board.name)
    }

    /// True if the cluster keeps its quorum while this board is down. Always true with a single manager.
    pub fn can_spare(&self, board: &ClusterNode) -> bool {
        let managers = self.boards.iter().filter(|one| one.manager);
        let others = managers
            .clone()
            .filter(|one| one.id != board.id && one.ready)
            .count();
        let all = managers.count();
        !board.manager || all == 1 || others > all / 2
    }

    /// True if the leader refuses the board a session. Such a board neither stops its tasks nor reports on them.
    fn is_incompatible(&self, board: &ClusterNode) -> bool {
        let mut leaders = self.boards.iter().filter(|one| one.leader);
        leaders.any(|leader| !leader.protocol.works_with(board.protocol))
    }

    /// Boards in the order in which they are updated.
    pub fn in_update_order(&self) -> Vec<&ClusterNode> {
        let mut boards: Vec<&ClusterNode> = self.boards.iter().collect();
        boards.sort_by_key(|board| board.update_order());
        boards
    }
}

/// Reasons why the update must not begin; empty if it may.
pub fn blockers(cluster: &Cluster, wanted: &str) -> Vec<String> {
    if cluster.boards.iter().all(|board| board.version.is_none()) {
        return skipped(cluster);
    }
    let mut all = Vec::new();
    for board in cluster.in_update_order() {
        if !board.is_due(wanted) || board.mark.is_some() {
            continue;
        }
        let name = &board.name;
        if !board.ready {
            all.push(format!(
                "{name} does not answer: bring it back, or remove it (docker node rm --force {name})"
            ));
        } else if let Some(why) = &board.impossible {
            all.push(format!("{name}: {why}"));
        } else if board.trial {
            all.push(format!(
                "{name} has a new system on trial: wait until it is confirmed or rolled back"
            ));
        }
    }
    let managers = cluster.boards.iter().filter(|board| board.manager).count();
    let stale = cluster
        .boards
        .iter()
        .any(|board| board.manager && board.is_due(wanted));
    if managers == 2 && stale {
        all.push(
            "with two managers the cluster has no quorum while one restarts: demote one, or promote a third (docker node demote, promote)"
                .to_owned(),
        );
    }
    if !all.is_empty() {
        all.extend(
            cluster
                .in_update_order()
                .into_iter()
                .filter_map(drained_by_update),
        );
    }
    all
}

/// A sentence for each machine that the update leaves alone.
pub fn skipped(cluster: &Cluster) -> Vec<String> {
    let others = cluster
        .in_update_order()
        .into_iter()
        .filter(|board| board.version.is_none());
    let sentence = |board: &ClusterNode| {
        format!(
            "{} does not run Bramble's image, so bramble update cannot update it: install the new package or daemon there.",
            board.name
        )
    };
    others.map(sentence).collect()
}

/// Explains why updated boards could not work beside the others. A bundle without a protocol version counts as version 1.
///
/// A single board may skip releases, as every release reads the stored state of all earlier ones.
pub fn protocol_blocker(cluster: &Cluster, bundle: Option<Protocol>) -> Option<String> {
    let bundle = bundle.unwrap_or(Protocol::V1);
    if cluster.boards.len() == 1 {
        return None;
    }
    let mut boards = cluster.boards.iter();
    let board = boards
        .find(|board| board.ready && !cluster.is_incompatible(board) && !board.protocol.works_with(bundle))?;
    let (age, next) = match bundle > board.protocol {
        true => ("new", board.protocol.0 + 1),
        false => ("old", board.protocol.0 - 1),
    };
    Some(format!(
        "the bundle (protocol {bundle}) is too {age} for {} (protocol {}): install a release with protocol {next} on all boards first",
        board.name, board.protocol
    ))
}

/// Explains why a bundle is refused that would take a board back to an earlier version.
pub fn downgrade_blocker(cluster: &Cluster, wanted: &str) -> Option<String> {
    cluster.boards.iter().find_map(|board| {
        let version = board.version.as_deref().filter(|version| is_newer(version, wanted))?;
        Some(format!(
            "the bundle's version {wanted} is older than {version} on {}: to install it all the same, run bramble update --allow-older",
            board.name
        ))
    })
}

/// Explains why an update stopped, and what to do about boards that it left drained.
pub fn explain_stop(cluster: &Cluster, why: &str) -> String {
    let mut text = format!("the update was stopped, and the remaining boards were not changed: {why}");
    let boards = cluster.in_update_order().into_iter();
    for advice in boards.filter_map(drained_by_update) {
        text.push_str("\n  ");
        text.push_str(&advice);
    }
    text
}

/// Advice for a board that an interrupted update left drained.
fn drained_by_update(board: &ClusterNode) -> Option<String> {
    let worked = board.mark.filter(|before| *before != Availability::Drain);
    (worked.is_some() && board.availability == Availability::Drain).then(|| {
        let name = &board.name;
        format!(
            "{name} takes no tasks because its update was interrupted. The next update will finish it. To \
             use the board before then: docker node update --availability active {name}"
        )
    })
}

/// The next step. The caller performs it, and asks again with the new state, whether the step succeeded or not.
pub fn next_step(cluster: &Cluster, progress: &Progress, wanted: &str) -> Step {
    let boards = cluster.in_update_order();
    if let Some(board) = boards.iter().find(|board| board.mark.is_some()) {
        return continue_update(cluster, board, progress, wanted);
    }
    if let Some((_, why)) = &progress.failed {
        return Step::Stop(why.clone());
    }
    if !cluster.lacking.is_empty() && !progress.sent.is_empty() {
        return Step::AwaitWhole;
    }
    let Some(board) = boards.iter().find(|board| board.is_due(wanted)) else {
        return Step::Done;
    };
    if !board.ready {
        return Step::AwaitAnswer(board.id.clone());
    }
    if board.trial {
        return Step::AwaitReturn(board.id.clone());
    }
    if !cluster.can_spare(board) {
        return Step::AwaitManagers(board.id.clone());
    }
    Step::Begin(board.id.clone())
}

fn continue_update(cluster: &Cluster, board: &ClusterNode, progress: &Progress, wanted: &str) -> Step {
    let id = board.id.clone();
    if board.is_at(wanted) {
        return Step::Restore(id);
    }
    let given_up = progress.failed.as_ref().filter(|(failed, _)| *failed == id);
    if let Some((_, why)) = given_up {
        // A board that has rolled back runs tasks again. A board that is offline or on trial is left to the user.
        return match board.ready && !board.trial {
            true => Step::Restore(id),
            false => Step::Stop(why.clone()),
        };
    }
    if !board.ready || board.trial {
        return Step::AwaitReturn(id);
    }
    if let Some(before) = progress.sent.get(&id) {
        return match &board.failed {
            Some(why) if board.failed != *before => Step::Fail(id, why.clone()),
            _ => Step::AwaitReturn(id),
        };
    }
    if board.availability != Availability::Drain {
        return Step::Begin(id);
    }
    if board.tasks > 0 && !cluster.is_incompatible(board) {
        return Step::AwaitEmpty(id);
    }
    if !cluster.can_spare(board) {
        return Step::AwaitManagers(id);
    }
    Step::Send(id)
}

#[cfg(test)]
mod tests;
