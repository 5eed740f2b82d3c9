//! A service's tasks by the place that they are for: a slot, or a board of a global service.

use crate::draft::Draft;
pub(crate) use crate::draft::SlotKey;
use crate::orchestrator::restart::policy;
use model::{Task, TaskState, Timestamp};
use std::collections::BTreeMap;
use std::sync::Arc;

/// `web.1` or `web.board-1`: a task's place in words.
pub(crate) fn name(draft: &Draft<'_>, task: &Task) -> String {
    let slot_key = SlotKey::of(task).map_or_else(|| "?".to_owned(), |slot_key| slot_key.name(draft));
    format!("{}.{slot_key}", task.origin.service_name)
}

/// All tasks that are or were in one place, oldest first.
#[derive(Clone, Debug, Default)]
pub(crate) struct Slot(pub(crate) Vec<Arc<Task>>);

/// A service's places.
pub(crate) type Slots = BTreeMap<SlotKey, Slot>;

impl Slot {
    /// Those wanted to run, oldest first.
    pub(crate) fn wanted(&self) -> impl DoubleEndedIterator<Item = &Arc<Task>> {
        self.0.iter().filter(|task| task.is_wanted())
    }

    /// The one made last.
    pub(crate) fn newest(&self) -> Option<&Arc<Task>> {
        self.0.last()
    }

    /// True if the place is taken: something is wanted in it, or its policy leaves it stopped.
    pub(crate) fn is_taken(&self) -> bool {
        self.wanted().next().is_some() || self.stays_stopped()
    }

    /// True if its last task ended and is not to be started again.
    pub(crate) fn stays_stopped(&self) -> bool {
        self.newest().is_some_and(|task| {
            task.desired_state == TaskState::Shutdown
                && !task.origin.is_archived
                && !policy::should_restart(task, &self.0)
        })
    }

    /// True if a wanted task runs.
    pub(crate) fn is_running(&self) -> bool {
        self.wanted().any(|task| task.status.state == TaskState::Running)
    }

    /// True if a run in it has ended well.
    pub(crate) fn is_complete(&self) -> bool {
        self.0.iter().any(|task| task.status.state == TaskState::Complete)
    }

    /// True if a run in it goes on or is on its way.
    pub(crate) fn is_active(&self) -> bool {
        self.wanted().any(|task| !task.status.state.is_final())
    }

    /// The last one that is to stop and has not yet: a newcomer waits for it.
    pub(crate) fn stopping(&self, draft: &Draft<'_>) -> Option<&Arc<Task>> {
        self.0
            .iter()
            .rev()
            .find(|task| !task.is_wanted() && !draft.is_stopped(task))
    }

    /// The time at which a task in it last stopped, or ended by itself.
    pub(crate) fn stopped_at(&self, now: Timestamp) -> Option<Timestamp> {
        let ended = self.0.iter().filter(|task| task.status.state.is_final());
        let ends = ended.map(|task| task.status.timestamp);
        // A clock that was ahead may have noted an end that is to come.
        ends.filter(|end| *end <= now).max()
    }
}
