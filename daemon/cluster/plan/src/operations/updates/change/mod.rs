//! The update that guards a user's change. The store has the new specs from the start, and the operation holds them back: the planner
//! goes on with the previous services (`draft::objects::holds`).
//!
//! ```text
//!  pulling → queued → saving → release → watching → done
//!     └─────────┴───────┴→ undone           └→ rolling back → failed
//! ```
//! Only the hold locks the app. The watch ends when another operation takes the app.

mod guard;
mod way_back;

pub use guard::{GuardOptions, Protection, guard_change, join_updates, protection};
pub(super) use way_back::prefer;
pub use way_back::served_services;

use super::data::{self, Copies};
use super::update::{self, MAX_PULLS, cancel, progress};
use super::{offers, record, saving, watch};
use crate::apps::{self, health};
use crate::constraint_enforcer::can_hold;
use crate::draft::Draft;
use crate::operations::claims::{self, Conflict, Resource};
use crate::operations::{Failure, Next, Outcome, add_note, stops};
use crate::orchestrator::update::bump_version;
use management::{Action, AppChange, ChangeEnding, FailureKind, Operation, Phase, Step};
use model::{NodeId, Service, ServiceSpec, Timestamp, UpdateState, UpdateStatus};
use spec::touches_tasks;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The app's changes that can still go back.
pub(super) fn open_changes<'d>(
    draft: &'d Draft<'_>,
    app: &'d str,
) -> impl Iterator<Item = (&'d Operation, &'d AppChange)> {
    let all = draft.operations().filter_map(|one| Some((&**one, one.change()?)));
    all.filter(move |(operation, change)| {
        change.app == app
            && operation.status.phase != Phase::RollingBack
            && matches!(change.ending, None | Some(ChangeEnding::TakenBack))
    })
}

/// True if the app has newer specs than the planner sees.
pub(super) fn is_held(draft: &Draft<'_>, app: &str) -> bool {
    open_changes(draft, app).any(|(_, change)| change.is_held)
}

pub(super) fn services_of(draft: &Draft<'_>, app: &str) -> Vec<Arc<Service>> {
    let mut all = draft.members_of(app);
    all.retain(|service| service.standalone.is_none());
    all
}

/// The change's services, as the planner sees them.
fn members(draft: &Draft<'_>, change: &AppChange) -> Vec<Arc<Service>> {
    let all = change.services.iter();
    all.filter_map(|member| draft.service(&member.id).cloned())
        .collect()
}

/// The change's services with their newest specs.
fn committed(draft: &Draft<'_>, change: &AppChange) -> Vec<Arc<Service>> {
    let all = change.services.iter();
    all.filter_map(|member| draft.committed().get(&member.id).cloned())
        .collect()
}

/// The copies that a held change saves.
pub(super) fn to_save(draft: &Draft<'_>, operation: &Operation, change: &AppChange) -> Copies {
    if update::skips_backup(operation) {
        return Copies::new();
    }
    let running = services_of(draft, &change.app);
    let mut wanted = committed(draft, change);
    wanted.extend(
        running
            .iter()
            .filter(|one| change.member(&one.id).is_none())
            .cloned(),
    );
    data::of_change(draft, &running, &wanted).copies
}

pub(super) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    mut change: AppChange,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    let next = match (operation.status.phase, change.ending) {
        (Phase::RollingBack, _) => await_rollback(draft, operation, &change),
        (_, Some(ending)) => Ok(end(draft, operation, &mut change, ending)),
        _ if committed(draft, &change).is_empty()
            && (change.is_held || members(draft, &change).is_empty()) =>
        {
            release(draft, operation, &mut change);
            Ok(cancel(operation, "the services were removed"))
        }
        _ if change.is_held => prepare(draft, operation, &mut change, outcome),
        _ => Ok(judge(draft, operation, &mut change)),
    };
    if matches!(next, Ok(Next::Finish(_) | Next::Cancel)) {
        change.services.clear();
    }
    progress(operation).change = Some(change);
    next
}

fn end(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    change: &mut AppChange,
    ending: ChangeEnding,
) -> Next {
    match ending {
        ChangeEnding::Accepted => {
            add_note(
                &mut operation.status,
                "the watch has ended early: a user has changed the app".to_owned(),
            );
            succeed(draft, change)
        }
        ChangeEnding::Replaced => cancel(operation, "a later update of the app has taken over"),
        ChangeEnding::TakenBack => {
            let reason = "a user has gone back to the previous images";
            if !change.is_held && !progress(operation).snapshots.is_empty() {
                way_back::record_failure(draft, operation, change, None, reason);
            }
            release(draft, operation, change);
            cancel(operation, reason)
        }
    }
}

/// The phases of the hold. A change that joins may need another pull, and then another backup.
fn prepare(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    change: &mut AppChange,
    mut outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    let wanted = committed(draft, change);
    // The data of an app that is being removed stays that of the previous images.
    if wanted
        .iter()
        .any(|one| stops::is_switched_off(draft, one) && !draft.is_app_stopped(one))
    {
        return Ok(Next::Wait);
    }
    if let Some(Action::Pull(images)) = operation.status.step.as_ref().map(|step| &step.action)
        && wanted
            .iter()
            .any(|one| images.iter().any(|image| image == one.spec.image()))
        && update::awaits_pull(draft, operation, outcome.take())?
    {
        return Ok(Next::Wait);
    }
    let phase = operation.status.phase;
    let is_saving = matches!(phase, Phase::Saving | Phase::Stopping);
    if !is_saving && let Some((image, node)) = next_pull(draft, change) {
        let step = Step::on(&node, Action::Pull(vec![image.clone()]));
        change.pulled.insert((image, node));
        return Ok(Next::Phase(Phase::Pulling, Some(step)));
    }
    if !is_saving && phase != Phase::Queued {
        return Ok(Next::Phase(Phase::Queued, None));
    }
    let copies = to_save(draft, operation, change);
    if is_saving {
        let saved = save(draft, operation, change, &copies, outcome);
        if let Some(next) = saved.map_err(|failure| with_advice(failure, change))? {
            return Ok(next);
        }
    } else if let Err(conflict) = check_locks(draft, operation, change, &copies) {
        add_note(&mut operation.status, conflict.waiting(draft).message);
        return Ok(Next::Wait);
    } else if !copies.is_empty() {
        return Ok(Next::Phase(Phase::Saving, None));
    }
    release(draft, operation, change);
    Ok(Next::Phase(Phase::Watching, None))
}

/// A new image, and a board that has the tasks or the data of the image's service.
fn next_pull(draft: &Draft<'_>, change: &AppChange) -> Option<(String, NodeId)> {
    committed(draft, change).iter().find_map(|service| {
        let image = service.spec.image();
        if draft
            .service(&service.id)
            .is_some_and(|old| old.spec.image() == image)
            || change.pulled.iter().filter(|(pulled, _)| pulled == image).count() >= MAX_PULLS
        {
            return None;
        }
        let tasks = draft.tasks_of(&service.id).filter(|task| task.is_wanted());
        let mut boards: BTreeSet<NodeId> = tasks.filter_map(|task| task.node_id.clone()).collect();
        boards.extend(
            service
                .spec
                .task_template
                .volumes()
                .filter_map(|name| data::home(draft, name)),
        );
        boards.retain(|id| {
            !apps::data::is_gone(draft, id)
                && draft.node(id).is_some_and(|node| can_hold(draft, service, node))
        });
        let mut pulls = boards.into_iter().map(|node| (image.to_owned(), node));
        pulls.find(|pull| !change.pulled.contains(pull))
    })
}

/// A change is never refused for a lock, so it waits for the operations that began before it.
fn check_locks(
    draft: &Draft<'_>,
    operation: &Operation,
    change: &AppChange,
    copies: &Copies,
) -> Result<(), Conflict> {
    claims::check(
        draft,
        Some(operation),
        &[Resource::App(change.app.clone()).exclusive()],
    )?;
    claims::check_volumes(draft, &data::names(copies))
}

/// None once the data is saved.
fn save(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    change: &AppChange,
    copies: &Copies,
    outcome: Option<Outcome>,
) -> Result<Option<Next>, Failure> {
    let volumes = data::names(copies);
    if stops::of_update(operation).is_none_or(|stop| stop.volumes == volumes) {
        if let Some(next) = saving::await_pass(draft, operation, copies, outcome)? {
            return Ok(Some(next));
        }
        if next_pull(draft, change).is_none() && check_locks(draft, operation, change, copies).is_ok() {
            // The orchestrator does not know that a renamed service has to stop before its successor starts.
            let is_renamed = change.services.iter().any(|member| {
                member.is_removed
                    && draft
                        .tasks_of(&member.id)
                        .any(|task| stops::writes_any(task, &volumes))
            });
            return saving::after_pass(draft, operation, copies, &members(draft, change), is_renamed);
        }
    }
    operation.status.backup = None;
    let progress = progress(operation);
    (progress.stop, progress.snapshots) = (None, Vec::new());
    Ok(Some(Next::Phase(Phase::Queued, None)))
}

fn with_advice(failure: Failure, change: &AppChange) -> Failure {
    let way = match change.versions.is_empty() {
        true => "add the label bramble.update.backup=none",
        false => "deploy with --no-backup, or add the label bramble.update.backup=none",
    };
    Failure::new(
        failure.kind,
        format!("{failure}. To update without a backup, {way}"),
    )
}

/// Gives the planner the newest specs of a held change.
fn release(draft: &mut Draft<'_>, operation: &mut Operation, change: &mut AppChange) {
    if !std::mem::take(&mut change.is_held) {
        return;
    }
    progress(operation).stop = None;
    for member in &mut change.services {
        let running = draft.service(&member.id).cloned();
        let mut next = draft.unheld(&member.id);
        if let (Some(next), Some(running)) = (&mut next, &running) {
            skip_unreleased(next, running);
            continue_from(next, running, draft.now);
        }
        member.keep(running.as_deref());
        draft.replace_service(&member.id, next);
    }
    for service in services_of(draft, &change.app) {
        record::edit(draft, &service.id, |updates| {
            updates.failure.take_if(|failure| failure.snapshots.is_empty());
        });
    }
    end_earlier_watch(draft, operation, change);
}

/// A rollback starts without a backup, so it must not lead to an image that came and went during the hold. Undoing a rollback is an update.
fn skip_unreleased(next: &mut Service, running: &Service) {
    let state = next.update_status.as_ref().map(|status| status.state);
    let images = [running.spec.image(), next.spec.image()];
    if state != Some(UpdateState::RollbackStarted)
        && next
            .previous_spec
            .as_ref()
            .is_some_and(|previous| !images.contains(&previous.image()))
        && next.spec_version > running.spec_version
        && let Some(previous) = &mut next.previous_spec
    {
        ServiceSpec::clone_from(previous, &running.spec);
        let has_moved = running.spec.registry() != next.spec.registry();
        next.previous_registry_auth = running.registry_auth.clone().filter(|_| has_moved);
    }
}

/// During the hold, the running service may have counted versions and runs of its own.
fn continue_from(next: &mut Service, running: &Service, now: Timestamp) {
    let is_behind = next.spec_version <= running.spec_version;
    next.spec_version = next.spec_version.max(running.spec_version);
    let replaces_tasks = touches_tasks(&running.spec, &next.spec);
    if is_behind || crate::new_task::iteration(next) < crate::new_task::iteration(running) {
        next.job_status.clone_from(&running.job_status);
    }
    match (is_behind, replaces_tasks) {
        (true, true) => bump_version(next),
        (true, false) => next.update_status.clone_from(&running.update_status),
        (false, _) => {}
    }
    if replaces_tasks {
        show_progress(next, "update in progress".to_owned(), now);
    }
}

/// A user's rollback keeps its status, by which the orchestrator chooses the rules.
fn show_progress(service: &mut Service, message: String, now: Timestamp) {
    let state = service.update_status.as_ref().map(|status| status.state);
    if !service.spec.is_job() && state != Some(UpdateState::RollbackStarted) {
        service.update_status = Some(UpdateStatus {
            state: UpdateState::Updating,
            started_at: Some(now),
            message,
            ..UpdateStatus::default()
        });
    }
}

/// If the app's earlier change never ran, its way back and its snapshots become those of this change.
fn end_earlier_watch(draft: &mut Draft<'_>, operation: &mut Operation, change: &mut AppChange) {
    let earlier = open_changes(draft, &change.app).find(|(other, _)| other.id != operation.id);
    let Some((mut other, mut earlier)) = earlier.map(|(other, earlier)| (other.clone(), earlier.clone()))
    else {
        return;
    };
    if change.ending == Some(ChangeEnding::TakenBack) {
        // The app has the earlier change's images again, so that watch goes on.
        earlier.versions.append(&mut change.versions);
    } else if !change.extends_earlier {
        earlier.ending = Some(ChangeEnding::Accepted);
    } else {
        earlier.ending = Some(ChangeEnding::Replaced);
        for member in earlier.services.drain(..) {
            change.include(&member.id, None).previous = member.previous;
        }
        change.versions.append(&mut earlier.versions);
        change.earlier_images = std::mem::take(&mut earlier.earlier_images);
        way_back::prefer(
            &mut progress(operation).snapshots,
            &progress(&mut other).snapshots,
        );
    }
    progress(&mut other).change = Some(earlier);
    draft.set_operation(other);
}

/// The watch over the services whose tasks the change replaces.
fn judge(draft: &mut Draft<'_>, operation: &mut Operation, change: &mut AppChange) -> Next {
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
        // By `--update-failure-action rollback`. A user's rollback leaves a previous spec.
        let is_back = service.previous_spec.is_none()
            && previous.is_some_and(|previous| !touches_tasks(&previous.spec, &service.spec));
        let verdict = match &service.update_status {
            Some(status) if is_back && status.reason.is_some() => Err(status.message.clone()),
            _ => watch::is_healthy(draft, operation, &service, previous.is_none()),
        };
        match verdict {
            Ok(is_healthy) => are_healthy &= is_healthy,
            Err(error) => {
                way_back::go_back(draft, operation, change, &error);
                way_back::record_failure(draft, operation, change, Some(&*service), &error);
                change.error = Some(format!("rolled back for {}: {error}", service.spec.name));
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
fn succeed(draft: &mut Draft<'_>, change: &AppChange) -> Next {
    for service in services_of(draft, &change.app) {
        record::edit(draft, &service.id, |updates| updates.failure = None);
    }
    let mut app = draft.app(&change.app);
    (app.offer, app.unproven) = (None, None);
    draft.set_app(app);
    Next::Finish(Vec::new())
}

/// If the previous images fail too, the user has to restore the data, and is not kept waiting.
fn await_rollback(draft: &mut Draft<'_>, operation: &Operation, change: &AppChange) -> Result<Next, Failure> {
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
        change.error.clone().unwrap_or_default(),
    ))
}

/// Ends a change that has failed, or was cancelled.
pub(super) fn undo(draft: &mut Draft<'_>, operation: &mut Operation, mut change: AppChange) {
    let is_open =
        operation.status.phase != Phase::RollingBack && change.ending != Some(ChangeEnding::Accepted);
    if is_open && !change.services.is_empty() {
        let error = operation.status.error.clone();
        let cause = error.as_deref().unwrap_or("a user cancelled the update");
        way_back::go_back(draft, operation, &change, cause);
        if change.is_held {
            progress(operation).snapshots.clear();
            add_note(
                &mut operation.status,
                "the change is undone: no new task has started".to_owned(),
            );
        }
        if error.is_some() || !change.is_held {
            way_back::record_failure(draft, operation, &change, None, cause);
        }
    }
    change.services.clear();
    progress(operation).change = Some(change);
}
