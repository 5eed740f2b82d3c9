//! A service's tasks by the place that they are for: a slot, or a board of a global service.

use crate::draft::Draft;
pub(crate) use crate::draft::SlotKey;
use crate::orchestrator::restart::policy;
use model::{Service, Task, TaskState, Timestamp};
use std::collections::BTreeMap;
use std::sync::Arc;

/// `web.1` or `web.board-1`: a task's place in words.
pub(crate) fn name(draft: &Draft<'_>, task: &Task) -> String {
    let slot_key = SlotKey::of(task).map_or_else(|| "?".to_owned(), |slot_key| slot_key.name(draft));
    format!("{}.{slot_key}", task.origin.service_name)
}

/// The time at which the last task of a service has [finished](Task::has_finished); none while the service wants a task.
pub(crate) fn finished_at(draft: &Draft<'_>, service: &Service) -> Option<Timestamp> {
    let tasks = || draft.tasks_of(&service.id).map(|task| &**task);
    if tasks().any(|task| task.is_wanted() && !task.has_finished()) {
        return None;
    }
    Task::finished(tasks())
        .iter()
        .map(|task| task.status.timestamp)
        .max()
}

/// True if a task's end counts against its update. An exit with 0 does if the service's earlier tasks ran until they were stopped.
pub(crate) fn fails_update(draft: &Draft<'_>, task: &Task) -> bool {
    if !task.has_finished() {
        return policy::is_failure(task) || task.status.state == TaskState::Complete;
    }
    let earlier = || {
        draft
            .tasks_of(&task.service_id)
            .filter(|old| old.origin.spec_version != task.origin.spec_version)
    };
    let has_served = |old: &Arc<Task>| {
        matches!(old.status.state, TaskState::Running | TaskState::Shutdown) && old.origin.failures == 0
    };
    earlier().any(has_served) && earlier().all(|old| old.status.state != TaskState::Complete)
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
