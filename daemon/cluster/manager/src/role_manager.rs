//! Reconciles the Raft membership with the nodes' desired roles. Runs on the leader.
//!
//! ```text
//! spec.role = manager:  number given → node opens its store → learner → voter → membership.role = manager
//! spec.role = worker:   (leader: hands over first) → out of the quorum → membership.role = worker, number dropped
//! the standby:          number given → node opens its copy → learner → caught up → membership.standby = true
//! ```
//! Each pass performs the first step that succeeds, then re-evaluates; all steps are idempotent. A failing step, for an unreachable
//! node for example, does not block the others.

mod standby;

use crate::ManagerContext;
use model::{LastMessage, Node, NodeRole};
use rand::RngExt as _;
use state::{Transaction, View};
use std::time::Duration;
use store::{CommitError, Member, MemberInfo, MembershipError, RaftStatus, STANDBY_IDS};

/// The delay after a failed step.
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// Also poll: an unreachable member may return without any change in the store.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// A step towards the managers that are wanted.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Step {
    /// Assigns a Raft ID to a node that is to become a manager.
    AssignId(Node),
    /// Adds a ready node as a learner.
    AddLearner(Member),
    /// Promotes a learner to voter.
    AddVoter(u64),
    /// Records the node's role.
    RecordRole(Node, NodeRole),
    /// Transfers leadership to another manager.
    TransferLeadership,
    /// Removes a member.
    Remove(u64),
    /// Updates a member's address.
    SetAddress(u64, String),
    /// Assigns a new Raft ID to the standby, which begins an empty copy.
    BeginStandby(Node),
    /// Records that the standby's copy is complete.
    RecordStandby(Node),
    /// Records that a node is no standby any more.
    EndStandby(Node),
}

/// Runs while this node leads.
pub(crate) async fn reconcile(manager: &ManagerContext) {
    let mut views = manager.store.watch();
    let (mut reports, mut status) = (manager.reported.changes(), manager.store.status());
    let (mut failed, mut errors) = (Vec::<Step>::new(), Vec::<String>::new());
    let mut last_error = LastMessage::default();
    loop {
        let (view, begun) = (views.borrow_and_update().clone(), tokio::time::Instant::now());
        reports.mark_unchanged();
        let raft = status.borrow_and_update().clone();
        // Re-evaluated for each step, as the previous steps may have taken long.
        let mut due = due_now(&view, &raft, manager).into_iter();
        if let Some(step) = due.find(|step| !failed.contains(step)) {
            tracing::debug!(?step, "changing the managers");
            if let Err(error) = take(manager, &view, step.clone()).await {
                failed.push(step);
                errors.push(error);
            }
            // A step can succeed without waiting and still be due, as the transfer of a leadership that has ended. The leader's
            // loops share a task, which must get to notice that end.
            tokio::task::yield_now().await;
            continue;
        }
        if !failed.is_empty() {
            let error = errors.join("; ");
            if last_error.is_news(&error) {
                tracing::warn!(error, steps = ?failed, "changing the set of managers failed, retrying");
            }
            failed.clear();
            errors.clear();
            tokio::time::sleep(RETRY_INTERVAL).await;
            continue;
        }
        last_error.clear();
        drop(view);
        // Each look goes through all nodes, and managers seldom change.
        let rest = crate::pace::Rest::after(begun.elapsed(), 50);
        tokio::select! {
            changed = views.changed() => if changed.is_err() { return },
            changed = reports.changed() => if changed.is_err() { return },
            changed = status.changed() => if changed.is_err() { return },
            () = tokio::time::sleep(CHECK_INTERVAL) => {}
        }
        rest.finish().await;
    }
}

fn due_now(view: &View, raft: &RaftStatus, manager: &ManagerContext) -> Vec<Step> {
    let raft_reports = manager.reported.raft_reports();
    let raft_store = |node: &Node, number: Option<u64>| match raft_reports.get(&node.id) {
        Some(raft_report) if raft_report.raft_id.is_some() && raft_report.raft_id == number => {
            RaftStore::Open(raft_report.address.to_string())
        }
        Some(raft_report) if raft_report.lost.is_some() && raft_report.lost == number => RaftStore::Damaged,
        _ => RaftStore::NotOpen,
    };
    let wanted = controlapi::standby::wanted(view, &manager.reported.reports());
    let wanted = wanted.map(|node| (&**node, raft_store(node, node.membership.standby_id)));
    let mut steps = standby::due(view, wanted, &raft.standbys);
    let of_manager = |node: &Node| raft_store(node, node.membership.raft_id);
    steps.extend(due(view, &raft.members, &manager.me, &of_manager));
    steps
}

/// The store that a node has under its number.
#[derive(Clone, Debug, PartialEq)]
enum RaftStore {
    /// None that is open, as far as it is known.
    NotOpen,
    /// An open one; it listens there.
    Open(String),
    /// A damaged store: the node has lost its votes under this Raft ID, so it needs a new ID.
    Damaged,
}

/// The steps that are due, one for each node at most.
fn due(
    view: &View,
    members: &[MemberInfo],
    me: &model::NodeId,
    raft_store: &dyn Fn(&Node) -> RaftStore,
) -> Vec<Step> {
    let member = |node: &Node| {
        members
            .iter()
            .find(|member| Some(member.id) == node.membership.raft_id)
    };
    let of_role = |role| view.nodes().filter(move |node| node.spec.role == role);
    let format = view.format();
    let may_take = |step: &Step, node: &Node| match step {
        // One that joined as a manager may be of a release that can't read the store: it waits until it is updated.
        Step::AddLearner(_) => format.is_read_by(node),
        Step::AddVoter(id) => keeps_quorum(members, *id),
        _ => true,
    };
    let managers = of_role(NodeRole::Manager).filter_map(|node| {
        promotion(node, member(node), raft_store(node)).filter(|step| may_take(step, node))
    });
    let workers = of_role(NodeRole::Worker).filter_map(|node| demotion(node, member(node), me));
    let known = |info: &MemberInfo| view.nodes().any(|node| node.membership.raft_id == Some(info.id));
    let strangers = members.iter().filter(|info| !known(info));
    managers
        .chain(workers)
        .chain(strangers.map(|info| Step::Remove(info.id)))
        .collect()
}

/// True if a majority still accepts commits once this manager votes too. It may still be receiving the store, or a firewall may block
/// connections to it: then nothing could be committed any more, not even its removal.
fn keeps_quorum(members: &[MemberInfo], newcomer: u64) -> bool {
    let voters = members
        .iter()
        .filter(|member| member.voter || member.id == newcomer);
    let (accepting, others): (Vec<_>, Vec<_>) =
        voters.partition(|member| member.reachable && member.caught_up);
    accepting.len() > others.len()
}

/// The next step of a node that is to be a manager.
fn promotion(node: &Node, member: Option<&MemberInfo>, raft_store: RaftStore) -> Option<Step> {
    let Some(id) = node.membership.raft_id else {
        return Some(Step::AssignId(node.clone()));
    };
    match (member, raft_store) {
        (Some(info), RaftStore::Damaged) => Some(Step::Remove(info.id)),
        (None, RaftStore::Damaged) => Some(Step::AssignId(node.clone())),
        (None, RaftStore::Open(address)) => Some(Step::AddLearner(Member {
            id,
            node: node.id.clone(),
            address,
        })),
        (Some(info), RaftStore::Open(address)) if info.address != address => {
            Some(Step::SetAddress(id, address))
        }
        (Some(info), RaftStore::Open(_)) if !info.voter => Some(Step::AddVoter(id)),
        (Some(info), _) if info.voter && node.membership.role == NodeRole::Worker => {
            Some(Step::RecordRole(node.clone(), NodeRole::Manager))
        }
        _ => None,
    }
}

/// The next step of a node that is to be a worker.
fn demotion(node: &Node, member: Option<&MemberInfo>, me: &model::NodeId) -> Option<Step> {
    match member {
        Some(_) if node.id == *me => Some(Step::TransferLeadership),
        Some(info) => Some(Step::Remove(info.id)),
        None if node.membership.role == NodeRole::Manager || node.membership.raft_id.is_some() => {
            Some(Step::RecordRole(node.clone(), NodeRole::Worker))
        }
        None => None,
    }
}

async fn take(manager: &ManagerContext, view: &View, step: Step) -> Result<(), String> {
    let membership = |error: MembershipError| error.to_string();
    match step {
        Step::AddLearner(peer) => manager.store.add_learner(peer).await.map_err(membership),
        Step::AddVoter(id) => manager.store.promote(id).await.map_err(membership),
        Step::TransferLeadership => manager.store.transfer_leadership().await.map_err(membership),
        Step::Remove(id) => manager.store.remove(id).await.map_err(membership),
        Step::SetAddress(id, address) => manager.store.set_address(id, address).await.map_err(membership),
        Step::AssignId(node) => commit(manager, number(view, node)).await,
        Step::RecordRole(mut node, role) => {
            node.membership.role = role;
            if role == NodeRole::Worker {
                node.membership.raft_id = None;
            }
            update(manager, node).await
        }
        Step::BeginStandby(mut node) => {
            let id = rand::rng().random_range(STANDBY_IDS);
            (node.membership.standby_id, node.membership.standby) = (Some(id), false);
            update(manager, node).await
        }
        Step::RecordStandby(mut node) => {
            tracing::info!(node = %node.id, "the standby has a complete copy of the store");
            node.membership.standby = true;
            update(manager, node).await
        }
        Step::EndStandby(mut node) => {
            node.membership.end_standby();
            update(manager, node).await
        }
    }
}

async fn update(manager: &ManagerContext, node: Node) -> Result<(), String> {
    let mut transaction = Transaction::new();
    transaction.update(node);
    commit(manager, transaction).await
}

fn number(view: &View, mut node: Node) -> Transaction {
    let mut transaction = Transaction::new();
    if let Some(cluster) = view.cluster() {
        let mut cluster = (**cluster).clone();
        let keys = cluster.keys.get_or_insert_default();
        node.membership.raft_id = Some(keys.next_raft_id);
        keys.next_raft_id += 1;
        // A store under a new Raft ID can't have missed anything.
        node.membership.start = None;
        transaction.update(cluster).update(node);
    }
    transaction
}

async fn commit(manager: &ManagerContext, transaction: Transaction) -> Result<(), String> {
    match manager.store.commit(transaction).await {
        // A concurrent change of the node: the next pass decides again.
        Ok(_) | Err(CommitError::Conflict(_)) => Ok(()),
        Err(error) => Err(error.to_string()),
    }
}

#[cfg(test)]
mod tests;
