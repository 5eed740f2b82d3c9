//! The services of an app that don't run yet.

use crate::api::{self, Api};
use model::errdefs::Error;
use model::{RestartCondition, STACK_LABEL, Service, Task, TaskState, UpdateState};
use spec::LabelOptions;

/// The number of failed tasks after which a service is unlikely to start.
const MAX_FAILURES: usize = 3;

/// A service that does not run as its spec says.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Waiting {
    /// Its name.
    pub service: String,
    /// The error of its last task, or else the state of its newest.
    pub reason: String,
    /// True if waiting longer is unlikely to help.
    pub has_failed: bool,
}

/// The services of an app that don't run as their specs say.
///
/// # Errors
/// The API's error.
pub async fn waiting(api: &dyn Api, name: &str) -> Result<Vec<Waiting>, Error> {
    let query = api::filter("label", &format!("{STACK_LABEL}={name}"));
    let mut all = Vec::new();
    for service in api::get::<Vec<Service>>(api, &format!("/services?status=true&{query}")).await? {
        let tasks: Vec<Task> = api::get(
            api,
            &format!("/tasks?{}", api::filter("service", service.id.as_str())),
        )
        .await?;
        all.extend(of_service(&service, &tasks));
    }
    Ok(all)
}

fn of_service(service: &Service, tasks: &[Task]) -> Option<Waiting> {
    let (spec, template) = (&service.spec, &service.spec.task_template);
    let is_current = |task: &&Task| {
        task.spec.container_spec == template.container_spec && task.spec.resources == template.resources
    };
    let current: Vec<&Task> = tasks.iter().filter(is_current).collect();
    let is_failed = |task: &&Task| matches!(task.status.state, TaskState::Failed | TaskState::Rejected);
    let condition = template
        .restart_policy
        .as_ref()
        .and_then(|policy| policy.condition)
        .unwrap_or_default();
    let is_done = |task: &&&Task| match task.status.state {
        TaskState::Running => !spec.is_job() && task.desired_state == TaskState::Running,
        state => state == TaskState::Complete && (spec.is_job() || condition != RestartCondition::Any),
    };
    let desired = match spec.is_global() {
        true => service
            .service_status
            .map_or(0, |status| status.desired_tasks)
            .max(1),
        false => spec
            .replicas()
            .or(spec.mode.replicated_job.and_then(|job| job.total_completions))
            .unwrap_or(1),
    };
    let update = service.update_status.as_ref();
    let gave_up =
        update.filter(|update| !matches!(update.state, UpdateState::Updating | UpdateState::Completed));
    let is_timed = LabelOptions::checked(&spec.labels).schedule.is_some();
    // A rollback may be that of an earlier deployment.
    let is_paused = gave_up
        .is_some_and(|update| matches!(update.state, UpdateState::Paused | UpdateState::RollbackPaused));
    if is_timed || !is_paused && current.iter().filter(is_done).count() as u64 >= desired {
        return None;
    }
    let failed: Vec<&Task> = current.iter().copied().filter(is_failed).collect();
    let newest = |tasks: &[&Task]| {
        tasks
            .iter()
            .max_by_key(|task| task.meta.created_at)
            .map(|task| task.status.clone())
    };
    let status = newest(&failed).or_else(|| newest(&current));
    let reason = status.map(|status| status.err.unwrap_or(status.message));
    Some(Waiting {
        service: spec.name.clone(),
        reason: reason
            .or(gave_up.map(|update| update.message.clone()))
            .unwrap_or_else(|| "no task yet".to_owned()),
        has_failed: is_paused
            || failed.len()
                >= if condition == RestartCondition::None {
                    1
                } else {
                    MAX_FAILURES
                },
    })
}
