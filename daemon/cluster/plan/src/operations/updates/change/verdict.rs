//! The verdict on a released change: the change succeeds, goes back, or stays unproven.

use super::hold::check_locks;
use super::{is_held, members, services_of, way_back};
use crate::apps::health;
use crate::draft::Draft;
use crate::operations::updates::data::Copies;
use crate::operations::updates::{offers, record, watch};
use crate::operations::{Failure, Next, add_note, stops};
use management::{AppChange, FailureKind, Operation, Phase};
use model::Notice;
use spec::touches_tasks;

/// The watch over the services whose tasks the change replaces.
pub(super) fn judge(draft: &mut Draft<'_>, operation: &mut Operation, change: &mut AppChange) -> Next {
    let (mut watched, mut are_healthy) = (0, true);
    for service in members(draft, change) {
        let previous = change
            .member(&service.id)
            .and_then(|member| member.previous.as_deref());
        if previous.is_some_and(|previous| previous.spec_version == service.spec_version)
            || service.spec.replicas() == Some(0)
            || stops::is_switched_off(draft, &service)
        {
            continue;
        }
        watched += 1;
        // `--update-failure-action rollback` leaves no previous spec, unlike a user's rollback.
        let is_back = service.previous_spec.is_none()
            && previous.is_some_and(|previous| !touches_tasks(&previous.spec, &service.spec));
        let verdict = match &service.update_status {
            Some(status) if is_back && status.reason.is_some() => Err(Notice::from(&status.message)),
            _ => watch::is_healthy(draft, operation, &service, previous.is_none()),
        };
        match verdict {
            Ok(is_healthy) => are_healthy &= is_healthy,
            Err(error) => {
                way_back::go_back(draft, operation, change, &error.text);
                way_back::record_failure(draft, operation, change, Some(&*service), &error);
                let error = watch::rolled_back_for(&service, error);
                change.error = Some(operation.status.mentions.record(error));
                return Next::Phase(Phase::RollingBack, None);
            }
        }
    }
    let reason = match check_locks(draft, operation, change, &Copies::new()) {
        _ if watched == 0 => "no new task is to run".to_owned(),
        _ if are_healthy => return succeed(draft, change),
        Err(conflict) if !is_held(draft, &change.app) => format!("\"{}\" has begun", conflict.title),
        _ => return Next::Wait,
    };
    add_note(
        &mut operation.status,
        format!("the watch has ended early: {reason}"),
    );
    offers::keep_unproven(draft, operation, &change.app);
    Next::Finish(Vec::new())
}

/// The app runs on its data as it is, so an earlier failure's offer to restore ends.
pub(super) fn succeed(draft: &mut Draft<'_>, change: &AppChange) -> Next {
    for service in services_of(draft, &change.app) {
        record::edit(draft, &service.id, |updates| updates.failure = None);
    }
    let mut app = draft.app(&change.app);
    (app.offer, app.unproven) = (None, None);
    draft.set_app(app);
    Next::Finish(Vec::new())
}

/// If the previous images fail too, the user has to restore the data, and is not kept waiting.
pub(super) fn await_rollback(
    draft: &mut Draft<'_>,
    operation: &Operation,
    change: &AppChange,
) -> Result<Next, Failure> {
    let services = members(draft, change);
    if services
        .iter()
        .all(|service| health::check(draft, service, true).is_ok())
        && watch::awaits_rollback(draft, operation, &services)
    {
        return Ok(Next::Wait);
    }
    Err(Failure::new(
        FailureKind::Unhealthy,
        operation
            .status
            .mentions
            .notice(change.error.as_deref().unwrap_or_default()),
    ))
}
