//! As many tasks as services want, and none without a service.
//!
//! A rule looks at places (slots, or boards), never at events: a place is taken, free, or one too many.

mod global;
pub(crate) mod handover;
mod jobs;
pub(crate) mod rebalance;
mod replicated;
pub(crate) mod restart;
mod scheduled_jobs;
mod standalone;
pub(crate) mod update;

use crate::Reason;
use crate::draft::Draft;
use crate::slots::{self, Slot};
use model::TaskState;

pub(crate) fn apply(draft: &mut Draft<'_>) {
    restart::apply(draft);
    fill_slots(draft);
    update::apply(draft);
    rebalance::apply(draft);
    restart::start::apply(draft);
}

/// Makes tasks where some are missing, and ends those that are too many.
fn fill_slots(draft: &mut Draft<'_>) {
    without_service(draft);
    for service in draft.due_services() {
        let mode = &service.spec.mode;
        if let Some(standalone) = &service.standalone {
            standalone::apply(draft, &service, standalone);
        } else if mode.replicated_job.is_some() || mode.global_job.is_some() {
            jobs::apply(draft, &service);
        } else if mode.global.is_some() {
            global::apply(draft, &service);
        } else if let Some(replicas) = service.spec.replicas() {
            replicated::apply(draft, &service, replicas);
        }
    }
}

/// Tasks of a service that was removed go once they have stopped.
fn without_service(draft: &mut Draft<'_>) {
    let orphans = draft.due_tasks(|task| {
        // In swarmkit's store a task without a service is a standalone container's network attachment, which is not ours.
        task.desired_state != TaskState::Remove
            && !task.service_id.is_empty()
            && draft.service(&task.service_id).is_none()
    });
    for task in orphans {
        draft.want(&task.id, TaskState::Remove);
        let task = slots::name(draft, &task);
        draft.add_reason(Reason::ServiceGone { task });
    }
}

/// A place goes with all that is or was in it.
fn remove_slot(draft: &mut Draft<'_>, slot: &Slot) {
    for task in &slot.0 {
        draft.want(&task.id, TaskState::Remove);
    }
}
