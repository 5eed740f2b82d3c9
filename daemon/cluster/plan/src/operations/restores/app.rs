//! The return of an app to the data of a chosen backup, or from before a failed update. Only a user starts it, as it discards newer writes.
//!
//! ```text
//!  pending, until it has all its boards' turns → measuring → copying, while the app runs → stopping → syncing: the boards seal the files
//!    → restoring: each replicated volume is swapped → commit → the boards swap the local volumes (`swap`)
//! ```
//! Nothing is changed before the phase `restoring`. From `stopping` on, the orchestrator holds the tasks that mount the volumes ([`stops`]).
//!
//! Staging needs store format 11. Without that format the app stops first, and all its volumes are replaced
//! in the phase `restoring`.

use super::snapshots::{self, homes, is_replicated, offered, remaining, restore_of};
use super::{damage, has_failed_over, restored_by, swap};
use crate::draft::Draft;
use crate::operations::{
    Failure, Next, Outcome, absence, add_note, backups, check_managers, check_release, present, stops,
};
use jiff::SignedDuration;
use management::{
    Action, AppProgress, BackupOutput, BackupStep, Operation, Phase, Restore, RestoreApp, Staging,
    StagingPass, Step,
};
use model::{Notice, first_names, notice};
use state::Format;

/// For the tasks to stop, and for a replicated volume to open.
const TIMEOUT: SignedDuration = SignedDuration::from_mins(10);

/// Returns the title.
pub(in crate::operations) fn check(draft: &Draft<'_>, spec: &RestoreApp) -> Result<Notice, String> {
    let snapshots = offered(draft, spec)?;
    backups::check_set_up(draft, spec.place)?;
    if !spec.snapshots.is_empty() {
        check_managers(draft, Format::Apps)?;
    }
    check_managers(draft, Format::Upkeep)?;
    for snapshot in &snapshots {
        snapshots::check_name_is_free(draft, snapshot)?;
    }
    for snapshot in snapshots.iter().filter(|one| !is_replicated(draft, one)) {
        present(draft, &snapshots::home(draft, snapshot))?;
    }
    let name = draft.service(&spec.service).map(|service| {
        if spec.snapshots.is_empty() {
            Notice::member(&service.spec.name)
        } else {
            Notice::app(service.app())
        }
    });
    let Some(undone) = &spec.undoes else {
        return Ok(notice!["restore the data of ", name.unwrap_or_default()]);
    };

    for snapshot in &snapshots {
        super::undo::check(draft, undone, &snapshot.volume, &snapshots::home(draft, snapshot))?;
    }
    Ok(notice!["undo the restore of ", name.unwrap_or_default()])
}

fn progress(operation: &mut Operation) -> &mut AppProgress {
    operation.status.app.get_or_insert_default()
}

pub(in crate::operations) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &RestoreApp,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    let phase = operation.status.phase;
    if let Some(step) = operation.status.step.clone() {
        match outcome {
            _ if has_failed_over(draft, operation) => {}
            None => return Ok(Next::Wait),
            Some(Ok(output)) if !output.backup.failures.is_empty() => {
                return Err(refuse_damage(draft, operation, spec, &step, output.backup));
            }
            Some(Ok(_)) => note_success(draft, operation, &step),
            Some(Err(failure)) => return Err(explain(failure, &step, phase)),
        }
        return Ok(Next::Phase(phase, None));
    }
    // No volume is replaced if another can't be.
    homes(draft, operation, spec)
        .iter()
        .try_for_each(|node| absence::check_not_lost(draft, node))?;
    if phase == Phase::Pending {
        progress(operation).snapshots = offered(draft, spec)?;
        progress(operation).name = swap::app_of(draft, operation, spec);
        let first = check_release(draft).map_or(Phase::Stopping, |()| Phase::Measuring);
        return Ok(Next::Phase(first, None));
    }
    choose(draft, operation, spec).or_else(|awaited| {
        let deadline = draft.deadline(operation.phase_start(), TIMEOUT);
        draft.wake(deadline.ok_or_else(|| Failure::timeout(awaited))?);
        Ok(Next::Wait)
    })
}

fn explain(failure: Failure, step: &Step, phase: Phase) -> Failure {
    let message = match (restored_by(step), phase) {
        ([restore], Phase::Restoring) => Notice::volume(&restore.volume).and(format!(
            " was not restored: {failure}. Remove the cause, and repeat the restore"
        )),
        _ => return failure,
    };
    Failure::new(failure.kind, message)
}

fn refuse_damage(
    draft: &mut Draft<'_>,
    operation: &Operation,
    spec: &RestoreApp,
    step: &Step,
    output: BackupOutput,
) -> Failure {
    // A board of the previous release does not say which of its volumes is affected.
    let mut volumes = output.damaged;
    if volumes.is_empty() {
        volumes.extend(restored_by(step).iter().map(|one| one.volume.clone()));
    }

    let app = swap::app_of(draft, operation, spec).unwrap_or_default();
    let command = format!("bramble restore --app {app}");
    damage::refuse(draft, spec.place, (&volumes, &output.failures), &command)
}

fn note_success(draft: &Draft<'_>, operation: &mut Operation, step: &Step) {
    let restores = restored_by(step);
    let copies = restores.iter().map(|one| (one.volume.clone(), one.node.clone()));
    match (operation.status.phase, &step.node) {
        (Phase::Restoring, _) => {
            restores.iter().for_each(|restore| {
                swap::note_replaced(operation, |snapshot| {
                    (&snapshot.volume, &snapshot.snapshot) == (&restore.volume, &restore.snapshot)
                });
            });
            return;
        }
        (Phase::Measuring, Some(node)) => {
            let names: Vec<String> = restores.iter().map(|one| one.volume.clone()).collect();
            let note = format!("{} has room for {}", draft.node_name(node), first_names(&names));
            add_note(&mut operation.status, note);
        }
        _ => {}
    }
    progress(operation).passed.extend(copies);
}

/// The next step or phase.
///
/// # Errors
/// What the restore waits for.
fn choose(draft: &mut Draft<'_>, operation: &mut Operation, spec: &RestoreApp) -> Result<Next, String> {
    let phase = operation.status.phase;
    if !matches!(phase, Phase::Measuring | Phase::Copying) {
        stops::check_stopped(draft, operation)?;
    }
    let (pass, following) = match phase {
        Phase::Measuring => (StagingPass::Measure, Some(Phase::Copying)),
        Phase::Copying => (StagingPass::Fetch, Some(Phase::Stopping)),
        Phase::Stopping | Phase::Syncing if operation.status.has_staged() => (StagingPass::Seal, None),
        _ => return replace_next(draft, operation, spec),
    };
    if let Some(step) = stage_next(draft, operation, spec, pass)? {
        let phase = if pass == StagingPass::Seal {
            Phase::Syncing
        } else {
            phase
        };
        return Ok(Next::Phase(phase, Some(step)));
    }
    let Some(following) = following else {
        return replace_next(draft, operation, spec);
    };
    progress(operation).passed.clear();
    Ok(Next::Phase(following, None))
}

/// The step for the next board that has a volume to take through the pass.
fn stage_next(
    draft: &Draft<'_>,
    operation: &mut Operation,
    spec: &RestoreApp,
    pass: StagingPass,
) -> Result<Option<Step>, String> {
    let all = remaining(operation)
        .iter()
        .map(|one| restore_of(draft, spec, one));
    let mut volumes = all.collect::<Result<Vec<Restore>, String>>()?;
    let progress = progress(operation);
    let is_due = |one: &&Restore| !progress.passed.contains(&(one.volume.clone(), one.node.clone()));
    let Some(node) = volumes.iter().find(is_due).map(|one| one.node.clone()) else {
        return Ok(None);
    };
    volumes.retain(|one| one.node == node);
    // These passes replace nothing, so the board reports lost files, and the leader refuses.
    for restore in &mut volumes {
        restore.partial = true;
    }
    progress.staged_on.insert(node.clone());
    let step = BackupStep::Stage(Staging { volumes, pass });
    Ok(Some(Step::on(&node, Action::Backup(step))))
}

/// Replaces the next volume that can't wait for the commit, or else commits.
fn replace_next(draft: &mut Draft<'_>, operation: &mut Operation, spec: &RestoreApp) -> Result<Next, String> {
    let has_staged = operation.status.has_staged();
    let mut left = remaining(operation).iter();
    let Some(snapshot) = left.rfind(|one| !has_staged || is_replicated(draft, one)) else {
        return Ok(swap::commit(draft, operation, spec));
    };
    let restore = restore_of(draft, spec, snapshot)?;
    let node = restore.node.clone();
    let step = match has_staged {
        true => {
            progress(operation).staged_on.insert(node.clone());
            BackupStep::Stage(Staging {
                volumes: vec![restore],
                pass: StagingPass::Swap,
            })
        }
        false => BackupStep::Restore {
            restore,
            staged: false,
        },
    };
    swap::mark_if_at_risk(draft, operation, spec);
    Ok(Next::Phase(
        Phase::Restoring,
        Some(Step::on(&node, Action::Backup(step))),
    ))
}

/// Discards the staged files. Once a volume may have been replaced, the app stays stopped: its programs must not run on volumes of two moments.
pub(in crate::operations) fn undo(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &RestoreApp,
) -> Vec<Step> {
    let note = match operation.status.phase {
        Phase::Restoring => keep_stopped(draft, operation, spec),
        _ => Some("no volume was changed".to_owned()),
    };
    note.into_iter()
        .for_each(|note| add_note(&mut operation.status, note));
    let boards = operation
        .status
        .app
        .iter()
        .flat_map(|progress| &progress.staged_on);
    boards
        .map(|node| Step::on(node, Action::Settle { committed: false }))
        .collect()
}

/// Returns the advice.
fn keep_stopped(draft: &mut Draft<'_>, operation: &Operation, spec: &RestoreApp) -> Option<String> {
    let name = swap::app_of(draft, operation, spec).filter(|_| spec.volumes.len() > 1)?;
    // A restore that 04db3721 has stored lacks the mark.
    swap::mark_if_at_risk(draft, operation, spec);
    let mut app = draft.app(&name);
    let advice =
        format!("{name} is stopped, as only some of its volumes may have been restored. Repeat the restore");
    if app.unfinished_restore.is_some() {
        return Some(advice);
    }
    check_managers(draft, Format::Apps).ok()?;
    app.spec.is_stopped = true;
    draft.set_app(app);
    Some(format!("{advice}, and then run bramble app start {name}"))
}
