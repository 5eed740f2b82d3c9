//! Moves of replicated volumes. The operation pulls the images and names the board in [`ReplicatedVolume::move_to`]; `volumes::moves` does the rest.
//!
//! ```text
//!  pulling → copying (until the board's copies are in step) → switching (until the tasks are there)
//! ```

use super::{Next, Outcome, followers, present};
use crate::draft::Draft;
use crate::local_volumes::Binding;
use crate::volumes;
use model::{Action, MoveReplicated, NodeId, Operation, Phase, Protocol, ReplicatedVolume, Step};
use std::sync::Arc;

pub(super) fn check(draft: &Draft<'_>, spec: &MoveReplicated) -> Result<String, String> {
    let board = &present(draft, &spec.to)?.description.hostname;
    let all = spec.volumes.join(" ");
    for task in followers::users(draft, &spec.volumes) {
        let title = followers::title(&task);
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
    Ok(format!("move {} to {board}", spec.volumes.join(", ")))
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

fn aim(draft: &mut Draft<'_>, old: &ReplicatedVolume, target: Option<&NodeId>) {
    let mut volume = old.clone();
    volume.move_to = target.cloned();
    volumes::put(draft, old, volume);
}

pub(super) fn next(
    draft: &mut Draft<'_>,
    operation: &Operation,
    spec: &MoveReplicated,
    outcome: Option<Outcome>,
) -> Result<Next, String> {
    let (volumes, phase) = (all_volumes(draft, spec)?, operation.status.phase);
    match (phase, outcome.transpose()?) {
        // A board of an earlier release pulls the images by itself once it has a copy.
        (Phase::Pending, _) if present(draft, &spec.to)?.protocol() >= Protocol::V2 => {
            let images = followers::images(&followers::users(draft, &spec.volumes));
            return Ok(Next::Phase(
                Phase::Pulling,
                Some(Step::on(&spec.to, Action::Pull(images))),
            ));
        }
        (Phase::Pulling, None) => return Ok(Next::Wait),
        (Phase::Pending | Phase::Pulling, _) => {
            volumes
                .iter()
                .for_each(|volume| aim(draft, volume, Some(&spec.to)));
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
        ));
    }
    if phase == Phase::Copying && volumes.iter().all(|volume| volume.is_in_step_on(&spec.to)) {
        followers::assign_folders(draft, &followers::users(draft, &spec.volumes), &spec.to);
        return Ok(Next::Phase(Phase::Switching, None));
    }
    Ok(match volumes.iter().any(is_moving) {
        true => Next::Wait,
        false => Next::Finish(Vec::new()),
    })
}

/// The volumes stay where they are by now.
pub(super) fn undo(draft: &mut Draft<'_>, spec: &MoveReplicated) -> Vec<Step> {
    for name in &spec.volumes {
        if let Some(volume) = draft
            .volume_named(name)
            .filter(|volume| volume.move_to.as_ref() == Some(&spec.to))
        {
            aim(draft, &volume.clone(), None);
        }
    }
    Vec::new()
}
