//! Reports of nodes to the leader, which the store does not hold.

use crate::usage::UsageReports;
use imbl::OrdMap;
use jiff::SignedDuration;
use management::StepEvent;
use model::{
    Availability, ImageCheck, NodeId, NodeState, OperationId, ServiceId, Task, TaskId, TaskState, TaskStatus,
    Timestamp, Unfit, VolumeId, VolumeInventory, VolumeReport,
};
use state::{Kind as _, View};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The time for which a manager has to be out of its leader's reach, though its board is there, before another takes its place. While it installs a
/// snapshot it does not answer, which takes minutes where the store is large: the next one would need as long.
pub const UNREACHABLE_LIMIT: SignedDuration = SignedDuration::from_mins(10);

/// Soft state of the leader: lost with it, and reported again by every node to the next one.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Reports {
    /// This leader's own node, which is never demoted.
    pub leader: Option<NodeId>,
    /// Since when this leader has led, and nobody has set its clock.
    pub steady_since: Timestamp,
    /// Nodes that have reported, or have missed three heartbeats, since this leader took over. A node that is absent here is
    /// [`NodeState::Unknown`]: it keeps its tasks and gets no new ones.
    pub nodes: OrdMap<NodeId, NodeReport>,
    /// Boards that are drained, and since when this leader has seen it.
    pub drained: BTreeMap<NodeId, Timestamp>,
    /// Managers that this leader did not reach though their boards were there, and since when. Those that were replaced for it stay here, as they
    /// would be of no use again.
    pub unreachable_managers: BTreeMap<NodeId, Timestamp>,
    /// The standby, until it has had a session with this leader. It may have taken over while this manager was off.
    pub unheard_standby: Option<NodeId>,
    /// Newest statuses reported by nodes. They may stay here after the plan has stored them; the later state counts.
    pub tasks: OrdMap<TaskId, TaskStatus>,
    /// Reports of nodes on their copies of replicated volumes.
    pub volumes: BTreeMap<NodeId, NodeVolumes>,
    /// The nodes' local volumes. A node sends its inventory before each final status of a task, so the inventory shows what that task wrote.
    pub inventories: BTreeMap<NodeId, Arc<VolumeInventory>>,
    /// The memory, processor time and disk space that boards and tasks use.
    pub usage: UsageReports,
    /// The newest report on a step of each operation.
    pub steps: BTreeMap<OperationId, StepReport>,
    /// The registries' last answers about the tags that services follow.
    pub image_checks: OrdMap<ServiceId, ImageCheck>,
    /// The apps whose catalog or store has a newer file, each with the number of the version that was compared, and the file's revision.
    pub newer_files: Arc<BTreeMap<String, (u32, String)>>,
    /// The boards that report an outage of mains power.
    pub outages: BTreeMap<NodeId, crate::Power>,
    /// The last look for a new release.
    pub release: Option<Arc<management::ReleaseCheck>>,
}

/// A report on a step of an operation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StepReport {
    /// The step's number.
    pub number: u32,
    /// Its progress, or its outcome.
    pub event: StepEvent,
}

impl Reports {
    /// True if a node counts as down. False for one without a report, which may be down as well.
    pub fn is_down(&self, node: &NodeId) -> bool {
        let report = self.nodes.get(node);
        report.is_some_and(|report| report.state == NodeState::Down)
    }

    /// Changes the reports on all nodes. Those that stay the same stay shared with earlier copies of these reports.
    pub fn edit_nodes(&mut self, mut change: impl FnMut(&NodeId, &mut NodeReport)) {
        for (id, old) in &self.nodes.clone() {
            let mut new = old.clone();
            change(id, &mut new);
            if new != *old {
                self.nodes.insert(id.clone(), new);
            }
        }
    }

    /// Drops the statuses of tasks that have left the store between two views.
    pub fn forget_removed_tasks(&mut self, before: &View, view: &View) {
        for (id, _, new) in state::changed(Task::table(before), Task::table(view)) {
            if new.is_none() {
                self.tasks.remove(id);
            }
        }
    }

    /// See [`NodeReport::provisional`].
    pub fn is_provisionally_down(&self, node: &NodeId) -> bool {
        self.nodes.get(node).is_some_and(|report| report.provisional)
    }

    /// Notes which boards are drained. The store only has the time of a board's last change, of whatever kind.
    pub fn note_drained(&mut self, view: &View, now: Timestamp) {
        let drained = view
            .nodes()
            .filter(|node| node.spec.availability == Availability::Drain);
        let since = |id: &NodeId| self.drained.get(id).copied().unwrap_or(now);
        self.drained = drained.map(|node| (node.id.clone(), since(&node.id))).collect();
    }

    /// Notes whether this leader reaches each of the managers. A firewall may keep it from one that reaches it.
    pub fn note_managers(&mut self, managers: impl IntoIterator<Item = (NodeId, bool)>, now: Timestamp) {
        let managers: BTreeMap<NodeId, bool> = managers.into_iter().collect();
        // One that has just restarted may have been made a worker before its store was open.
        self.unreachable_managers
            .retain(|id, since| managers.contains_key(id) || now.duration_since(*since) >= UNREACHABLE_LIMIT);
        for (id, is_reached) in managers {
            let report = self.nodes.get(&id);
            let is_there = report.is_some_and(|report| report.state == NodeState::Ready);
            if is_there && !is_reached {
                self.unreachable_managers.entry(id).or_insert(now);
            } else {
                self.unreachable_managers.remove(&id);
            }
        }
    }
}

/// A node's copies of replicated volumes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeVolumes {
    /// The bytes that more copies may take there.
    pub room: u64,
    /// Its reports on those that it has.
    pub copies: BTreeMap<VolumeId, VolumeReport>,
}

/// A node as the leader sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeReport {
    /// Ready: has a session. Down: missed for three heartbeats, or [`Self::provisional`].
    pub state: NodeState,
    /// True if it is down because two boards have found its kernel silent, and has not missed three heartbeats yet. Its cable may be back
    /// in a moment, so only what gains by it reacts: tasks that can run elsewhere.
    pub provisional: bool,
    /// Since when, by the leader's clock.
    pub since: Timestamp,
    /// The address that its session comes from (`node.ip` in constraints).
    pub addr: Option<String>,
    /// The reason for its state, if there is one to tell.
    pub message: Option<String>,
    /// True if it is silent and does not even refuse a connection: connections to its tasks lead nowhere. That alone
    /// moves no task.
    pub unreachable: bool,
    /// The ailment for which it is to get no new tasks, by its own word: it is too hot, say. It keeps those that it has.
    pub unfit: Option<Unfit>,
    /// Since when it has had that ailment, or none, by the leader's clock.
    pub unfit_since: Timestamp,
}

/// The later of what the store holds and what the node has reported. Times reported by boards without a good clock are
/// pulled to the leader's: a state can't be older than the one before it, nor be from the future.
pub(crate) fn newer(stored: &TaskStatus, reported: &TaskStatus, now: Timestamp) -> Option<TaskStatus> {
    if reported.state <= stored.state {
        return None;
    }
    let mut status = reported.clone();
    if status.timestamp < stored.timestamp || status.timestamp > now {
        status.timestamp = now;
    }
    Some(status)
}

/// True if a new leader must find this status in the store: the plan's own words (up to assigned), the first
/// RUNNING (updates watch from it, back-off measures from it), and final states.
pub(crate) fn must_be_stored(status: &TaskStatus) -> bool {
    status.state <= TaskState::Assigned || status.state >= TaskState::Running
}

#[cfg(test)]
mod tests {
    use super::*;

    fn status(state: TaskState, second: i64) -> TaskStatus {
        TaskStatus {
            state,
            timestamp: Timestamp::from_second(second).unwrap(),
            ..TaskStatus::default()
        }
    }

    #[test]
    fn a_manager_is_unreachable_only_while_its_board_is_there() {
        let mut reports = Reports::default();
        let at = |second| Timestamp::from_second(second).unwrap();
        let mut since = |state, is_reached, second| {
            reports.nodes.entry("n1".into()).or_default().state = state;
            reports.note_managers([("n1".into(), is_reached)], at(second));
            let since = reports.unreachable_managers.get(&NodeId::from("n1"));
            since.map(|since| since.as_second())
        };
        assert_eq!(since(NodeState::Ready, false, 1), Some(1));
        assert_eq!(since(NodeState::Ready, false, 2), Some(1));
        // It restarts, and its store is not open yet.
        assert_eq!(since(NodeState::Down, false, 3), None);
        assert_eq!(since(NodeState::Ready, false, 4), Some(4));
        assert_eq!(since(NodeState::Ready, true, 5), None);
    }

    #[test]
    fn a_worker_may_be_a_manager_again_unless_it_was_replaced_as_one() {
        let (mut reports, id) = (Reports::default(), NodeId::from("n1"));
        let at = |second| Timestamp::from_second(second).unwrap();
        reports.nodes.entry(id.clone()).or_default().state = NodeState::Ready;
        for (demoted, stays) in [(5, false), (700, true)] {
            reports.note_managers([(id.clone(), false)], at(0));
            reports.note_managers([], at(demoted));
            assert_eq!(reports.unreachable_managers.contains_key(&id), stays);
        }
    }

    #[test]
    fn states_only_move_forward() {
        let now = Timestamp::from_second(100).unwrap();
        let stored = status(TaskState::Running, 50);
        assert_eq!(newer(&stored, &status(TaskState::Starting, 60), now), None);
        assert_eq!(newer(&stored, &status(TaskState::Running, 60), now), None);
        assert_eq!(
            newer(&stored, &status(TaskState::Failed, 60), now),
            Some(status(TaskState::Failed, 60))
        );
    }

    #[test]
    fn a_board_that_woke_up_in_1970_is_given_the_leaders_time() {
        let now = Timestamp::from_second(100).unwrap();
        for second in [0, 4000] {
            let reported = newer(
                &status(TaskState::Assigned, 50),
                &status(TaskState::Running, second),
                now,
            );
            assert_eq!(reported, Some(status(TaskState::Running, 100)));
        }
    }
}
