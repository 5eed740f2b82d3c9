//! Assignments of a node, as differences from those that it was sent: a pure function of the view.
//!
//! The end of a task is sent to its node only once no board opens new connections to it any more, or its [`drain_timeout`] is over.

use super::file_contents;
use super::network_state::drain_timeout;
use super::sleep::{Permits, with_policy};
use model::{
    ExpectedMarks, FileKey, LocalVolume, MarkRecord, NodeId, ReplicatedVolume, SleepPolicy, Task, TaskId,
    TaskState,
};
use state::{Kind as _, Table, View};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;
use tokio::time::Instant;

type MarkTables = (Table<LocalVolume>, Table<ReplicatedVolume>, Table<MarkRecord>);

/// The assignments that a node was sent.
#[derive(Debug, Default)]
pub(super) struct SentAssignments {
    /// Of most tasks only the desired state ever changes for their node.
    tasks: BTreeMap<TaskId, TaskState>,
    /// A standalone container's edition, and addresses in networks.
    editions: BTreeMap<TaskId, (u64, Vec<Ipv4Addr>)>,
    /// The policies of the tasks that may sleep.
    sleep: BTreeMap<TaskId, SleepPolicy>,
    /// Files that its tasks read, with the version that was sent.
    files: BTreeMap<FileKey, u64>,
    /// Tasks that are to end, which their node does not know yet, and since when.
    held: BTreeMap<TaskId, Instant>,
    /// The marks of its data, and the tables that they were taken from.
    marks: (ExpectedMarks, Option<MarkTables>),
    /// False before the first message of the session, which must name all tasks.
    begun: bool,
}

/// The boards' networks, as far as the end of a task depends on them.
pub(super) struct Connections<'a> {
    /// If a board may still send new connections to the task, the end of the wait for that board.
    pub reached_until: &'a (dyn Fn(&Task) -> Option<Instant> + Sync),
    /// The time.
    pub now: Instant,
}

/// The changes to send now, in this order.
#[derive(Debug, Default, PartialEq)]
pub(super) struct AssignmentChanges {
    pub files: Vec<FileKey>,
    pub marks: Option<ExpectedMarks>,
    pub tasks: Vec<Arc<Task>>,
    pub gone: Vec<TaskId>,
    pub files_gone: Vec<FileKey>,
    /// Look again then: until that time a board is waited for.
    pub look_again: Option<Instant>,
}

impl AssignmentChanges {
    pub fn is_empty(&self) -> bool {
        self.marks.is_none()
            && self.files.is_empty()
            && self.tasks.is_empty()
            && self.gone.is_empty()
            && self.files_gone.is_empty()
    }
}

/// Brings `sent` up to the view and says what that took.
pub(super) fn changes(
    view: &View,
    node: &NodeId,
    sent: &mut SentAssignments,
    connections: &Connections<'_>,
) -> AssignmentChanges {
    let mut changes = AssignmentChanges {
        marks: sent.other_marks(view, node),
        ..AssignmentChanges::default()
    };
    let mut held = BTreeMap::new();
    let mut read = BTreeSet::new();
    let mut permits = Permits::new(view);
    for task in view
        .tasks_of_node(node)
        .filter(|task| task.status.state >= TaskState::Assigned)
    {
        let has_other_policy = sent.another_policy(task, &mut permits);
        if let Some((known, since, until)) = sent.holds(task, connections) {
            if !sent.begun {
                changes.tasks.push(Arc::new(Task {
                    desired_state: known,
                    ..Arc::unwrap_or_clone(with_policy(task, sent.sleep.get(&task.id)))
                }));
            }
            held.insert(task.id.clone(), since);
            let look_again = changes.look_again.map_or(until, |already| already.min(until));
            changes.look_again = Some(look_again);
            read.extend(FileKey::of(task));
            continue;
        }
        // A task that ends reads nothing any more.
        if task.desired_state <= TaskState::Complete && !task.status.state.is_final() {
            read.extend(FileKey::of(task));
        }
        let another = sent.another_edition(task);
        let known = sent.tasks.insert(task.id.clone(), task.desired_state);
        if known != Some(task.desired_state) || another || has_other_policy || !sent.begun {
            changes.tasks.push(with_policy(task, sent.sleep.get(&task.id)));
        }
    }
    sent.held = held;
    sent.begun = true;
    sent.tasks.retain(|id, _| {
        let stays = view
            .task(id)
            .is_some_and(|task| task.node_id.as_ref() == Some(node));
        if !stays {
            changes.gone.push(id.clone());
            sent.editions.remove(id);
            sent.sleep.remove(id);
        }
        stays
    });
    sent.files.retain(|key, _| {
        let stays = read.contains(key);
        if !stays {
            changes.files_gone.push(key.clone());
        }
        stays
    });
    for key in read {
        let version = file_contents::version(view, &key);
        if sent.files.insert(key.clone(), version) != Some(version) {
            changes.files.push(key);
        }
    }
    changes
}

impl SentAssignments {
    /// A node that got these desired states in an earlier session.
    pub fn before(known: BTreeMap<TaskId, TaskState>) -> Self {
        Self {
            tasks: known,
            ..Self::default()
        }
    }

    /// The marks of a node's volumes, if they differ from those that the node got last. Notes them as sent.
    fn other_marks(&mut self, view: &View, node: &NodeId) -> Option<ExpectedMarks> {
        let (sent, source) = &mut self.marks;
        let (local, replicated, records) = (
            LocalVolume::table(view),
            ReplicatedVolume::table(view),
            MarkRecord::table(view),
        );
        let before = source.replace((local.clone(), replicated.clone(), records.clone()));
        if before.is_some_and(|old| old.0.ptr_eq(local) && old.1.ptr_eq(replicated) && old.2.ptr_eq(records))
        {
            return None;
        }

        let marks = plan::expected_marks(view, node);
        (std::mem::replace(sent, marks.clone()) != marks).then_some(marks)
    }

    /// True if a task's edition or addresses differ from those that its node got last. Notes them as sent.
    fn another_edition(&mut self, task: &Task) -> bool {
        let edition = task
            .origin
            .standalone
            .as_ref()
            .map_or(0, |standalone| standalone.edition);
        let attachments = task.networks_attachments.iter().flatten();
        let now = (edition, attachments.filter_map(|one| one.address()).collect());
        if self.editions.get(&task.id) == Some(&now) {
            return false;
        }
        self.editions.insert(task.id.clone(), now);
        true
    }

    /// The same for its permission to sleep. A task that is to end keeps its permission, or it would wake only to be stopped.
    fn another_policy(&mut self, task: &Task, permits: &mut Permits<'_>) -> bool {
        if self.begun && (!task.is_wanted() || task.status.state.is_final()) {
            return false;
        }
        match permits.policy(task) {
            Some(policy) => self.sleep.insert(task.id.clone(), policy.clone()) != Some(policy),
            None => self.sleep.remove(&task.id).is_some(),
        }
    }

    /// The state that a task is to have as far as its node knows; since when its end is not sent, and when to look again.
    fn holds(&self, task: &Task, connections: &Connections<'_>) -> Option<(TaskState, Instant, Instant)> {
        let ends = |state: TaskState| state >= TaskState::Shutdown;
        let known = self.tasks.get(&task.id)?;
        let ends_now = ends(task.desired_state) && !ends(*known);
        if !ends_now || task.held().is_empty() {
            return None;
        }
        let since = self.held.get(&task.id).copied().unwrap_or(connections.now);
        let until = (connections.reached_until)(task)?.min(since + drain_timeout(task));
        (until > connections.now).then_some((*known, since, until))
    }
}

#[cfg(test)]
mod tests;
