//! The update of a service to another digest of its tag.
//!
//! ```text
//!  pulling → queued → saving → the spec gets the digest → watching → done
//!              ↑────────┘                                     └→ rolling back → failed
//! ```
//! Until the spec changes, a failure only postpones the update. The orchestrator then replaces the tasks by the service's own rules.
//! One app is watched at a time, so that a database that restarts is not held against the new image of its client.

use super::{bump_version, data, readiness, record};
use crate::draft::Draft;
use crate::draft::time::{in_words, nanos};
use crate::operations::{Next, Outcome, add_note, backups};
use crate::orchestrator::restart::policy::is_failure;
use crate::orchestrator::restart::start::STOP_TIMEOUT;
use crate::orchestrator::update::settings::start_limit;
use jiff::SignedDuration;
use model::errdefs::Reason;
use model::{
    Action, AppFailure, AppPostponement, AppProgress, AppSnapshot, AppUpdateMode, Backup, NodeState,
    Operation, OperationState, Phase, Protocol, Service, Step, TaskState, Timestamp, UpdateApp, UpdateState,
    UpdateStatus, is_digest, short_digest, tag_and_digest,
};

/// Boards that pull the image beforehand. Further boards get it from these, while their old tasks still run.
const MAX_PULLS: usize = 16;
/// For one board's pull. The next attempt reuses the layers that have arrived.
const PULL_TIMEOUT: SignedDuration = SignedDuration::from_hours(2);

/// Returns the title.
pub(in crate::operations) fn check(draft: &Draft<'_>, spec: &UpdateApp) -> Result<String, String> {
    let service = draft.service(&spec.service);
    let service = service.ok_or_else(|| format!("service {} not found", spec.service))?;
    let name = &service.spec.name;
    if !draft.label_options(&service.id).update.is_on() {
        return Err(format!(
            "service {name} needs the label bramble.update=notify or bramble.update=auto"
        ));
    }
    if !is_digest(&spec.digest) {
        return Err("a digest is sha256: and 64 hexadecimal digits".to_owned());
    }
    if record::digest_of(service.spec.image()) == Some(spec.digest.as_str()) {
        return Err(format!("service {name} already has this image"));
    }
    readiness::check_pinned(service)?;
    readiness::check_idle(draft, &service.id)?;
    readiness::check_no_offer(service)?;
    readiness::check_managers(draft)?;
    readiness::check_steady(draft, service)?;
    Ok(title(service, spec))
}

pub(super) fn title(service: &Service, spec: &UpdateApp) -> String {
    format!("update {} to {}", service.spec.name, short_digest(&spec.digest))
}

/// True until an update needs its registry no more.
pub(super) fn is_fetching(operation: &Operation) -> bool {
    matches!(operation.status.phase, Phase::Pending | Phase::Pulling)
}

fn progress(operation: &mut Operation) -> &mut AppProgress {
    operation.status.app.get_or_insert_default()
}

fn cancel(operation: &mut Operation, reason: &str) -> Next {
    add_note(&mut operation.status, reason.to_owned());
    Next::Cancel
}

pub(in crate::operations) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &UpdateApp,
    outcome: Option<Outcome>,
) -> Result<Next, String> {
    let Some(service) = draft.service(&spec.service).cloned() else {
        return Ok(cancel(operation, "the service was removed"));
    };
    let phase = operation.status.phase;
    if phase == Phase::Pending {
        readiness::check_pinned(&service)?;
        let progress = progress(operation);
        service.spec.image().clone_into(&mut progress.previous_image);
        progress.spec_version = service.spec_version;
    }
    let is_off = draft.label_options(&service.id).update.mode != AppUpdateMode::Auto;
    let is_replaced = progress(operation).spec_version != service.spec_version;
    match phase {
        Phase::RollingBack => await_rollback(draft, operation, &service),
        Phase::Watching if is_replaced && was_rolled_back(operation, &service) => {
            let status = service.update_status.as_ref();
            let error = status.map(|status| status.message.as_str());
            record_failure(draft, operation, spec, error.unwrap_or_default());
            Ok(Next::Phase(Phase::RollingBack, None))
        }
        _ if is_replaced => Ok(cancel(operation, "a user has updated the service meanwhile")),
        Phase::Watching => Ok(watch(draft, operation, spec, &service)),
        _ if is_off && operation.is_automatic => Ok(cancel(operation, "automatic updates were switched off")),
        Phase::Queued => begin_saving(draft, operation, spec, &service),
        Phase::Saving => save(draft, operation, spec, &service, outcome),
        _ => pull(draft, operation, spec, &service, outcome),
    }
}

fn new_image(service: &Service, spec: &UpdateApp) -> String {
    let (name, _) = tag_and_digest(service.spec.image()).unwrap_or_default();
    format!("{name}@{}", spec.digest)
}

fn pull(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &UpdateApp,
    service: &Service,
    outcome: Option<Outcome>,
) -> Result<Next, String> {
    if operation.status.step.is_some() && outcome.transpose()?.is_none() {
        let deadline = draft.deadline(operation.meta.updated_at, PULL_TIMEOUT);
        draft.wake(deadline.ok_or("pulling the image timed out after 2 hours")?);
        return Ok(Next::Wait);
    }
    let pulled = &mut progress(operation).pulled;
    let tasks = draft.tasks_of(&service.id).filter(|task| task.is_wanted());
    let nodes = tasks.filter_map(|task| draft.node(task.node_id.as_ref()?));
    // Boards of earlier releases perform no steps.
    let nodes = nodes.filter(|node| node.protocol() >= Protocol::V2 && !pulled.contains(&node.id));
    let node = nodes.map(|node| node.id.clone()).min();
    let Some(node) = node.filter(|_| pulled.len() < MAX_PULLS) else {
        return Ok(Next::Phase(Phase::Queued, None));
    };
    let step = Step::on(&node, Action::Pull(vec![new_image(service, spec)]));
    pulled.push(node);
    Ok(Next::Phase(Phase::Pulling, Some(step)))
}

/// True if another app's operation is in one of these phases.
fn is_taken(draft: &Draft<'_>, operation: &Operation, phases: &[Phase]) -> bool {
    draft.operations().any(|other| {
        other.id != operation.id
            && other.spec.app().is_some()
            && other.status.state == OperationState::Running
            && phases.contains(&other.status.phase)
    })
}

/// The phases in which an app may be out of service.
const DISRUPTIVE: [Phase; 4] = [
    Phase::Watching,
    Phase::RollingBack,
    Phase::Stopping,
    Phase::Restoring,
];

fn has_missed_window(draft: &Draft<'_>, operation: &Operation, service: &Service) -> bool {
    let options = draft.label_options(&service.id);
    operation.is_automatic && readiness::closed_until(&options.update, draft.now).is_some()
}

fn begin_saving(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &UpdateApp,
    service: &Service,
) -> Result<Next, String> {
    if has_missed_window(draft, operation, service) {
        return Ok(cancel(
            operation,
            "the window has closed: the update waits for the next",
        ));
    }
    let has_data = !data::to_save(draft, service)?.is_empty();
    if is_taken(draft, operation, &DISRUPTIVE) || has_data && is_taken(draft, operation, &[Phase::Saving]) {
        return Ok(Next::Wait);
    }
    if let Err(reason) = readiness::check_steady(draft, service) {
        let deadline = draft.deadline(operation.meta.updated_at, start_limit(draft, service));
        draft.wake(deadline.ok_or(reason)?);
        return Ok(Next::Wait);
    }
    progress(operation).snapshots.clear();
    Ok(match has_data {
        true => Next::Phase(Phase::Saving, None),
        false => switch(draft, operation, spec, service),
    })
}

fn save(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &UpdateApp,
    service: &Service,
    outcome: Option<Outcome>,
) -> Result<Next, String> {
    let copies = data::to_save(draft, service)?;
    let board = operation.status.step.as_ref().and_then(|step| step.node.clone());
    if let (Some(node), Some(Ok(output))) = (board, &outcome) {
        for (volume, snapshot) in output.backup.volumes.clone() {
            let is_needed = copies.contains(&(volume.clone(), node.clone()));
            let snapshots = &mut progress(operation).snapshots;
            snapshots.retain(|old| (&old.volume, &old.node) != (&volume, &node));
            snapshots.extend(snapshot.filter(|_| is_needed).map(|snapshot| AppSnapshot {
                volume,
                node: node.clone(),
                snapshot,
                time: draft.now,
            }));
        }
    }
    // A backup without names would save the whole cluster.
    if !copies.is_empty() {
        let backup = Backup {
            volumes: data::names(&copies),
            ..Backup::default()
        };
        match backups::next(draft, operation, &backup, outcome)? {
            Next::Finish(_) => {}
            next => return Ok(next),
        }
    }
    operation.status.backup = None;
    // The backup is repeated after the wait, so that a restore loses as little as possible.
    if has_missed_window(draft, operation, service)
        || is_taken(draft, operation, &DISRUPTIVE)
        || readiness::check_steady(draft, service).is_err()
    {
        return Ok(Next::Phase(Phase::Queued, None));
    }
    for (volume, node) in &copies {
        let (board, mut saved) = (draft.node_name(node), progress(operation).snapshots.iter());
        let found = saved.find(|one| (&one.volume, &one.node) == (volume, node));
        let found = found.ok_or_else(|| format!("{volume} on {board} was not saved"))?;
        let note = format!(
            "{board}: the backup of {volume} is {}",
            short_digest(&found.snapshot)
        );
        add_note(&mut operation.status, note);
    }
    Ok(switch(draft, operation, spec, service))
}

fn set_image(service: &mut Service, image: String) {
    let container = service.spec.task_template.container_spec.get_or_insert_default();
    container.image = Some(image);
    // Both images have the same registry, and so the same login.
    service.previous_registry_auth = None;
    bump_version(service);
}

fn switch(draft: &mut Draft<'_>, operation: &mut Operation, spec: &UpdateApp, service: &Service) -> Next {
    let image = new_image(service, spec);
    draft.edit_service(&service.id, |service| {
        service.previous_spec = Some(service.spec.clone());
        set_image(service, image);
        progress(operation).spec_version = service.spec_version;
    });
    record::edit(draft, &service.id, |updates| {
        (updates.newer, updates.postponed) = (None, None);
        record::add_tried(updates, &spec.digest);
    });
    Next::Phase(Phase::Watching, None)
}

/// True if the orchestrator has gone back, by `--update-failure-action rollback`. A user's rollback leaves a previous spec.
fn was_rolled_back(operation: &mut Operation, service: &Service) -> bool {
    service.previous_spec.is_none() && service.spec.image() == progress(operation).previous_image
}

fn watch(draft: &mut Draft<'_>, operation: &mut Operation, spec: &UpdateApp, service: &Service) -> Next {
    if service.spec.replicas() == Some(0) {
        return cancel(operation, "a user has stopped the service meanwhile");
    }
    match is_healthy(draft, operation, service) {
        Ok(false) => Next::Wait,
        Ok(true) => {
            let now = draft.now;
            record::edit(draft, &service.id, |updates| {
                (updates.updated_at, updates.failure) = (Some(now), None);
            });
            Next::Finish(Vec::new())
        }
        Err(error) => {
            roll_back(draft, operation, spec, &error);
            Next::Phase(Phase::RollingBack, None)
        }
    }
}

/// The longest time from a task's creation to its start.
fn patience(draft: &Draft<'_>, service: &Service) -> SignedDuration {
    let container = service.spec.task_template.container_spec.as_ref();
    let grace = container.and_then(|container| container.stop_grace_period);
    start_limit(draft, service) + STOP_TIMEOUT + nanos(grace, SignedDuration::ZERO)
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

/// True once the rolling update has ended, and all tasks have run for the healthy time.
///
/// # Errors
/// The reason why the new image has failed.
fn is_healthy(draft: &mut Draft<'_>, operation: &Operation, service: &Service) -> Result<bool, String> {
    let tasks = draft.tasks_of(&service.id);
    let new = tasks.filter(|task| Some(task.origin.spec_version) == service.spec_version);
    let new: Vec<_> = new.cloned().collect();
    let ended = new
        .iter()
        .find(|task| is_failure(task) || task.status.state == TaskState::Complete);
    if let Some(task) = ended {
        let error = task.status.err.as_deref().unwrap_or("exit code 0");
        return Err(format!("its task on {} ended: {error}", draft.host_name(task)));
    }
    // With a short task history, only the successor remembers a failure.
    if new.iter().any(|task| task.origin.failures > 0) {
        return Err("one of its tasks failed".to_owned());
    }
    let status = service.update_status.as_ref();
    if let Some(paused) = status.filter(|status| status.state == UpdateState::Paused) {
        return Err(paused.message.clone());
    }
    let is_rolling = status.is_some_and(|status| status.state == UpdateState::Updating);
    let began = operation.meta.updated_at;
    let waits_since = match new.iter().any(|task| task.is_wanted()) {
        true => out_of_service_since(draft, service).map(|since| since.max(began)),
        false => Some(began),
    };
    if let Some(since) = waits_since {
        let limit = patience(draft, service);
        let deadline = draft.deadline(since, limit);
        draft.wake(deadline.ok_or_else(|| format!("its tasks did not run within {}", in_words(limit)))?);
        return Ok(false);
    }
    let Some(since) = readiness::running_since(draft, service).filter(|_| !is_rolling) else {
        return Ok(false);
    };
    let healthy_at = draft.deadline(since, draft.label_options(&service.id).update.healthy_time);
    healthy_at.into_iter().for_each(|at| draft.wake(at));
    Ok(healthy_at.is_none())
}

/// Only the image goes back: a user may have scaled the service, or changed its labels.
fn roll_back(draft: &mut Draft<'_>, operation: &Operation, spec: &UpdateApp, error: &str) {
    let (Some(progress), now) = (&operation.status.app, draft.now) else {
        return;
    };
    draft.edit_service(&spec.service, |service| {
        service.previous_spec = None;
        set_image(service, progress.previous_image.clone());
        service.update_status = Some(UpdateStatus {
            state: UpdateState::RollbackStarted,
            started_at: Some(now),
            completed_at: None,
            message: format!("update rolled back: {error}"),
            reason: Some(Reason::TaskFailed),
        });
    });
    record_failure(draft, operation, spec, error);
}

fn record_failure(draft: &mut Draft<'_>, operation: &Operation, spec: &UpdateApp, error: &str) {
    let progress = operation.status.app.as_ref();
    let failure = AppFailure {
        digest: spec.digest.clone(),
        at: draft.now,
        error: record::shortened(error),
        snapshots: progress.map(|one| one.snapshots.clone()).unwrap_or_default(),
    };
    record::edit(draft, &spec.service, |updates| updates.failure = Some(failure));
}

/// Fails the operation once the rollback has ended. If the old image fails too, the service's own conditions say so.
fn await_rollback(draft: &mut Draft<'_>, operation: &Operation, service: &Service) -> Result<Next, String> {
    let state = service.update_status.as_ref().map(|status| status.state);
    let deadline = draft.deadline(operation.meta.updated_at, patience(draft, service));
    if let Some(deadline) = deadline.filter(|_| state == Some(UpdateState::RollbackStarted)) {
        draft.wake(deadline);
        return Ok(Next::Wait);
    }
    Err(match record::failure(service) {
        Some(failure) => format!("rolled back: {}", failure.error),
        None => "rolled back".to_owned(),
    })
}

/// Ends an update that has failed, or was cancelled by a user or by its own rule.
pub(in crate::operations) fn undo(draft: &mut Draft<'_>, operation: &Operation, spec: &UpdateApp) {
    let expected = operation
        .status
        .app
        .as_ref()
        .map(|progress| progress.spec_version);
    let is_own = draft.service(&spec.service).map(|service| service.spec_version) == expected;
    match (operation.status.phase, &operation.status.error) {
        (Phase::Watching, _) if operation.cancel && is_own => {
            roll_back(draft, operation, spec, "a user cancelled the update");
        }
        (Phase::Watching | Phase::RollingBack, _) => {}
        _ if operation.cancel => {
            record::edit(draft, &spec.service, |updates| {
                updates.postponed = None;
                record::add_tried(updates, &spec.digest);
            });
        }
        (_, Some(error)) if operation.is_automatic => {
            let (at, error) = (draft.now, record::shortened(error));
            record::edit(draft, &spec.service, |updates| {
                let earlier = updates.postponed.as_ref().map_or(0, |last| last.attempts);
                let attempts = earlier.saturating_add(1);
                updates.postponed = Some(AppPostponement { at, error, attempts });
            });
        }
        _ => {}
    }
}
