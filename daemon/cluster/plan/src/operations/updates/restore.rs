//! The return of an app to the data from before a failed update, or of a chosen backup. Only a user starts it, as it discards newer writes.
//!
//! ```text
//!  pending, until it has all its boards' turns → stopping → restoring, volume by volume → commit: the service gets new tasks
//! ```
//! Meanwhile the orchestrator stops the tasks that mount the volumes, and does not start their successors ([`stops`]).

use super::{record, siblings};
use crate::draft::Draft;
use crate::operations::{
    Failure, Next, Outcome, absence, add_note, backups, check_managers, opening, present, restores, stops,
    unfinished_restores,
};
use crate::orchestrator::update::bump_version;
use jiff::SignedDuration;
use management::{Action, BackupStep, Operation, Phase, Restore, RestoreApp, Step};
use model::{AppSnapshot, LocalCopy, NodeId, Service, UpdateState};
use state::Format;
use std::collections::BTreeSet;

/// For the tasks to stop, and for a replicated volume to open.
const TIMEOUT: SignedDuration = SignedDuration::from_mins(10);

/// Returns the title.
pub(in crate::operations) fn check(draft: &Draft<'_>, spec: &RestoreApp) -> Result<String, String> {
    let snapshots = offered(draft, spec)?;
    backups::check_set_up(draft, spec.place)?;
    if !spec.snapshots.is_empty() {
        check_managers(draft, Format::Apps)?;
    }
    check_managers(draft, Format::Upkeep)?;
    for snapshot in snapshots
        .iter()
        .filter(|one| draft.volume_named(&one.volume).is_none())
    {
        present(draft, &home(draft, snapshot))?;
    }
    let name = draft.service(&spec.service).map(|service| {
        if spec.snapshots.is_empty() {
            service.spec.name.as_str()
        } else {
            service.app()
        }
    });
    Ok(format!("restore the data of {}", name.unwrap_or_default()))
}

fn offered(draft: &Draft<'_>, spec: &RestoreApp) -> Result<Vec<AppSnapshot>, String> {
    if !spec.snapshots.is_empty() {
        spec.snapshots
            .iter()
            .try_for_each(|one| backups::check_snapshot_id(&one.snapshot))?;
        let named: BTreeSet<&String> = spec.snapshots.iter().map(|one| &one.volume).collect();
        let is_locked = named == spec.volumes.iter().collect::<BTreeSet<_>>();
        return match is_locked && draft.service(&spec.service).is_some() {
            true => Ok(spec.snapshots.clone()),
            false => Err(
                "a restore needs a service of the app, and one snapshot for each of its volumes".to_owned(),
            ),
        };
    }
    let failure = draft
        .service(&spec.service)
        .and_then(|service| record::failure(service));
    let failure =
        failure.filter(|failure| failure.digest == spec.digest && failure.volumes() == spec.volumes);
    let snapshots = failure.map(|failure| failure.snapshots.clone());
    snapshots
        .filter(|snapshots| !snapshots.is_empty())
        .ok_or_else(|| "the service has no such failed update with a backup: see bramble app".to_owned())
}

/// The board that has a local volume's copy now: the volume may have moved since its backup.
fn home(draft: &Draft<'_>, snapshot: &AppSnapshot) -> NodeId {
    let moved = draft.local_volume(&snapshot.volume).and_then(|volume| {
        let stays = volume.copy_on(&snapshot.node).is_some_and(LocalCopy::has_data);
        // With several copies, the primary one is another task's data.
        let is_single = volume.copies.iter().filter(|copy| copy.has_data()).count() == 1;
        volume.primary().filter(|_| !stays && is_single)
    });
    moved.map_or(&snapshot.node, |copy| &copy.node).clone()
}

/// The boards of the local volumes that are still to be restored.
pub(in crate::operations) fn homes(
    draft: &Draft<'_>,
    operation: &Operation,
    spec: &RestoreApp,
) -> Vec<NodeId> {
    let left = match &operation.status.app {
        Some(progress) => progress.snapshots.clone(),
        None => offered(draft, spec).unwrap_or_default(),
    };
    let local = left
        .iter()
        .filter(|one| draft.volume_named(&one.volume).is_none());
    local.map(|snapshot| home(draft, snapshot)).collect()
}

/// All boards that may get one of the remaining steps.
pub(in crate::operations) fn boards(
    draft: &Draft<'_>,
    operation: &Operation,
    spec: &RestoreApp,
) -> Vec<NodeId> {
    let replicated = spec.volumes.iter().filter_map(|name| draft.volume_named(name));
    let copies = replicated
        .flat_map(|volume| &volume.copies)
        .map(|copy| copy.node.clone());
    copies.chain(homes(draft, operation, spec)).collect()
}

pub(in crate::operations) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &RestoreApp,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    if operation.status.step.is_none() {
        // No volume is replaced if another can't be.
        homes(draft, operation, spec)
            .iter()
            .try_for_each(|node| absence::check_not_lost(draft, node))?;
    }
    if operation.status.phase == Phase::Pending {
        operation.status.app.get_or_insert_default().snapshots = offered(draft, spec)?;
        return Ok(Next::Phase(Phase::Stopping, None));
    }
    let progress = operation.status.app.as_ref();
    let Some(snapshot) = progress.and_then(|progress| progress.snapshots.last()).cloned() else {
        return Ok(commit(draft, spec));
    };
    let name = &snapshot.volume;
    match (operation.status.step.is_some(), outcome) {
        _ if restores::has_failed_over(draft, operation) => Ok(Next::Phase(Phase::Restoring, None)),
        (true, None) => Ok(Next::Wait),
        (true, Some(Err(error))) => Err(Failure::new(
            error.kind,
            format!("{name} was not restored: {error}. Remove the cause, and repeat the restore"),
        )),
        (true, Some(Ok(_))) => {
            operation.status.app.get_or_insert_default().snapshots.pop();
            let time = snapshot.time.strftime("%Y-%m-%d %H:%M:%S UTC");
            add_note(&mut operation.status, format!("{name} is as it was at {time}"));
            Ok(Next::Phase(Phase::Restoring, None))
        }
        (false, _) => match board_for(draft, operation, &snapshot) {
            Ok(node) => {
                mark_unfinished(draft, spec);
                Ok(Next::Phase(
                    Phase::Restoring,
                    Some(step(snapshot, &node, spec.place)),
                ))
            }
            Err(reason) => {
                let deadline = draft.deadline(operation.phase_start(), TIMEOUT);
                draft.wake(deadline.ok_or_else(|| Failure::timeout(reason))?);
                Ok(Next::Wait)
            }
        },
    }
}

/// The board that can restore a snapshot now.
///
/// # Errors
/// What the restore waits for.
fn board_for(draft: &Draft<'_>, operation: &Operation, snapshot: &AppSnapshot) -> Result<NodeId, String> {
    stops::check_stopped(draft, operation)?;
    match draft.volume_named(&snapshot.volume) {
        Some(volume) => opening::open_on(draft, volume),
        None => Ok(home(draft, snapshot)),
    }
}

fn step(snapshot: AppSnapshot, node: &NodeId, place: model::BackupPlace) -> Step {
    let restore = Restore {
        snapshot: snapshot.snapshot,
        source: snapshot.volume.clone(),
        volume: snapshot.volume,
        node: node.clone(),
        replace: true,
        place,
        ..Restore::default()
    };
    // A board stages only one volume for an operation. Each volume is still replaced atomically.
    let staged = false;
    Step::on(node, Action::Backup(BackupStep::Restore { restore, staged }))
}

/// Replaces the tasks: on the changed data they may have reached a long backoff, or paused the rollback.
fn commit(draft: &mut Draft<'_>, spec: &RestoreApp) -> Next {
    let has_suffered = |service: &Service| {
        let is_paused = service
            .update_status
            .as_ref()
            .is_some_and(|status| status.state == UpdateState::RollbackPaused);
        is_paused
            || draft
                .tasks_of(&service.id)
                .any(|task| task.is_wanted() && task.origin.failures > 0)
    };
    let others = draft
        .service(&spec.service)
        .map(|service| siblings(draft, service))
        .unwrap_or_default();
    let others = others
        .iter()
        .filter(|other| has_suffered(other))
        .map(|other| &other.id);
    let is_service = |id: &&model::ServiceId| {
        draft
            .service(id)
            .is_some_and(|service| service.standalone.is_none())
    };
    for id in others
        .chain([&spec.service])
        .filter(is_service)
        .collect::<Vec<_>>()
    {
        draft.edit_service(id, |service| {
            let template = &mut service.spec.task_template;
            template.force_update = template.force_update.wrapping_add(1);
            bump_version(service);
        });
    }
    record::edit(draft, &spec.service, |updates| {
        updates.failure.take_if(|failure| failure.digest == spec.digest);
    });
    unfinished_restores::clear(draft, &spec.volumes);
    Next::Finish(Vec::new())
}

/// The app whose volumes would be of two moments if the restore ended halfway.
fn app_at_risk(draft: &Draft<'_>, spec: &RestoreApp) -> Option<String> {
    let service = draft.service(&spec.service).filter(|_| spec.volumes.len() > 1)?;
    Some(service.app().to_owned())
}

fn mark_unfinished(draft: &mut Draft<'_>, spec: &RestoreApp) {
    if let (Some(app), Ok(snapshots)) = (app_at_risk(draft, spec), offered(draft, spec))
        && check_managers(draft, Format::Claims).is_ok()
    {
        unfinished_restores::mark(
            draft,
            &app,
            RestoreApp {
                snapshots,
                ..spec.clone()
            },
        );
    }
}

/// Keeps the app stopped once a step was issued: its programs must not run on volumes of two moments.
pub(in crate::operations) fn undo(draft: &mut Draft<'_>, operation: &mut Operation, spec: &RestoreApp) {
    let Some(name) = app_at_risk(draft, spec).filter(|_| operation.status.phase == Phase::Restoring) else {
        return;
    };
    // A leader of 04db3721 may have issued the steps.
    mark_unfinished(draft, spec);
    let mut app = draft.app(&name);
    let mut note =
        format!("{name} is stopped, as only some of its volumes may have been restored. Repeat the restore");
    if app.unfinished_restore.is_none() {
        if check_managers(draft, Format::Apps).is_err() {
            return;
        }
        app.spec.is_stopped = true;
        draft.set_app(app);
        note = format!("{note}, and then run bramble app start {name}");
    }
    add_note(&mut operation.status, note);
}
