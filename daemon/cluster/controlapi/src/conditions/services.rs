//! Conditions of services. A task that is merely starting is at most a hint: a warning needs an error or a stall.

use super::data;
use crate::ClusterView;
use model::{
    Condition, ConditionKind, NodeId, Notice, Service, Severity, StartWait, Subject, SubjectKind, Task,
    TaskState, TaskStatus, Timestamp, UpdateState, notice,
};
use std::collections::BTreeMap;

/// The number of consecutive failures from which a newly started task counts as crash-looping.
const CRASH_LOOP: u32 = 2;
/// The time after which a running task has left a crash loop, in seconds.
const STABLE_AFTER: i64 = 60;

/// A task and its newest status.
type Seen<'a> = (&'a Task, &'a TaskStatus);

/// The state of one replica: of a slot, or of a global service on one board.
enum Replica<'a> {
    /// It runs, or has done its job.
    Healthy,
    /// It is starting, stopping or gone, without an error.
    Changing,
    /// It is starting, and its wait is normal.
    Waiting(StartWait<'a>, Timestamp),
    /// It fails or can't be placed.
    Failing { error: Notice, since: Timestamp },
}

pub(super) fn conditions(cluster: &ClusterView) -> Vec<Condition> {
    let services = cluster
        .view
        .services()
        .filter(|service| service.standalone.is_none());
    let of_service = |service: &Service| {
        let subject = Subject::new(SubjectKind::Service, &service.spec.name, service.id.as_str());
        let replicas = replicas(cluster, service);
        let found = [
            failing_tasks(service, &replicas).or_else(|| starting(&replicas)),
            paused_update(service),
            takes_routes(cluster, service),
            data::several_writers(service),
            data::left_behind(cluster, service),
        ];
        found
            .into_iter()
            .flatten()
            .map(move |one| one.about(subject.clone()))
    };
    services.flat_map(|service| of_service(service)).collect()
}

fn starting(replicas: &[Replica<'_>]) -> Option<Condition> {
    if replicas.iter().any(|one| matches!(one, Replica::Healthy)) {
        return None;
    }
    let (wait, since) = replicas.iter().find_map(|replica| match replica {
        Replica::Waiting(wait, since) => Some((wait, *since)),
        _ => None,
    })?;
    Some(Condition::new(ConditionKind::Starting, notice!["starting: ", wait.notice()]).since(since))
}

fn failing_tasks(service: &Service, replicas: &[Replica<'_>]) -> Option<Condition> {
    let healthy = replicas
        .iter()
        .filter(|one| matches!(one, Replica::Healthy))
        .count();
    if service
        .spec
        .replicas()
        .is_some_and(|wanted| healthy as u64 >= wanted)
    {
        return None;
    }
    let failing = replicas.iter().filter_map(|replica| match replica {
        Replica::Failing { error, since } => Some((*since, error)),
        _ => None,
    });
    let (since, error) = failing.min()?;
    let wanted = service.spec.replicas().unwrap_or(replicas.len() as u64);
    let (severity, state) = match healthy {
        _ if service.spec.is_job() => (Severity::Warning, "its last run did not complete".into()),
        0 => (Severity::Critical, "it does not run".into()),
        _ => (
            Severity::Warning,
            notice![
                format!("{healthy} of {wanted} "),
                Notice::term("tasks", "programs"),
                " are running"
            ],
        ),
    };
    let name = &service.spec.name;
    let condition = Condition::new(ConditionKind::TasksFailing, notice![state, ": ", error.clone()]);
    let advice = match service.spec.stack() {
        Some(app) => format!("see \"bramble app show {app}\" and \"bramble app logs {app} {name}\""),
        None => format!("see \"docker service ps --no-trunc {name}\" and \"docker service logs {name}\""),
    };
    Some(condition.with_severity(severity).since(since).advise(advice))
}

/// The replicas of a service; of a job, those of its last run.
fn replicas<'a>(cluster: &'a ClusterView, service: &Service) -> Vec<Replica<'a>> {
    let run = service.job_status.as_ref().map(|job| job.job_iteration);
    let mut places: BTreeMap<(Option<u64>, Option<&NodeId>), Vec<Seen<'a>>> = BTreeMap::new();
    for task in cluster.view.tasks_of_service(&service.id) {
        if task.job_iteration != run || task.desired_state == TaskState::Remove || task.origin.is_archived {
            continue;
        }
        let reported = cluster.reports.tasks.get(&task.id);
        let status = reported.filter(|status| status.state >= task.status.state);
        let board = task.node_id.as_ref().filter(|_| service.spec.is_global());
        let place = places.entry((task.slot, board)).or_default();
        place.push((task, status.unwrap_or(&task.status)));
    }
    // A global service has left a board on which none of its tasks is wanted.
    let is_left = |tasks: &[Seen<'_>]| {
        service.spec.is_global() && !service.spec.is_job() && !tasks.iter().any(|(task, _)| task.is_wanted())
    };
    let places = places.into_values().filter(|tasks| !is_left(tasks));
    places.map(|tasks| replica(cluster, tasks)).collect()
}

fn replica<'a>(cluster: &ClusterView, mut tasks: Vec<Seen<'a>>) -> Replica<'a> {
    let is_healthy = |(task, status): &Seen<'_>| match status.state {
        TaskState::Complete => task.is_job(),
        TaskState::Running => {
            let is_stable =
                task.origin.failures < CRASH_LOOP || cluster.seconds_since(status.timestamp) >= STABLE_AFTER;
            task.is_wanted() && is_stable
        }
        _ => false,
    };
    if tasks.iter().any(is_healthy) {
        return Replica::Healthy;
    }
    tasks.sort_by_key(|(task, _)| std::cmp::Reverse(task.meta.created_at));
    let Some(&(newest, status)) = tasks.first() else {
        return Replica::Changing;
    };
    if status.state == TaskState::Complete && newest.may_finish() {
        return Replica::Healthy;
    }
    let has_failed = |status: &TaskStatus| matches!(status.state, TaskState::Failed | TaskState::Rejected);
    let before = tasks[1..].iter().take(newest.origin.failures as usize);
    let failed: Vec<&TaskStatus> = before
        .map(|(_, status)| *status)
        .filter(|one| has_failed(one))
        .collect();
    // During a backoff the newest task's error only says when the next try is.
    let backs_off = newest.origin.not_before.is_some_and(|until| until > cluster.now);
    let is_current = has_failed(status) || (newest.is_wanted() && !status.state.is_final() && !backs_off);
    let wait =
        StartWait::of(newest, status, cluster.now).filter(|wait| !is_for_stopped_service(cluster, *wait));
    let own = (is_current && wait.is_none()).then_some(status).into_iter();
    match own
        .chain(failed.iter().copied())
        .find_map(TaskStatus::error_notice)
    {
        Some(error) => Replica::Failing {
            error,
            since: failed.last().copied().unwrap_or(status).timestamp,
        },
        None => wait.map_or(Replica::Changing, |wait| Replica::Waiting(wait, newest.made_at())),
    }
}

/// Such a wait never ends by itself, and the stopped service has no condition of its own.
fn is_for_stopped_service(cluster: &ClusterView, wait: StartWait<'_>) -> bool {
    let StartWait::Service(name) = wait else {
        return false;
    };
    cluster.view.service_named(name).is_some_and(|awaited| {
        awaited.spec.replicas() == Some(0)
            || cluster
                .view
                .app(awaited.app())
                .is_some_and(|app| app.spec.is_stopped)
    })
}

fn takes_routes(cluster: &ClusterView, service: &Service) -> Option<Condition> {
    let ports = service.spec.ports();
    let taken = [80, 443].into_iter().find(|number| {
        ports
            .iter()
            .any(|port| port.publishes(model::PortProtocol::Tcp, *number))
    })?;
    let others = cluster.view.services().filter(|other| other.id != service.id);
    let names: Vec<String> = others
        .flat_map(|other| spec::routes_of(other))
        .map(|route| route.name)
        .collect();
    let message = format!(
        "it publishes port {taken}, and so gets the requests for {}",
        model::first_names(&names)
    );
    let condition = Condition::new(ConditionKind::TakesRoutes, message);
    (!names.is_empty()).then(|| {
        condition.advise("publish another port, or give the service a route of its own (bramble.route)")
    })
}

fn paused_update(service: &Service) -> Option<Condition> {
    let (status, name) = (service.update_status.as_ref()?, &service.spec.name);
    let advice = match status.state {
        UpdateState::Paused => {
            format!("fix the service with another update, or run \"docker service rollback {name}\"")
        }
        UpdateState::RollbackPaused => "fix the service with another update".to_owned(),
        _ => return None,
    };
    let message = match status.message.as_str() {
        "" => "its update is paused",
        message => message,
    };
    let condition = Condition::new(ConditionKind::UpdatePaused, message);
    let condition = condition.since(status.started_at).advise(advice);
    Some(match status.state {
        UpdateState::Paused => condition.offer(model::RemedyAction::RollBack, ""),
        _ => condition,
    })
}
