//! The stage of an update in one slot, read from the slot's tasks.
//!
//! ```text
//! old → changing → young → settled
//!          └─────────┴────→ failed
//! ```

use super::is_dirty;
use super::settings::Settings;
use crate::dependencies;
use crate::draft::Draft;
use crate::draft::time::{SKEW, after, wait};
use crate::orchestrator::handover;
use crate::orchestrator::restart::policy::is_failure;
use crate::platforms;
use crate::slots::{Slot, fails_update};
use model::{Service, Task, TaskId, TaskState, Timestamp};
use std::sync::Arc;

/// The stage of an update in one slot.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Stage {
    /// Nothing of the new spec was tried in it.
    Old,
    /// A new task is on its way; it counts as failed from this time on.
    Changing(Timestamp),
    /// A new task runs since then, and not for long enough yet.
    Young(Timestamp),
    /// A new task runs.
    Settled,
    /// This task of the new spec ended, or never came to run.
    Failed(TaskId),
}

impl Stage {
    pub(crate) fn of(draft: &Draft<'_>, service: &Service, settings: &Settings, slot: &Slot) -> Self {
        let version = service.spec_version.unwrap_or_default();
        let mut new: Vec<&Arc<Task>> = slot
            .0
            .iter()
            .filter(|task| task.origin.spec_version == version && !task.origin.is_archived)
            .filter(|task| !platforms::is_misplaced(draft, task))
            .collect();
        // It had its turn when the update ran before: what happened to it since says nothing about this run.
        if new
            .iter()
            .any(|task| after(task.made_at(), SKEW) < settings.began)
        {
            new.clear();
        }
        if let Some(failed) = failed(draft, &new, settings) {
            return Self::Failed(failed);
        }
        let Some(task) = slot.wanted().rev().find(|task| !is_dirty(draft, service, task)) else {
            let newest = slot
                .newest()
                .filter(|newest| !newest.is_wanted() && !is_dirty(draft, service, newest))
                // A new task that only lost its node has not had its turn while the old one runs.
                .filter(|newest| is_failure(newest) || !slot.is_running());
            // Its policy leaves it stopped, and it is what the service wants: nothing to do.
            return if newest.is_some() && slot.stays_stopped() {
                Self::Settled
            } else {
                Self::Old
            };
        };
        let changed = new.iter().any(|changed| changed.id == task.id);
        if task.status.state == TaskState::Running {
            let watched = wait(
                task.status.timestamp,
                settings.monitor.max(settings.delay),
                draft.now,
            );
            return if changed && watched.is_some() {
                Self::Young(task.status.timestamp)
            } else {
                Self::Settled
            };
        }
        if task.origin.spec_version != version && handover::is_waiting(draft, task) {
            // A paused update is resumed: the slot is tried again at once, without the backoff.
            return Self::Old;
        }
        if !changed {
            // The restart rule sees to it.
            return Self::Settled;
        }
        Self::of_start(draft, service, settings, slot, task)
    }

    /// The same where a new task does not run yet.
    fn of_start(draft: &Draft<'_>, service: &Service, settings: &Settings, slot: &Slot, task: &Task) -> Self {
        // The task before it may take all of its grace period to stop.
        if task.desired_state == TaskState::Ready && slot.stopping(draft).is_some() {
            return Self::Changing(after(draft.now, settings.start_limit));
        }
        let made_at = task.made_at();
        let label_options = draft.label_options(&service.id);
        let met_since = match dependencies::met_since(draft, &service.spec, &label_options) {
            Ok(since) => since,
            // That another service does not run is no fault of this one. A name that nobody has is.
            Err(unmet) if unmet.awaited.is_some() => {
                return Self::Changing(after(draft.now, settings.start_limit));
            }
            Err(_) => made_at,
        };
        let begins = task.origin.not_before.map_or(made_at, |at| at.max(made_at));
        let limit = begins.duration_since(made_at) + settings.start_limit;
        let free_since = slot.stopped_at(draft.now).unwrap_or_default();
        match draft.deadline(made_at.max(met_since).max(free_since), limit) {
            Some(due) => Self::Changing(due),
            None => Self::Failed(task.id.clone()),
        }
    }

    /// True if the slot counts against the update's parallelism.
    pub(crate) fn is_busy(&self, settings: &Settings, now: Timestamp) -> bool {
        match self {
            Self::Changing(_) => true,
            Self::Young(since) => wait(*since, settings.delay, now).is_some(),
            Self::Old | Self::Settled | Self::Failed(_) => false,
        }
    }
}

/// A task of the new version that ended by itself while it was watched, or whose end its successor remembers.
fn failed(draft: &Draft<'_>, new: &[&Arc<Task>], settings: &Settings) -> Option<TaskId> {
    let was_watched = |task: &Task| {
        let from = task.origin.ran_from;
        from.is_none_or(|from| after(from, settings.monitor) >= task.status.timestamp)
    };
    new.iter().find_map(|task| {
        if fails_update(draft, task) {
            return was_watched(task).then(|| task.id.clone());
        }
        let before = task.origin.replaces.as_ref();
        // What its forerunner came to is seen there, unless that is forgotten already.
        let is_known = before.is_some_and(|before| new.iter().any(|other| other.id == *before));
        (task.origin.failures > 0 && !is_known).then(|| before.unwrap_or(&task.id).clone())
    })
}
