//! The watch over an update's new tasks, and the rollback of all its services if one fails.

use super::update::{Member, cancel, set_image};
use super::{change, readiness, record, siblings};
use crate::apps::health;
use crate::draft::Draft;
use crate::draft::time::{in_words, nanos};
use crate::operations::{Failure, Next};
use crate::orchestrator::restart::start::STOP_TIMEOUT;
use crate::orchestrator::update::is_dirty;
use crate::orchestrator::update::settings::start_limit;
use jiff::SignedDuration;
use management::{FailureKind, Operation, Phase};
use model::errdefs::Reason;
use model::{
    AppFailure, NodeState, Notice, Service, TaskState, Timestamp, UpdateState, UpdateStatus, notice,
};
use std::sync::Arc;

/// The reason why a user's own change cancels an update.
pub(super) const REPLACED: &str = "a user has updated the service meanwhile";

pub(super) fn next(draft: &mut Draft<'_>, operation: &mut Operation, members: &[Member]) -> Next {
    if members
        .iter()
        .any(|member| member.is_replaced() && !was_rolled_back(member))
    {
        return cancel(operation, REPLACED);
    }
    if members.first().is_some_and(|member| {
        readiness::is_stopped_by_owner(&member.service) || draft.is_app_stopped(&member.service)
    }) {
        return cancel(operation, "a user has stopped the service meanwhile");
    }
    let mut are_healthy = true;
    for (at, member) in members.iter().enumerate() {
        let verdict = match &member.service.update_status {
            Some(status) if member.is_replaced() => Err(Notice::from(&status.message)),
            // The services that wait for a job limit its time.
            _ if member.service.spec.is_job() => health::check(draft, &member.service, true).map(|()| true),
            _ => is_healthy(draft, operation, &member.service, false),
        };
        match verdict {
            Ok(is_healthy) => are_healthy &= is_healthy,
            Err(error) => {
                roll_back(draft, operation, members, (at, &error));
                return Next::Phase(Phase::RollingBack, None);
            }
        }
    }
    if !are_healthy {
        return Next::Wait;
    }
    let now = draft.now;
    for member in members {
        record::edit(draft, &member.service.id, |updates| {
            (updates.updated_at, updates.failure) = (Some(now), None)
        });
    }
    Next::Finish(Vec::new())
}

/// True if the orchestrator has gone back, by `--update-failure-action rollback`. A user's rollback leaves a previous spec.
fn was_rolled_back(Member { service, update }: &Member) -> bool {
    service.previous_spec.is_none()
        && service.update_status.is_some()
        && service.spec.image() == update.previous_image
}

/// The longest time from a task's creation to its start.
fn patience(draft: &Draft<'_>, service: &Service) -> SignedDuration {
    let container = service.spec.task_template.container_spec.as_ref();
    let grace = container.and_then(|container| container.stop_grace_period);
    start_limit(draft, service) + STOP_TIMEOUT + nanos(grace, SignedDuration::ZERO)
}

/// The same with the time for the services and jobs that it waits for, which the update may have restarted too.
fn patience_with_dependencies(draft: &Draft<'_>, service: &Service) -> SignedDuration {
    let options = draft.label_options(&service.id);
    let mut awaited = siblings(draft, service);
    awaited.retain(|other| options.depends_on.iter().any(|name| other.spec.called(name)));
    awaited.iter().fold(patience(draft, service), |sum, other| {
        sum.saturating_add(patience(draft, other))
    })
}

/// The earliest time since which a task has been starting, or its board has been down.
fn out_of_service_since(draft: &Draft<'_>, service: &Service) -> Option<Timestamp> {
    let wanted = draft.tasks_of(&service.id).filter(|task| task.is_wanted());
    let times = wanted.filter_map(|task| match task.status.state < TaskState::Running {
        true => Some(task.made_at()),
        false => {
            let report = draft.reports.nodes.get(task.node_id.as_ref()?)?;
            (report.state == NodeState::Down).then_some(report.since)
        }
    });
    times.min()
}

/// True once the rolling update has ended, and all tasks have run for the healthy time or have done their work.
///
/// # Errors
/// The reason why the new image has failed.
pub(super) fn is_healthy(
    draft: &mut Draft<'_>,
    operation: &Operation,
    service: &Service,
    is_added: bool,
) -> Result<bool, Notice> {
    health::check(draft, service, is_added || service.spec.is_job())?;
    let status = service.update_status.as_ref();
    if let Some(paused) = status.filter(|status| status.state == UpdateState::Paused) {
        return Err(Notice::from(&paused.message));
    }
    let is_rolling = status
        .is_some_and(|status| matches!(status.state, UpdateState::Updating | UpdateState::RollbackStarted));
    if health::is_done(draft, service) {
        return Ok(!is_rolling);
    }
    if readiness::is_optional_and_off(service) {
        return Ok(true);
    }

    let began = operation.phase_start();
    let has_new_task = draft
        .tasks_of(&service.id)
        .any(|task| task.is_wanted() && !is_dirty(draft, service, task));
    let waits_since = match has_new_task {
        true => out_of_service_since(draft, service).map(|since| since.max(began)),
        false => Some(began),
    };
    if let Some(since) = waits_since {
        let limit = patience_with_dependencies(draft, service);
        let deadline = draft.deadline(since, limit);
        let late = || {
            notice![
                "its ",
                Notice::term("tasks", "programs"),
                " did not run within ",
                in_words(limit)
            ]
        };
        draft.wake(deadline.ok_or_else(late)?);
        return Ok(false);
    }
    let Some(since) = readiness::running_since(draft, service).filter(|_| !is_rolling) else {
        return Ok(false);
    };
    let healthy_at = draft.deadline(since, draft.label_options(&service.id).update.healthy_time);
    healthy_at.into_iter().for_each(|at| draft.wake(at));
    Ok(healthy_at.is_none())
}

/// Only the images go back: a user may have scaled a service, or changed its labels. The member at `culprit` gets the record of the failure.
pub(super) fn roll_back(
    draft: &mut Draft<'_>,
    operation: &Operation,
    members: &[Member],
    (culprit, error): (usize, &Notice),
) {
    let now = draft.now;
    for member in members.iter().filter(|member| !member.is_replaced()) {
        draft.edit_service(&member.service.id, |service| {
            super::image_volumes::remove_added(service);
            service.previous_spec = None;
            set_image(service, member.update.previous_image.clone());
            show_rollback(service, &error.text, now);
        });
    }
    let Some(culprit) = members.get(culprit) else {
        return;
    };
    let progress = operation.status.app.as_ref();
    let failure = AppFailure {
        digest: culprit.update.digest.clone(),
        at: now,
        error: record::shortened(&error.text),
        mentions: error.mentions.clone(),
        snapshots: progress.map(|one| one.snapshots.clone()).unwrap_or_default(),
    };
    record::edit(draft, &culprit.service.id, |updates| {
        updates.failure = Some(failure)
    });
}

/// Makes the orchestrator replace the tasks by the rules of a rollback, and tells Docker's clients why.
pub(super) fn show_rollback(service: &mut Service, error: &str, now: Timestamp) {
    service.update_status = (!service.spec.is_job()).then(|| UpdateStatus {
        state: UpdateState::RollbackStarted,
        started_at: Some(now),
        completed_at: None,
        message: format!("update rolled back: {}", record::shortened(error)),
        reason: Some(Reason::TaskFailed),
    });
}

/// True while a service is being rolled back, unless the app's next change is waiting.
pub(super) fn awaits_rollback(
    draft: &mut Draft<'_>,
    operation: &Operation,
    services: &[Arc<Service>],
) -> bool {
    let rolling = services.iter().filter(|service| {
        let state = service.update_status.as_ref().map(|status| status.state);
        state == Some(UpdateState::RollbackStarted) && !change::is_held(draft, service.app())
    });
    let deadlines =
        rolling.filter_map(|service| draft.deadline(operation.phase_start(), patience(draft, service)));
    let deadline = deadlines.min();
    deadline.inspect(|at| draft.wake(*at)).is_some()
}

/// The error of an update of several services that has gone back because of this service.
pub(super) fn rolled_back_for(service: &Service, cause: Notice) -> Notice {
    notice![
        "rolled back for ",
        Notice::member(&service.spec.name),
        ": ",
        cause
    ]
}

/// Fails the operation once the rollback has ended. If the old image fails too, the service's own conditions say so.
pub(super) fn await_rollback(
    draft: &mut Draft<'_>,
    operation: &Operation,
    members: &[Member],
) -> Result<Next, Failure> {
    let services: Vec<Arc<Service>> = members.iter().map(|member| member.service.clone()).collect();
    if awaits_rollback(draft, operation, &services) {
        return Ok(Next::Wait);
    }
    let failures = services
        .iter()
        .filter_map(|service| Some((service, record::failure(service)?)));
    let message = match failures.max_by_key(|(_, failure)| failure.at) {
        Some((_, failure)) if members.len() == 1 => notice!["rolled back: ", failure.notice()],
        Some((service, failure)) => rolled_back_for(service, failure.notice()),
        None => "rolled back".into(),
    };
    Err(Failure::new(FailureKind::Unhealthy, message))
}
