//! The watch over a rehearsal's copy: whether it has become healthy, and if not, which task shows why.

use super::copy;
use crate::draft::Draft;
use crate::orchestrator::update::settings::start_limit;
use jiff::SignedDuration;
use model::errdefs::Reason;
use model::{Service, Task, TaskId, TaskState, Timestamp};
use std::cmp::Reverse;
use std::sync::Arc;

/// The longest time for which the copy has to keep running. A shorter `bramble.update.healthy_time` counts instead.
const STEADY: SignedDuration = SignedDuration::from_secs(30);
/// A program may end a few times until its database is up.
const MAX_FAILURES: u32 = 5;
/// The characters that are kept of a task's error.
const MAX_ERROR: usize = 500;

/// The state of a copy.
pub(super) enum Health {
    Undecided,
    Healthy,
    Failed(Diagnosis),
}

/// The reason why a service of the copy is not healthy.
pub(super) struct Diagnosis {
    /// The name of its original.
    pub member: String,
    pub error: String,
    /// The task whose log may say more.
    pub task: Option<TaskId>,
    /// True if the program had no fair attempt on the restored files: its image, room or memory was lacking.
    pub is_limit: bool,
}

/// Waits until each program of the copy has run for a while. A task with a health check runs only once it is healthy.
pub(super) fn health(
    draft: &mut Draft<'_>,
    since: Timestamp,
    members: &[Arc<Service>],
    copies: &[Arc<Service>],
) -> Health {
    let healthy_times = members
        .iter()
        .map(|member| draft.label_options(&member.id).update.healthy_time);
    let steady = healthy_times.min().unwrap_or(STEADY).min(STEADY);
    let limit = members
        .iter()
        .map(|member| start_limit(draft, member))
        .max()
        .unwrap_or_default();
    let mut unhealthy: Vec<&Arc<Service>> = Vec::new();
    for service in copies {
        let is_done = draft
            .tasks_of(&service.id)
            .any(|task| task.is_job() && task.status.state == TaskState::Complete);
        let running =
            current(draft, service).filter(|task| !task.is_job() && task.status.state == TaskState::Running);
        match running.map(|task| draft.deadline(task.status.timestamp, steady)) {
            Some(None) => continue,
            Some(Some(steady_at)) => draft.wake(steady_at),
            None if is_done => continue,
            None => {}
        }
        unhealthy.push(service);
    }
    if unhealthy.iter().all(|service| service.spec.is_job()) {
        return Health::Healthy;
    }
    let end = draft.deadline(since, limit.saturating_add(steady));
    if let Some(end) = end.filter(|_| {
        !unhealthy
            .iter()
            .any(|service| has_given_up(draft, service, copies))
    }) {
        draft.wake(end);
        return Health::Undecided;
    }
    // A program may fail only because another could not start.
    unhealthy.sort_by_key(|service| Reverse(current(draft, service).map(|task| task.origin.failures)));
    let diagnoses = unhealthy.iter().map(|service| diagnose(draft, service));
    diagnoses
        .min_by_key(|(rank, _)| *rank)
        .map_or(Health::Undecided, |(_, diagnosis)| Health::Failed(diagnosis))
}

fn current<'d>(draft: &'d Draft<'_>, service: &'d Service) -> Option<&'d Arc<Task>> {
    draft.tasks_of(&service.id).find(|task| task.is_wanted())
}

fn last_failed<'d>(draft: &'d Draft<'_>, service: &'d Service) -> Option<&'d Arc<Task>> {
    let has_failed = |task: &&Arc<Task>| match task.status.state {
        TaskState::Failed | TaskState::Rejected => true,
        TaskState::Complete => !task.is_job(),
        _ => false,
    };
    draft
        .tasks_of(&service.id)
        .filter(has_failed)
        .max_by_key(|task| task.status.timestamp)
}

/// True if a service keeps failing, and has failed again since the other programs have had their first start.
fn has_given_up(draft: &Draft<'_>, service: &Service, copies: &[Arc<Service>]) -> bool {
    let failed_at = last_failed(draft, service).map_or(draft.now, |task| task.status.timestamp);
    let was_late = |task: &Arc<Task>| match task.status.state {
        TaskState::Running => task.is_job() || task.status.timestamp > failed_at,
        state => (TaskState::Assigned..TaskState::Running).contains(&state),
    };
    let others = copies.iter().filter_map(|other| current(draft, other));
    draft
        .tasks_of(&service.id)
        .any(|task| task.origin.failures >= MAX_FAILURES)
        && !others.filter(|task| task.origin.failures == 0).any(was_late)
}

/// How near a service's trouble is to the cause, the nearest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// The board could not run the program.
    NotRun,
    /// The program has ended.
    Ended,
    /// The program runs, and is not healthy or done.
    Unready,
    /// The program waits for another, or has only just started.
    Late,
}

fn diagnose(draft: &Draft<'_>, service: &Service) -> (Rank, Diagnosis) {
    let (failed, current) = (last_failed(draft, service), current(draft, service));
    let error = |task: &Task, otherwise: &str| -> String {
        task.status
            .err
            .as_deref()
            .unwrap_or(otherwise)
            .chars()
            .take(MAX_ERROR)
            .collect()
    };
    let (rank, error) = match (failed, current) {
        (Some(task), _)
            if task.status.state == TaskState::Rejected
                || task.status.reason == Some(Reason::OutOfMemory) =>
        {
            (Rank::NotRun, error(task, "the board rejected its task"))
        }
        (Some(task), _) => (Rank::Ended, error(task, "its program ended")),
        (None, Some(task)) => match task.status.state {
            TaskState::Starting => (Rank::Unready, "its health check did not pass in time".to_owned()),
            TaskState::Running if task.is_job() => (Rank::Unready, "its job did not end in time".to_owned()),
            TaskState::Running => (Rank::Late, "it started too late".to_owned()),
            _ if task.status.reason == Some(Reason::WaitsForService) => {
                (Rank::Late, error(task, "it waited for another service"))
            }
            _ => (Rank::NotRun, error(task, "it did not start in time")),
        },
        (None, None) => (Rank::NotRun, "it has no task".to_owned()),
    };
    let logged = failed
        .or(current)
        .filter(|task| (TaskState::Starting..=TaskState::Failed).contains(&task.status.state));
    let diagnosis = Diagnosis {
        member: copy::original_name(service).to_owned(),
        error,
        task: logged.map(|task| task.id.clone()),
        is_limit: matches!(rank, Rank::NotRun | Rank::Late),
    };
    (rank, diagnosis)
}
