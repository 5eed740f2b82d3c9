//! Whether a service runs as its spec says, for the watch of updates and for the outcomes of versions.

use crate::dependencies::done_since;
use crate::draft::Draft;
use crate::orchestrator::restart::policy::is_failure;
use crate::orchestrator::update::is_dirty;
use crate::platforms;
use crate::slots::{Slot, fails_update};
use jiff::SignedDuration;
use model::{Notice, Service, Task, TaskState, Timestamp, notice};
use std::sync::Arc;

/// The time after which services count as running: a program that crashes at its start also runs for a moment. `bramble app deploy` waits
/// as long, so a script's next command finds the version's outcome.
pub(crate) const STABLE_TIME: SignedDuration = SignedDuration::from_secs(2);
/// The number of failures after which a service is unlikely to start.
const MAX_FAILURES: usize = 3;

/// Checks that no task of the service's spec has failed. `allows_retries`: a first start may fail until the service's database is up.
pub(crate) fn check(draft: &Draft<'_>, service: &Service, allows_retries: bool) -> Result<(), Notice> {
    let is_own = |task: &&Arc<Task>| {
        Some(task.origin.spec_version) == service.spec_version
            && !task.origin.is_archived
            && !platforms::is_misplaced(draft, task)
    };
    let has_failed = |task: &&Arc<Task>| is_failure(task) || !task.is_job() && fails_update(draft, task);
    for slot in draft.slots(&service.id).values() {
        let own = || slot.0.iter().filter(is_own);
        let failed = own().rfind(has_failed);
        let is_fatal = match own().next_back() {
            Some(newest) if allows_retries => {
                let has_recovered = matches!(newest.status.state, TaskState::Running | TaskState::Complete);
                let failures = own()
                    .filter(has_failed)
                    .count()
                    .max(newest.origin.failures as usize);
                failures >= MAX_FAILURES && !has_recovered || is_failure(newest) && slot.stays_stopped()
            }
            // With a short task history, only the successor remembers a failure.
            _ => failed.is_some() || own().any(|task| task.origin.failures > 0),
        };
        if is_fatal {
            return Err(match failed {
                Some(task) => ending(draft, task),
                None => notice!["one of its ", Notice::term("tasks", "programs"), " failed"],
            });
        }
    }
    Ok(())
}

/// Says where and why a task has ended.
fn ending(draft: &Draft<'_>, task: &Task) -> Notice {
    let error = task.status.error_notice().unwrap_or_else(|| "exit code 0".into());
    notice![
        "its ",
        Notice::term("task", "program"),
        format!(" on {} ended: ", draft.host_name(task)),
        error
    ]
}

/// The time since which all tasks of the service's spec run, or have done their work.
pub(crate) fn up_since(draft: &Draft<'_>, service: &Service) -> Option<Timestamp> {
    if draft.label_options(&service.id).schedule.is_some() {
        return Some(Timestamp::UNIX_EPOCH);
    }
    if service.spec.is_job() {
        return done_since(draft, service);
    }
    let of_slot = |slot: &Slot| {
        let running = slot
            .wanted()
            .rfind(|task| task.status.state == TaskState::Running);
        let done = slot.newest().filter(|task| {
            task.has_finished() || task.status.state == TaskState::Complete && slot.stays_stopped()
        });
        let task = running.or(done).filter(|task| !is_dirty(draft, service, task))?;
        Some(task.status.timestamp)
    };
    let times: Vec<Timestamp> = draft.slots(&service.id).values().filter_map(of_slot).collect();
    let wanted = service
        .spec
        .replicas()
        .unwrap_or(draft.taken_slots(&service.id).max(1));
    (times.len() as u64 >= wanted).then(|| times.into_iter().max().unwrap_or_default())
}

/// The same for several services.
pub(crate) fn all_up_since(draft: &Draft<'_>, services: &[Arc<Service>]) -> Option<Timestamp> {
    let mut times = services.iter().map(|service| up_since(draft, service));
    times.try_fold(Timestamp::UNIX_EPOCH, |latest, since| Some(latest.max(since?)))
}

/// True of a job or a setup service that has nothing left to run.
pub(crate) fn is_done(draft: &Draft<'_>, service: &Service) -> bool {
    let mut tasks = draft.tasks_of(&service.id);
    !tasks.any(|task| task.is_wanted() && !task.status.state.is_final()) && up_since(draft, service).is_some()
}
