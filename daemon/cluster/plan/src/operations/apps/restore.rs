//! The return to the data from before a failed update. Only a user starts it, as it discards newer writes.
//!
//! ```text
//!  stopping → restoring, volume by volume → commit: the service gets new tasks
//! ```
//! Meanwhile the orchestrator stops the tasks that mount the volumes, and does not start their successors ([`holds`]).

use super::{bump_version, readiness, record};
use crate::draft::Draft;
use crate::operations::{Next, Outcome, add_note, backups, followers, present};
use crate::volumes;
use jiff::SignedDuration;
use model::{
    Action, AppSnapshot, BackupStep, LocalCopy, NodeId, Operation, OperationSpec, OperationState, Phase,
    ReplicatedVolume, Restore, RestoreApp, Step, Task, TaskState,
};

/// For the tasks to stop, and for a replicated volume to open.
const TIMEOUT: SignedDuration = SignedDuration::from_mins(10);

/// Returns the title.
pub(in crate::operations) fn check(draft: &Draft<'_>, spec: &RestoreApp) -> Result<String, String> {
    let snapshots = offered(draft, spec)?;
    backups::check_set_up(draft)?;
    readiness::check_idle(draft, &spec.service)?;
    readiness::check_managers(draft)?;
    for snapshot in snapshots
        .iter()
        .filter(|one| draft.volume_named(&one.volume).is_none())
    {
        present(draft, &home(draft, snapshot))?;
    }
    let name = draft
        .service(&spec.service)
        .map(|service| service.spec.name.as_str());
    Ok(format!("restore the data of {}", name.unwrap_or_default()))
}

fn offered(draft: &Draft<'_>, spec: &RestoreApp) -> Result<Vec<AppSnapshot>, String> {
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

/// True if a restore keeps a service's task from running.
pub(crate) fn holds(draft: &Draft<'_>, task: &Task) -> bool {
    draft.operations().any(|operation| match &operation.spec {
        OperationSpec::RestoreApp(spec) if operation.status.state == OperationState::Running => {
            !task.is_standalone() && followers::mounts_any(task, &spec.volumes)
        }
        _ => false,
    })
}

/// The board that opens a replicated volume for the restore: a service in a crash loop may have no task that keeps the volume open.
pub(in crate::operations) fn opens(
    draft: &Draft<'_>,
    operation: &Operation,
    volume: &ReplicatedVolume,
) -> Option<NodeId> {
    if !matches!(operation.spec, OperationSpec::RestoreApp(_)) || !operation.locks(&volume.spec.name) {
        return None;
    }
    let is_usable = |node: &&NodeId| volume.is_in_step_on(node) && present(draft, node).is_ok();
    match volume.writer.as_ref().or(volume.closing.as_ref()) {
        Some(last) => Some(last).filter(is_usable).cloned(),
        None => volume
            .copies
            .iter()
            .map(|copy| &copy.node)
            .find(is_usable)
            .cloned(),
    }
}

pub(in crate::operations) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &RestoreApp,
    outcome: Option<Outcome>,
) -> Result<Next, String> {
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
        (true, None) => Ok(Next::Wait),
        (true, Some(Err(error))) => Err(format!(
            "{name} was not restored: {error}. Remove the cause, and repeat the restore"
        )),
        (true, Some(Ok(_))) => {
            operation.status.app.get_or_insert_default().snapshots.pop();
            let time = snapshot.time.strftime("%Y-%m-%d %H:%M:%S UTC");
            add_note(&mut operation.status, format!("{name} is as it was at {time}"));
            Ok(Next::Phase(Phase::Restoring, None))
        }
        (false, _) => match board_for(draft, spec, &snapshot) {
            Ok(node) => Ok(Next::Phase(Phase::Restoring, Some(step(snapshot, &node)))),
            Err(reason) => {
                let deadline = draft.deadline(operation.meta.updated_at, TIMEOUT);
                draft.wake(deadline.ok_or(reason)?);
                Ok(Next::Wait)
            }
        },
    }
}

/// The board that can restore a snapshot now.
///
/// # Errors
/// What the restore waits for.
fn board_for(draft: &Draft<'_>, spec: &RestoreApp, snapshot: &AppSnapshot) -> Result<NodeId, String> {
    let may_run = |task: &Task| task.desired_state != TaskState::Ready && !draft.is_stopped(task);
    let mut tasks = draft.mounting_tasks().filter(|task| !task.is_standalone());
    if let Some(task) = tasks.find(|task| may_run(task) && followers::mounts_any(task, &spec.volumes)) {
        return Err(format!("{} did not stop", followers::title(task)));
    }
    let Some(volume) = draft.volume_named(&snapshot.volume) else {
        return Ok(home(draft, snapshot));
    };
    let is_open = |node: &NodeId| {
        volumes::report(draft, volume, node).is_some_and(|report| report.open && report.epoch == volume.epoch)
    };
    let writer = volume.writer.clone().filter(is_open);
    writer.ok_or_else(|| {
        format!(
            "no board has opened {0}: see docker volume inspect {0}",
            snapshot.volume
        )
    })
}

fn step(snapshot: AppSnapshot, node: &NodeId) -> Step {
    let restore = Restore {
        snapshot: snapshot.snapshot,
        source: snapshot.volume.clone(),
        volume: snapshot.volume,
        node: node.clone(),
        replace: true,
        ..Restore::default()
    };
    // A board stages only one volume for an operation. Each volume is still replaced atomically.
    let staged = false;
    Step::on(node, Action::Backup(BackupStep::Restore { restore, staged }))
}

/// Replaces the tasks: on the changed data they may have reached a long backoff, or paused the rollback.
fn commit(draft: &mut Draft<'_>, spec: &RestoreApp) -> Next {
    draft.edit_service(&spec.service, |service| {
        let template = &mut service.spec.task_template;
        template.force_update = template.force_update.wrapping_add(1);
        bump_version(service);
    });
    record::edit(draft, &spec.service, |updates| updates.failure = None);
    Next::Finish(Vec::new())
}
