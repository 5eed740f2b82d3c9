//! Conversion of a local volume into a replicated volume.
//!
//! ```text
//!  measuring → creating → opening → copying → stopping → syncing → closing → commit → settle
//! ```
//! The new volume has the operation's ID and a temporary name, and is opened on the local volume's board. The commit gives it the local
//! volume's name, and the containers continue on the same board. As a part of an app's protection, the operation is queued after copying.

use super::apps::switch;
use super::{Failure, Next, Outcome, absence, followers, present};
use crate::draft::Draft;
use crate::volumes;
use jiff::SignedDuration;
use management::{Action, Operation, OperationSpec, Phase, Replicate, Step, Transfer};
use model::{
    CopyState, Labels, NodeId, Notice, ReplicatedVolume, ReplicatedVolumeSpec, VolumeCopy, VolumeId, notice,
    replicating_name,
};
use std::sync::Arc;

const GIB: u64 = 1 << 30;
/// The timeout for the board to open or close the new volume.
const DEVICE_TIMEOUT: SignedDuration = SignedDuration::from_mins(5);

pub(super) fn volume_id(operation: &Operation) -> VolumeId {
    operation.id.as_str().into()
}

fn temporary_name(operation: &Operation, spec: &Replicate) -> String {
    replicating_name(&spec.node, operation.id.as_str())
}

/// The spec of the new volume. Its default size is 1.5 times the size of the files.
fn volume_spec(
    name: &str,
    spec: &Replicate,
    bytes: u64,
    labels: Labels,
) -> Result<ReplicatedVolumeSpec, String> {
    let usual = || format!("{}g", bytes.saturating_add(bytes / 2).div_ceil(GIB).max(1));
    let options = [("size".to_owned(), spec.size.clone().unwrap_or_else(usual))];
    spec::replicated_volume(name, labels, options.into())
}

pub(super) fn check(draft: &Draft<'_>, spec: &Replicate) -> Result<Notice, String> {
    let (node, name) = (present(draft, &spec.node)?, &spec.volume);
    let board = &node.description.hostname;
    volume_spec(name, spec, 0, Labels::new())?;
    if draft.volume_named(name).is_some() {
        return Err(format!("{name} is already a replicated volume"));
    }
    let mut copies = draft
        .local_volume(name)
        .into_iter()
        .flat_map(|volume| &volume.copies);
    if let Some(other) = copies.find(|copy| copy.node != spec.node && draft.node(&copy.node).is_some()) {
        let is_unconfirmed = other.is_superseded && other.arrived_at.is_some();
        let other = &other.board;
        if is_unconfirmed {
            return Err(format!(
                "{other} may still have a copy of {name} from a move that was undone: try again in a minute"
            ));
        }
        return Err(format!(
            "{other} has a volume {name} too, but a replicated volume's name must be unique in the cluster: remove that volume \
             (docker volume rm {other}/{name})"
        ));
    }
    if !node.description.replicates_volumes() {
        return Err(format!(
            "{name} is on {board}, which can't hold replicated volumes: they require the kernel module drbd and the package \
             drbd-utils, both included in Bramble's image. Move the volume to a board that has them: bramble volume move {name} \
             BOARD"
        ));
    }
    let users = followers::users(draft, std::slice::from_ref(name));
    let is_elsewhere = |task: &&model::Task| {
        task.slot.is_none() || task.node_id.as_ref().is_some_and(|node| *node != spec.node)
    };
    if let Some(task) = users.iter().find(is_elsewhere) {
        return Err(format!(
            "{} has tasks on several boards, each with its own volume: restrict it to one board first",
            followers::title(task)
        ));
    }
    Ok(notice![
        "replicate ",
        Notice::volume(name),
        format!(" on {board}")
    ])
}

/// The board that is to have the volume open, if it is the operation's new one.
pub(super) fn opens(operation: &Operation, volume: &ReplicatedVolume) -> Option<NodeId> {
    let (OperationSpec::Replicate(Replicate { node, .. })
    | OperationSpec::RestoreLost(management::RestoreLost { node, .. })) = &operation.spec
    else {
        return None;
    };
    let is_filled = match operation.status.phase {
        Phase::Opening | Phase::Copying | Phase::Stopping | Phase::Syncing | Phase::Restoring => true,
        // A restored volume is closed before it waits for the other volumes.
        Phase::Queued => matches!(operation.spec, OperationSpec::Replicate(_)),
        _ => false,
    };
    (is_filled && volume.id == volume_id(operation) && volume.is_in_step_on(node)).then(|| node.clone())
}

pub(super) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &Replicate,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    absence::check_not_lost(draft, &spec.node)?;
    let name = temporary_name(operation, spec);
    let transfer = Transfer {
        volumes: vec![spec.volume.clone()],
        from: spec.node.clone(),
        bytes: operation.status.bytes,
        into: Some(name.clone()),
        disk: None,
    };
    let here = |action| Some(Step::on(&spec.node, action));
    Ok(match (operation.status.phase, outcome.transpose()?) {
        (Phase::Pending, _) => Next::Phase(Phase::Measuring, here(Action::Measure(transfer.volumes))),
        (Phase::Opening, _) => match open(draft, operation, &spec.node)? {
            true => Next::Phase(Phase::Copying, here(Action::Copy(transfer))),
            false => Next::Wait,
        },
        (Phase::Closing, _) => commit(draft, operation, spec)?,
        (Phase::Copying, Some(_)) if operation.parent.is_some() => Next::Phase(Phase::Queued, None),
        (Phase::Queued, _) if !switch::may_continue(draft, operation) => Next::Wait,
        (Phase::Copying, Some(_)) | (Phase::Queued, _) => {
            check(draft, spec)?;
            Next::Phase(Phase::Stopping, here(Action::Stop(transfer)))
        }
        (_, None) => Next::Wait,
        (Phase::Measuring, Some(output)) => {
            operation.status.bytes = output.bytes;
            // Compose knows its volumes by their labels.
            let volume = volume_spec(&name, spec, output.bytes, output.labels)?;
            let create = Action::CreateReplicated(volume_id(operation), volume);
            Next::Phase(Phase::Creating, Some(Step::on_leader(create)))
        }
        (Phase::Creating, Some(_)) => Next::Phase(Phase::Opening, None),
        (Phase::Stopping, Some(_)) => Next::Phase(Phase::Syncing, here(Action::Sync(transfer))),
        (_, Some(_)) => Next::Phase(Phase::Closing, None),
    })
}

pub(super) fn new_volume(draft: &Draft<'_>, operation: &Operation) -> Result<Arc<ReplicatedVolume>, String> {
    let found = draft.volumes().find(|volume| volume.id == volume_id(operation));
    found
        .cloned()
        .ok_or_else(|| "the new volume was removed".to_owned())
}

/// Waits for the board's device, and fails with the board's reason if that takes too long.
pub(super) fn wait_for_device(
    draft: &mut Draft<'_>,
    operation: &Operation,
    node: &NodeId,
    verb: &str,
) -> Result<(), Failure> {
    if let Some(deadline) = draft.deadline(operation.phase_start(), DEVICE_TIMEOUT) {
        draft.wake(deadline);
        return Ok(());
    }
    let volume = new_volume(draft, operation)?;
    let error = volumes::report(draft, &volume, node).and_then(|report| report.error.as_deref());
    let board = draft.node_name(node);
    Err(Failure::timeout(format!(
        "{board} failed to {verb} the new volume: {}",
        error.unwrap_or("see that board's log")
    )))
}

/// Gives the board a copy of the new volume; true once it has opened that.
pub(super) fn open(draft: &mut Draft<'_>, operation: &Operation, node: &NodeId) -> Result<bool, Failure> {
    let old = new_volume(draft, operation)?;
    if old.epoch == 0 && old.copy_on(node).is_none() {
        let room = draft.reports.volumes.get(node).map(|volumes| volumes.room);
        if draft.is_drained(node) || room.is_some_and(|room| room < old.spec.size) {
            let (board, size) = (draft.node_name(node), old.spec.size / 1_000_000);
            return Err(
                format!("{board} is drained, or has no room for a replicated volume of {size} MB").into(),
            );
        }
        let mut volume = (*old).clone();
        volume.copies = vec![VolumeCopy {
            node: node.clone(),
            state: CopyState::InStep,
            ..VolumeCopy::default()
        }];
        volumes::put(draft, &old, volume);
    }
    let is_open = old.writer.as_ref() == Some(node) && !old.is_new;
    if !is_open {
        wait_for_device(draft, operation, node, "open")?;
    }
    Ok(is_open)
}

/// Renames the new volume once it is closed: its file system is mounted by its name.
fn commit(draft: &mut Draft<'_>, operation: &Operation, spec: &Replicate) -> Result<Next, Failure> {
    let old = new_volume(draft, operation)?;
    if old.writer.is_some() || old.closing.is_some() {
        return wait_for_device(draft, operation, &spec.node, "close").map(|()| Next::Wait);
    }
    if draft.volume_named(&spec.volume).is_some() {
        return Err(format!(
            "another replicated volume has taken the name {} in the meantime",
            spec.volume
        )
        .into());
    }
    let mut volume = (*old).clone();
    volume.spec.name.clone_from(&spec.volume);
    volumes::put(draft, &old, volume);
    draft.edit_local_volume(&spec.volume, |_, local| local.copies.clear());
    Ok(Next::Finish(vec![Step::on(
        &spec.node,
        Action::Settle { committed: true },
    )]))
}

pub(super) fn undo(operation: &Operation, spec: &Replicate) -> Vec<Step> {
    if matches!(operation.status.phase, Phase::Pending | Phase::Measuring) {
        return Vec::new();
    }
    let settle = Step::on(&spec.node, Action::Settle { committed: false });
    vec![
        settle,
        Step::on_leader(Action::RemoveReplicated(volume_id(operation))),
    ]
}
