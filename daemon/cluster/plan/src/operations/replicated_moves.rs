//! Moves of replicated volumes. The operation pulls the images and names the board in [`ReplicatedVolume::move_to`]; `volumes::moves` does the rest.
//!
//! ```text
//!  pulling → copying (until the board's copies are in step) → switching (until the tasks are there)
//! ```
//! A copy that the board has on another disk than the named one is recreated, as on a board without a copy.

use super::{Failure, Next, Outcome, absence, followers, moves, present};
use crate::draft::Draft;
use crate::local_volumes::Binding;
use crate::volumes;
use management::{Action, MoveReplicated, Operation, OperationSpec, Phase, Step};
use model::{CARD, Notice, ReplicatedVolume, notice};
use std::sync::Arc;

pub(super) fn check(draft: &Draft<'_>, spec: &MoveReplicated) -> Result<Notice, String> {
    let board = &present(draft, &spec.to)?.description.hostname;
    let all = spec.volumes.join(" ");
    for task in followers::users(draft, &spec.volumes) {
        let title = followers::title(&task);
        if crate::shared_networks::is_guest(draft, &task) {
            return Err(format!(
                "{title} runs on the board of the service whose network it shares: drain that board instead"
            ));
        }
        let mut replicated = task
            .spec
            .volumes()
            .filter(|name| draft.volume_named(name).is_some());
        if let Some(other) = replicated.find(|name| !spec.volumes.iter().any(|moved| moved == name)) {
            return Err(format!(
                "{title} uses volume {other} too, and needs both on one board: move them together (bramble volume move {all} {other} {board})"
            ));
        }
        let mut required = Binding::of(draft, &task).required.into_iter();
        if let Some(local) = required.find(|anchor| anchor.node != spec.to && !anchor.volume.is_folder()) {
            let other = &local.volume.name;
            return Err(format!(
                "{title} uses volume {other} too, which is not replicated, and would be empty on {board}: bramble volume replicate {other}"
            ));
        }
        followers::check_folders(&task, board, spec.same_folders)?;
    }
    let place = match &spec.disk {
        Some(disk) => {
            moves::check_disk(draft, &spec.to, Some(disk))?;
            for volume in all_volumes(draft, spec)? {
                aimed(draft, &volume, spec)?;
            }
            format!("{disk} of {board}")
        }
        None => board.clone(),
    };
    let volumes = spec.volumes.iter().map(|name| Notice::volume(name));
    Ok(notice!["move ", Notice::join(volumes, ", "), " to ", place])
}

fn all_volumes(draft: &Draft<'_>, spec: &MoveReplicated) -> Result<Vec<Arc<ReplicatedVolume>>, String> {
    let find = |name: &String| {
        draft
            .volume_named(name)
            .cloned()
            .ok_or_else(|| format!("volume {name} was removed"))
    };
    spec.volumes.iter().map(find).collect()
}

/// True if the board has a copy, and has not reported it on the disk that the move names.
fn is_misplaced(draft: &Draft<'_>, volume: &ReplicatedVolume, spec: &MoveReplicated) -> bool {
    let disk = volumes::report(draft, volume, &spec.to).map(|report| report.disk.as_deref().unwrap_or(CARD));
    spec.disk.is_some() && volume.copy_on(&spec.to).is_some() && disk != spec.disk.as_deref()
}

/// The volume as it begins to move.
fn aimed(
    draft: &Draft<'_>,
    old: &ReplicatedVolume,
    spec: &MoveReplicated,
) -> Result<ReplicatedVolume, String> {
    let mut volume = old.clone();
    (volume.move_to, volume.move_disk) = (Some(spec.to.clone()), spec.disk.clone());
    if is_misplaced(draft, old, spec) {
        volumes::moves::renew(draft, &mut volume, &spec.to)?;
    }
    Ok(volume)
}

pub(super) fn next(
    draft: &mut Draft<'_>,
    operation: &Operation,
    spec: &MoveReplicated,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    let (volumes, phase) = (all_volumes(draft, spec)?, operation.status.phase);
    match (phase, outcome.transpose()?) {
        (Phase::Pending, _) => {
            absence::check_not_lost(draft, &spec.to)?;
            let images = followers::images(&followers::users(draft, &spec.volumes));
            return Ok(Next::Phase(
                Phase::Pulling,
                Some(Step::on(&spec.to, Action::Pull(images))),
            ));
        }
        (Phase::Pulling, None) => return Ok(Next::Wait),
        (Phase::Pulling, _) => {
            let new = volumes.iter().map(|old| aimed(draft, old, spec));
            for (old, new) in volumes.iter().zip(new.collect::<Result<Vec<_>, _>>()?) {
                volumes::put(draft, old, new);
            }
            return Ok(Next::Phase(Phase::Copying, None));
        }
        _ => {}
    }
    let is_moving = |volume: &Arc<ReplicatedVolume>| volume.move_to.as_ref() == Some(&spec.to);
    let has_arrived = |volume: &Arc<ReplicatedVolume>| {
        volume.is_in_step_on(&spec.to) && volume.writer.as_ref().is_none_or(|writer| *writer == spec.to)
    };
    if let Some(volume) = volumes
        .iter()
        .find(|volume| !is_moving(volume) && !has_arrived(volume))
    {
        let (name, board) = (&volume.spec.name, draft.node_name(&spec.to));
        return Err(format!(
            "{board} was lost or drained, or can't hold volume {name}: see docker volume inspect {name}"
        )
        .into());
    }
    if phase == Phase::Copying && volumes.iter().all(|volume| volume.is_in_step_on(&spec.to)) {
        followers::assign_folders(draft, &followers::users(draft, &spec.volumes), &spec.to);
        return Ok(Next::Phase(Phase::Switching, None));
    }
    let is_reported = |volume: &Arc<ReplicatedVolume>| {
        volumes::report(draft, volume, &spec.to).is_some_and(|report| report.generation == volume.generation)
    };
    if volumes.iter().any(is_moving) || spec.disk.is_some() && !volumes.iter().all(is_reported) {
        return Ok(Next::Wait);
    }
    match volumes.iter().find(|volume| is_misplaced(draft, volume, spec)) {
        Some(volume) => Err(format!(
            "{} has {} now, but not on {}, which lacks room or was unplugged: see bramble disk ls",
            draft.node_name(&spec.to),
            volume.spec.name,
            spec.disk.as_deref().unwrap_or_default()
        )
        .into()),
        None => Ok(Next::Finish(Vec::new())),
    }
}

/// Begins a move again after its board was away: the volumes have given that board up meanwhile, so that their programs could run.
pub(super) fn resume(draft: &Draft<'_>, operation: &mut Operation) {
    if let (OperationSpec::MoveReplicated(spec), None) = (&operation.spec, &operation.status.step)
        && all_volumes(draft, spec).is_ok_and(|all| all.iter().any(|volume| volume.move_to.is_none()))
    {
        operation.status.phase = Phase::Pending;
    }
}

/// The volumes stay where they are by now.
pub(super) fn undo(draft: &mut Draft<'_>, spec: &MoveReplicated) -> Vec<Step> {
    for name in &spec.volumes {
        if let Some(volume) = draft
            .volume_named(name)
            .filter(|volume| volume.move_to.as_ref() == Some(&spec.to))
        {
            let (old, mut new) = (volume.clone(), (**volume).clone());
            (new.move_to, new.move_disk) = (None, None);
            volumes::put(draft, &old, new);
        }
    }
    Vec::new()
}
