//! The services of an app that don't run yet.

use crate::api;
use crate::versions::versions;
use client::ApiClient;
use management::diagnosis::Diagnosis;
use model::errdefs::Error;
use model::{RestartCondition, STACK_LABEL, Service, Task, TaskState, Timestamp, UpdateState};
use spec::LabelOptions;
use std::time::Duration;

/// The number of failed tasks after which a service is unlikely to start.
const MAX_FAILURES: usize = 3;

/// A service that does not run as its spec says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Waiting {
    /// Its name.
    pub service: String,
    /// The error of its last task, or else the state of its newest.
    pub reason: String,
    /// The cause of that error; none if the service only waits.
    pub diagnosis: Option<Diagnosis>,
    /// True if waiting longer is unlikely to help.
    pub has_failed: bool,
}

impl Waiting {
    /// The diagnosis, or else the reason.
    pub fn text(&self) -> &str {
        self.diagnosis
            .as_ref()
            .map_or(&self.reason, |diagnosis| &diagnosis.notice.text)
    }
}

/// The services of an app that don't run as their specs say.
///
/// # Errors
/// The API's error.
pub async fn waiting(api: &ApiClient, name: &str) -> Result<Vec<Waiting>, Error> {
    of_app(api, name, since_rollback).await
}

/// [`waiting`], and the services that were rolled back since the newest deployment: their running tasks are not those of that version.
///
/// # Errors
/// The API's error.
pub async fn waiting_after_deployment(api: &ApiClient, name: &str) -> Result<Vec<Waiting>, Error> {
    of_app(api, name, |_, deployed_at| deployed_at).await
}

/// The failures that have led to a rollback are those of a spec that the service no longer has.
fn since_rollback(service: &Service, deployed_at: Timestamp) -> Timestamp {
    let rollback = service.update_status.as_ref().filter(|update| {
        matches!(
            update.state,
            UpdateState::RollbackStarted | UpdateState::RollbackCompleted
        )
    });
    let after = rollback.and_then(|update| update.started_at?.checked_add(Duration::from_nanos(1)).ok());
    after.unwrap_or_default().max(deployed_at)
}

/// `since` gives the time from which a service's failures count.
async fn of_app(
    api: &ApiClient,
    name: &str,
    since: fn(&Service, Timestamp) -> Timestamp,
) -> Result<Vec<Waiting>, Error> {
    let query = api::filter("label", &format!("{STACK_LABEL}={name}"));
    if crate::status(api, name)
        .await?
        .is_some_and(|status| status.app.spec.is_stopped)
    {
        return Ok(Vec::new());
    }
    let deployed_at = versions(api, name)
        .await?
        .first()
        .map(|newest| newest.created_at)
        .unwrap_or_default();
    let mut all = Vec::new();
    for service in api
        .get::<Vec<Service>>(&format!("/services?status=true&{query}"))
        .await?
    {
        let tasks: Vec<Task> = api
            .get(&format!("/tasks?{}", api::filter("service", service.id.as_str())))
            .await?;
        all.extend(of_service(&service, &tasks, since(&service, deployed_at)));
    }
    Ok(all)
}

/// Failures before `since` don't count.
fn of_service(service: &Service, tasks: &[Task], since: Timestamp) -> Option<Waiting> {
    let (spec, template) = (&service.spec, &service.spec.task_template);
    let waiting = |task: Option<&Task>, otherwise: &str, has_failed| {
        Some(Waiting {
            service: spec.name.clone(),
            reason: task.map_or_else(|| otherwise.to_owned(), reason),
            diagnosis: task.and_then(|task| Diagnosis::of(task, &[])),
            has_failed,
        })
    };
    let mut tasks: Vec<&Task> = tasks.iter().filter(|task| !task.origin.is_archived).collect();
    tasks.sort_by_key(|task| std::cmp::Reverse(task.meta.created_at));
    let is_failed = |task: &&Task| {
        task.meta.created_at >= since && matches!(task.status.state, TaskState::Failed | TaskState::Rejected)
    };
    let failed: Vec<&Task> = tasks.iter().copied().filter(is_failed).collect();
    let update = service
        .update_status
        .as_ref()
        .filter(|update| update.started_at >= Some(since));
    if let Some(update) =
        update.filter(|update| !matches!(update.state, UpdateState::Updating | UpdateState::Completed))
    {
        return waiting(failed.first().copied(), &update.message, true);
    }
    tasks.retain(|task| {
        task.spec.container_spec == template.container_spec && task.spec.resources == template.resources
    });
    let condition = template
        .restart_policy
        .as_ref()
        .and_then(|policy| policy.condition)
        .unwrap_or_default();
    let is_up = |task: &&&Task| match task.status.state {
        TaskState::Running => task.desired_state == TaskState::Running,
        state => state == TaskState::Complete && condition != RestartCondition::Any,
    };
    let status = service.service_status.unwrap_or_default();
    let is_done = match (spec.mode.replicated_job, spec.is_job()) {
        _ if LabelOptions::checked(&spec.labels).schedule.is_some() => true,
        (Some(job), _) => status.completed_tasks >= job.total_completions.unwrap_or(1),
        (None, true) => status.completed_tasks > 0 && status.desired_tasks == 0,
        (None, false) => {
            tasks.iter().filter(is_up).count() as u64
                >= spec.replicas().unwrap_or(status.desired_tasks.max(1))
        }
    };
    if is_done {
        return None;
    }
    let has_failed =
        failed.len() >= MAX_FAILURES || condition == RestartCondition::None && !failed.is_empty();
    waiting(
        failed.first().or(tasks.first()).copied(),
        "no task yet",
        has_failed,
    )
}

fn reason(task: &Task) -> String {
    task.status.err.as_ref().unwrap_or(&task.status.message).clone()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::UpdateStatus;

    fn task(second: i64, state: TaskState) -> Task {
        let mut task = Task {
            desired_state: TaskState::Running,
            ..Task::default()
        };
        task.meta.created_at = Timestamp::from_second(second).unwrap();
        (task.status.state, task.status.message) = (state, format!("{state} at {second}"));
        task
    }

    #[test]
    fn only_failures_since_the_deployment_count() {
        let (mut service, since) = (Service::default(), Timestamp::from_second(10).unwrap());
        let seen = |service: &Service, tasks: &[Task]| {
            of_service(service, tasks, since).map(|one| (one.reason, one.has_failed))
        };
        let failed = |first: i64| [first, first + 1, first + 2].map(|second| task(second, TaskState::Failed));
        let starting = [&failed(1)[..], &[task(11, TaskState::Starting)]].concat();
        assert_eq!(
            seen(&service, &starting),
            Some(("starting at 11".to_owned(), false))
        );
        assert_eq!(
            seen(&service, &failed(11)),
            Some(("failed at 13".to_owned(), true))
        );
        let running = [task(1, TaskState::Running), task(11, TaskState::Failed)];
        assert_eq!(seen(&service, &running), None);
        service.update_status = Some(UpdateStatus {
            state: UpdateState::RollbackCompleted,
            started_at: Some(since),
            ..UpdateStatus::default()
        });
        assert_eq!(seen(&service, &running), Some(("failed at 11".to_owned(), true)));
        assert_eq!(
            of_service(&service, &running, since_rollback(&service, since)),
            None
        );
    }
}
