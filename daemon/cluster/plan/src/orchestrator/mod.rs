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
use crate::operations::stops;
use crate::slots::{self, Slot};
use model::{Service, TaskState};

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
        } else if stops::is_switched_off(draft, &service) {
            match service.spec.is_job() {
                true => stop_job(draft, &service),
                false => stop(draft, &service),
            }
        } else if mode.replicated_job.is_some() || mode.global_job.is_some() {
            jobs::apply(draft, &service);
        } else if mode.global.is_some() {
            global::apply(draft, &service);
        } else if let Some(replicas) = service.spec.replicas() {
            replicated::apply(draft, &service, replicas);
        }
    }
}

/// The tasks of a stopped app's service end, and are kept for their logs.
fn stop(draft: &mut Draft<'_>, service: &Service) {
    let has_tasks = draft.due_tasks_of(&service.id).any(|task| task.is_wanted());
    if has_tasks && stops::awaits_dependants(draft, service) {
        return;
    }
    for task in draft.due_slots(&service.id).values().flat_map(|slot| &slot.0) {
        if !task.origin.is_archived && task.desired_state != TaskState::Remove {
            draft.want(&task.id, TaskState::Shutdown);
            draft.edit_task(&task.id, |task| task.origin.is_archived = true);
        }
    }
}

/// A stopped app's job keeps the tasks that have ended as they are, or it would run again.
fn stop_job(draft: &mut Draft<'_>, service: &Service) {
    for task in draft.due_slots(&service.id).values().flat_map(|slot| &slot.0) {
        if !task.status.state.is_final() {
            draft.want(&task.id, TaskState::Remove);
        }
    }
    // Runs that fall into the stop are not made up for.
    draft.edit_service(&service.id, |service| {
        service
            .job_status
            .iter_mut()
            .for_each(|status| status.schedule = None);
    });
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
