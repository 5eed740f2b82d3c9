//! Jobs that run at given times (`bramble.schedule`).
//!
//! The job's `JobStatus` holds its next due time and what happened to runs that did not start. A run is skipped if the previous run is
//! still active. Runs missed while the cluster had no leader are replaced by a single run as soon as it has one. Both cases are
//! reported in `JobStatus.BrambleSchedule.Message`. `docker service update --force` starts a run manually.

use crate::Reason;
use crate::draft::time::{SKEW, after};
use crate::draft::{Draft, Subject};
use crate::new_task::iteration;
use crate::slots::{Slot, SlotKey, Slots};
use jiff::SignedDuration;
use model::{JobStatus, ScheduleStatus, Service, Timestamp, Version};
use spec::Schedule;

/// A run that starts at most this late is on time.
const ON_TIME: SignedDuration = SignedDuration::from_mins(1);
/// The limit for counting missed runs.
const MAX_MISSED: usize = 1_000;

/// The state of the job's current run.
pub(super) enum Run {
    /// No run has started.
    None,
    /// The run is active.
    Going,
    /// The run finished at this time.
    Over(Timestamp),
}

/// Starts a run if one is due; otherwise requests a wake-up at the due time.
pub(super) fn apply(draft: &mut Draft<'_>, service: &Service, text: &str, run: &Run) {
    // Invalid schedules are rejected when the service is created or updated.
    let Ok(schedule) = &Schedule::parse(text) else {
        return;
    };
    let status = service.job_status.clone().unwrap_or_default();
    let known = status.schedule.clone().filter(|known| known.schedule == text);
    if let Some(due) = known
        .as_ref()
        .and_then(|known| known.due)
        .filter(|due| *due > draft.now)
    {
        // A due time beyond the next occurrence comes from clock skew, and would keep the job from running until then.
        let soon = after(draft.now, SKEW);
        match schedule.after(soon) {
            Some(next) if next < due => {}
            _ => return draft.wake_for(Subject::Service(service.id.clone()), due),
        }
    }
    let Some(known) = known.filter(|known| known.due.is_none_or(|due| due <= draft.now)) else {
        set_status(draft, service, schedule, schedule.after(draft.now), None);
        return;
    };
    let Some(due) = known.due else { return };
    match run {
        Run::Going => {
            let message = format!(
                "skipped the run of {}: the previous run is still active",
                shown(due)
            );
            if known.message.as_ref() != Some(&message) {
                set_status(draft, service, schedule, Some(due), Some(message));
            }
        }
        Run::Over(end) if *end >= due => {
            let message = format!(
                "skipped {} starting at {}: the previous run lasted until {}",
                runs(schedule, due, *end),
                shown(due),
                shown(*end)
            );
            set_status(draft, service, schedule, schedule.after(*end), Some(message));
        }
        Run::None | Run::Over(_) => {
            let late = after(due, ON_TIME) < draft.now;
            let message = late.then(|| {
                format!(
                    "missed {} starting at {} while the cluster had no leader: replaced by one run at {}",
                    runs(schedule, due, draft.now),
                    shown(due),
                    shown(draft.now)
                )
            });
            begin(draft, service, matches!(run, Run::None));
            // The message about skipped runs stays until another one replaces it.
            set_status(
                draft,
                service,
                schedule,
                schedule.after(draft.now),
                message.or(known.message),
            );
        }
    }
}

/// The first run has number 0 like that of any job; each begins a new iteration.
fn begin(draft: &mut Draft<'_>, service: &Service, is_first: bool) {
    let now = draft.now;
    let current = iteration(service).unwrap_or_default().index;
    let next = if is_first { current } else { current + 1 };
    draft.edit_service(&service.id, |service| {
        let status = service.job_status.get_or_insert_default();
        status.job_iteration = Version { index: next };
        status.last_execution = Some(now);
    });
    draft.add_reason(Reason::JobAgain {
        service: service.spec.name.clone(),
        iteration: next,
    });
}

fn set_status(
    draft: &mut Draft<'_>,
    service: &Service,
    schedule: &Schedule,
    due: Option<Timestamp>,
    message: Option<String>,
) {
    let before = |status: &JobStatus| status.schedule.as_ref().and_then(|known| known.message.clone());
    if let Some(message) = message
        .clone()
        .filter(|_| message != service.job_status.as_ref().and_then(before))
    {
        draft.add_reason(Reason::Scheduled {
            service: service.spec.name.clone(),
            message,
        });
    }
    draft.edit_service(&service.id, |service| {
        service.job_status.get_or_insert_default().schedule = Some(ScheduleStatus {
            schedule: schedule.as_str().to_owned(),
            due,
            message,
        });
    });
}

/// `3 runs`: the number of occurrences from `first`, itself an occurrence, to `last`.
fn runs(schedule: &Schedule, first: Timestamp, last: Timestamp) -> String {
    let times = std::iter::successors(Some(first), |time| schedule.after(*time));
    match times.take_while(|time| *time <= last).take(MAX_MISSED).count() {
        1 => "1 run".to_owned(),
        MAX_MISSED => format!("{MAX_MISSED} runs or more"),
        count => format!("{count} runs"),
    }
}

/// Formats a time in whole seconds.
fn shown(time: Timestamp) -> String {
    Timestamp::from_second(time.as_second())
        .unwrap_or(time)
        .to_string()
}

/// The state of the run that these tasks belong to; `total` is the number of slots to fill, if known.
pub(super) fn run(service: &Service, slots: &Slots, total: Option<u64>, now: Timestamp) -> Run {
    let status = service.job_status.as_ref();
    let Some(begun) = status.and_then(|status| status.last_execution) else {
        return Run::None;
    };
    let is_over = |(slot_key, slot): (&SlotKey, &Slot)| match slot_key {
        SlotKey::Slot(_) => slot.is_complete() || slot.stays_stopped(),
        // A board that went away in the middle of its run is not waited for.
        SlotKey::Node(_) => !slot.is_active(),
    };
    let filled = slots.len() as u64 >= total.unwrap_or(0);
    if !filled || !slots.iter().all(is_over) {
        return Run::Going;
    }
    let ends = slots
        .values()
        .flat_map(|slot| &slot.0)
        .map(|task| task.status.timestamp);
    // Clock skew may have produced an end time in the future.
    Run::Over(ends.max().unwrap_or(begun).min(now))
}
