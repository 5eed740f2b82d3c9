//! Whether a service's automatic update may begin, and otherwise what it waits for.

use super::{change, data, record};
use crate::draft::Draft;
use crate::draft::time::{after, wait};
use crate::operations::check_managers;
use crate::operations::claims::{self, Conflict, Resource};
use jiff::SignedDuration;
use management::Operation;
use model::{
    AppPostponement, AppUpdateMode, AppUpdates, Backoff, NewerImage, NodeState, Service, ServiceId,
    TaskState, Timestamp, UpdateState, short_digest, tag_and_digest,
};
use spec::{UpdatePolicy, UpdateWindow};
use state::Format;
use std::sync::Arc;
use std::time::Duration;

/// The backoff after a failed pull or backup begins here, unless the interval of checks is shorter.
const FIRST_RETRY: Duration = Duration::from_secs(15 * 60);
/// Less than a day, so that no daily window is missed.
const LAST_RETRY: Duration = Duration::from_secs(12 * 3600);
/// The number of consecutive failures from which a task counts as crash-looping.
const CRASH_LOOP: u32 = 2;

/// The states of [`management::ImageUpdateState`], with their reasons.
pub(super) enum Readiness {
    Unknown,
    Current,
    Available,
    /// With the end of the wait, if time alone ends it.
    Waiting(String, Option<Timestamp>),
    Skipped(String),
    Blocked(String),
    Busy,
    /// The update to this digest begins now.
    Due(String),
}

pub(super) fn of(draft: &Draft<'_>, service: &Service, updates: &AppUpdates) -> Readiness {
    let readiness = regardless_of_others(draft, service, updates);
    let has_turn = || {
        if let Some((operation, _)) = change::open_changes(draft, service.app()).next() {
            return Err(format!("\"{}\" comes first", operation.title));
        }
        let wanted = [
            Resource::App(service.app().to_owned()).exclusive(),
            super::registry_lock(service),
        ];
        claims::check(draft, None, &wanted).map_err(Conflict::refusal)
    };
    match readiness {
        Readiness::Due(_) => {
            has_turn().map_or_else(|reason| Readiness::Waiting(reason, None), |()| readiness)
        }
        _ => readiness,
    }
}

/// The same without a look at the updates of other services.
pub(super) fn regardless_of_others(draft: &Draft<'_>, service: &Service, updates: &AppUpdates) -> Readiness {
    let options = draft.label_options(&service.id);
    let (policy, name) = (&options.update, &service.spec.name);
    if operation_of(draft, &service.id).is_some() {
        return Readiness::Busy;
    }
    let possible = match policy.mode {
        AppUpdateMode::Off | AppUpdateMode::Notify => check_pinned(service),
        AppUpdateMode::Auto => check_pinned(service).and_then(|()| data::to_save(draft, service).map(drop)),
    };
    if let Err(reason) = possible {
        return Readiness::Blocked(reason);
    }
    let answer = record::check(draft, service).filter(|check| check.digest.is_some());
    let Some(newer) = &updates.newer else {
        return answer.map_or(Readiness::Unknown, |_| Readiness::Current);
    };
    if updates.tried.contains(&newer.digest) {
        return Readiness::Skipped(format!(
            "{} was tried before. To try it again: bramble app update {name}",
            short_digest(&newer.digest)
        ));
    }
    let mature_at = after(newer.since, policy.min_age);
    if mature_at > draft.now {
        let reason = format!("the new image reaches its minimum age at {}", in_words(mature_at));
        return Readiness::Waiting(reason, Some(mature_at));
    }
    if policy.mode != AppUpdateMode::Auto {
        return Readiness::Available;
    }
    // The publisher may have withdrawn the image since.
    if answer.is_none_or(|answer| !policy.min_age.is_zero() && answer.at < mature_at) {
        return Readiness::Waiting("the next check has to confirm the new image".to_owned(), None);
    }
    of_confirmed(draft, service, policy, (newer, updates.postponed.as_ref()))
}

fn of_confirmed(
    draft: &Draft<'_>,
    service: &Service,
    policy: &UpdatePolicy,
    (newer, postponed): (&NewerImage, Option<&AppPostponement>),
) -> Readiness {
    if let Err(reason) = check_no_offer(draft, service).and_then(|()| check_managers(draft, Format::Upkeep)) {
        return Readiness::Waiting(reason, None);
    }
    if let Some(question) = question(draft, service, newer) {
        return Readiness::Blocked(format!(
            "{question}. To update all the same: bramble app update {}",
            service.spec.name
        ));
    }
    let backoff = Backoff::new(policy.interval.unsigned_abs().min(FIRST_RETRY), LAST_RETRY);
    let retry_at = postponed.and_then(|last| {
        let pause = SignedDuration::try_from(backoff.nth(last.attempts.saturating_sub(1))).ok()?;
        wait(last.at, pause, draft.now)
    });
    if let Some(at) = retry_at {
        return Readiness::Waiting(format!("the next attempt is at {}", in_words(at)), retry_at);
    }
    if let Some(opens) = closed_until(policy, draft.now) {
        return Readiness::Waiting(format!("the window opens at {}", in_words(opens)), Some(opens));
    }
    match check_steady(draft, service) {
        Ok(()) => Readiness::Due(newer.digest.clone()),
        Err(reason) => Readiness::Waiting(reason, None),
    }
}

/// The review's question about the update, which only a user can answer.
pub(super) fn question(draft: &Draft<'_>, service: &Service, newer: &NewerImage) -> Option<String> {
    let (tag, _) = tag_and_digest(service.spec.image())?;
    let image = format!("{tag}@{}", newer.digest);
    let new_volumes = record::check(draft, service)?
        .new_volumes
        .clone()
        .unwrap_or_default();
    let found =
        crate::review::question_of_update(draft.stored_view(), draft.reports, service, image, new_volumes);
    found.map(|question| question.text)
}

fn in_words(time: Timestamp) -> String {
    time.strftime("%Y-%m-%d %H:%M UTC").to_string()
}

/// The time at which the window opens; none while it is open, or without a window.
pub(super) fn closed_until(policy: &UpdatePolicy, now: Timestamp) -> Option<Timestamp> {
    let window = UpdateWindow::parse(policy.window.as_deref()?);
    window.map_or(Some(Timestamp::MAX), |window| window.closed_until(now))
}

/// The service's restore, or its update to a newer digest, that has not ended.
pub(super) fn operation_of<'d>(draft: &'d Draft<'_>, service: &ServiceId) -> Option<&'d Arc<Operation>> {
    let mut open = draft.operations().filter(|one| !one.status.state.has_ended());
    open.find(|one| !one.is_of_change() && one.updated_services().any(|updated| updated == service))
}

/// Without a digest, a rollback would get the tag's new image again.
pub(super) fn check_pinned(service: &Service) -> Result<(), String> {
    let (image, name) = (service.spec.image(), &service.spec.name);
    let (problem, tagged) = match image.split_once('@') {
        _ if tag_and_digest(image).is_some() => return Ok(()),
        Some((repository, _)) => ("has no tag to follow", format!("{repository}:TAG")),
        None => ("is not pinned to a digest", image.to_owned()),
    };
    Err(format!(
        "the service's image {problem}: run docker service update --image {tagged} {name}"
    ))
}

/// Another update of the app would save data that the failed image may have damaged, and replace the offer to go back.
pub(super) fn check_no_offer(draft: &Draft<'_>, service: &Service) -> Result<(), String> {
    let siblings = super::siblings(draft, service);
    let mut all = [service].into_iter().chain(siblings.iter().map(AsRef::as_ref));
    let failed = all.find(|one| record::failure(one).is_some_and(|failure| !failure.snapshots.is_empty()));
    failed.map_or(Ok(()), |failed| {
        Err(format!(
            "the last update failed: first run bramble restore --before-update {0}, or bramble app dismiss {0}",
            failed.spec.name
        ))
    })
}

/// An update can only be judged on a service that runs, and that nothing else is changing. A service that keeps failing has nothing to lose,
/// and the new image may be its fix.
pub(super) fn check_steady(draft: &Draft<'_>, service: &Service) -> Result<(), String> {
    if draft.is_app_stopped(service) {
        return Err(format!(
            "the app is stopped: run bramble app start {}",
            service.app()
        ));
    }
    let is_failing = is_failing(draft, service);
    match service.update_status.as_ref().map(|status| status.state) {
        None | Some(UpdateState::Completed | UpdateState::RollbackCompleted) => {}
        Some(UpdateState::Paused | UpdateState::RollbackPaused) if is_failing => {}
        Some(_) => return Err("another update of the service is under way or paused".to_owned()),
    }
    if !is_failing && !is_optional_and_off(service) && running_since(draft, service).is_none() {
        return Err("not all of the service's tasks are running".to_owned());
    }
    let volumes = data::names(&data::to_save(draft, service).unwrap_or_default());
    claims::check_volumes(draft, &volumes).map_err(Conflict::refusal)
}

/// An optional service without replicas takes its new image untried, so that it matches the rest of its app when it is switched on.
pub(super) fn is_optional_and_off(service: &Service) -> bool {
    service.spec.replicas() == Some(0) && spec::is_optional(&service.spec.labels)
}

pub(super) fn is_stopped_by_owner(service: &Service) -> bool {
    service.spec.replicas() == Some(0) && !is_optional_and_off(service)
}

/// True if a service keeps failing, or waits for another service of its app that does.
fn is_failing(draft: &Draft<'_>, service: &Service) -> bool {
    let waits =
        !draft.label_options(&service.id).depends_on.is_empty() && running_since(draft, service).is_none();
    is_crash_looping(draft, service)
        || waits
            && super::siblings(draft, service)
                .iter()
                .any(|other| is_crash_looping(draft, other))
}

/// True if each of a service's tasks follows several failed ones.
fn is_crash_looping(draft: &Draft<'_>, service: &Service) -> bool {
    let mut tasks = draft
        .tasks_of(&service.id)
        .filter(|task| task.is_wanted())
        .peekable();
    tasks.peek().is_some() && tasks.all(|task| task.origin.failures >= CRASH_LOOP)
}

/// The time since which all of a service's tasks run or have finished; none if a task does not, or there is no task.
pub(super) fn running_since(draft: &Draft<'_>, service: &Service) -> Option<Timestamp> {
    let mut latest = None;
    for task in draft.tasks_of(&service.id).filter(|task| task.is_wanted()) {
        let node = draft.node(task.node_id.as_ref()?)?;
        if task.status.state != TaskState::Running || node.status.state != NodeState::Ready {
            return None;
        }
        latest = latest.max(Some(task.status.timestamp));
    }
    latest.or_else(|| crate::slots::finished_at(draft, service))
}
