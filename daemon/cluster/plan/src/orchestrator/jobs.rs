//! Work that ends: a number of runs, or one on each board.
//!
//! Every update that changes a job's tasks begins a new iteration; its tasks carry the number, and those of older ones go.
//! A run that fails is started again by its restart policy (where `any` means `on-failure`); one that the policy gives up
//! keeps its place, so that a job that can't succeed comes to rest instead of trying for ever.

use super::{global, remove_slot, replicated, scheduled_jobs};
use crate::Reason;
use crate::draft::Draft;
use crate::new_task::iteration;
use crate::slots::{Slot, SlotKey, Slots};
use model::{JobStatus, ReplicatedJob, Service, Version};
use std::sync::Arc;

pub(crate) fn apply(draft: &mut Draft<'_>, service: &Service) {
    begin_iteration(draft, service);
    let Some(service) = draft.service(&service.id).cloned() else {
        return;
    };
    let current = iteration(&service);
    let (mut now, mut before) = (Slots::new(), Slot::default());
    for (slot_key, slot) in draft.slots(&service.id) {
        let (ours, old): (Vec<_>, Vec<_>) =
            slot.0.into_iter().partition(|task| task.job_iteration == current);
        before.0.extend(old);
        if !ours.is_empty() {
            now.insert(slot_key, Slot(ours));
        }
    }
    remove_slot(draft, &before);
    let label_options = draft.label_options(&service.id);
    if let Some(schedule) = &label_options.schedule {
        let total = service.spec.mode.replicated_job.map(total);
        let run = scheduled_jobs::run(&service, &now, total, draft.now);
        scheduled_jobs::apply(draft, &service, schedule, &run);
        let begun = |service: &Arc<Service>| {
            let status = service.job_status.as_ref();
            status.is_some_and(|status| status.last_execution.is_some())
        };
        // If a run has just begun, the next round makes its tasks.
        let same = draft
            .service(&service.id)
            .is_some_and(|again| begun(again) && iteration(again) == current);
        if !same {
            return;
        }
    }
    match service.spec.mode.replicated_job {
        Some(job) => runs(draft, &service, job, &now),
        None => on_each_board(draft, &service, &now),
    }
}

/// The first iteration is 0; a spec that tasks of this iteration were not made from begins the next.
fn begin_iteration(draft: &mut Draft<'_>, service: &Service) {
    let (now, current) = (draft.now, iteration(service));
    let is_timed = draft.label_options(&service.id).schedule.is_some();
    let version = service.spec_version.unwrap_or_default();
    let next = match (&service.job_status, current) {
        (None, _) | (_, None) => 0,
        (Some(_), Some(current)) => {
            let outdated = draft
                .tasks_of(&service.id)
                .any(|task| task.job_iteration == Some(current) && task.origin.spec_version != version);
            if !outdated {
                return;
            }
            current.index + 1
        }
    };
    draft.edit_service(&service.id, |service| {
        let status = JobStatus {
            job_iteration: Version { index: next },
            // One with a schedule waits for its time.
            last_execution: (!is_timed).then_some(now),
            schedule: service.job_status.take().and_then(|status| status.schedule),
        };
        service.job_status = Some(status);
    });
    if next > 0 {
        draft.add_reason(Reason::JobAgain {
            service: service.spec.name.clone(),
            iteration: next,
        });
    }
}

/// The number of runs that are wanted.
fn total(job: ReplicatedJob) -> u64 {
    job.total_completions.or(job.max_concurrent).unwrap_or(1)
}

/// True if a run is done in this place, goes on, or was given up.
fn is_taken(slot: &Slot) -> bool {
    slot.is_complete() || slot.is_taken()
}

/// Starts as many runs as are missing, and may run at once.
fn runs(draft: &mut Draft<'_>, service: &Service, job: ReplicatedJob, slots: &Slots) {
    let at_once = job.max_concurrent.unwrap_or(1);
    let total = total(job);
    let active = slots.values().filter(|slot| slot.is_active()).count() as u64;
    let missing = total.saturating_sub(slots.values().filter(|slot| is_taken(slot)).count() as u64);
    let wanted = missing.min(at_once.saturating_sub(active));
    let places = (0..total).map(SlotKey::Slot).map(|slot_key| {
        let slot = slots.get(&slot_key);
        (slot_key, slot)
    });
    let free = places.filter(|(_, slot)| !slot.is_some_and(is_taken));
    replicated::fill(draft, service, wanted, total, free);
}

/// Starts a run on each board that had none, and forgets those of boards that are gone.
fn on_each_board(draft: &mut Draft<'_>, service: &Service, slots: &Slots) {
    global::fill(draft, service, slots, is_taken);
    let gone: Vec<_> = slots
        .iter()
        .filter(|(slot_key, _)| matches!(slot_key, SlotKey::Node(id) if draft.node(id).is_none()))
        .map(|(_, slot)| slot)
        .collect();
    for slot in gone {
        remove_slot(draft, slot);
    }
}
