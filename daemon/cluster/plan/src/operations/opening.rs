//! Replicated volumes that an operation needs open, though no task uses them.

use super::{backups, present, replicate, updates};
use crate::draft::Draft;
use crate::volumes;
use management::OperationState;
use model::{NodeId, ReplicatedVolume};

/// The board that is to open the volume for an operation.
pub(crate) fn opens(draft: &Draft<'_>, volume: &ReplicatedVolume) -> Option<NodeId> {
    let mut running = draft
        .operations()
        .filter(|one| one.status.state == OperationState::Running);
    running.find_map(|operation| {
        let is_needed =
            updates::needs_open(draft, operation, volume) || backups::needs_open(operation, volume);
        replicate::opens(operation, volume).or_else(|| is_needed.then(|| able_board(draft, volume))?)
    })
}

/// A board that could open the volume now. While its last writer has not closed it, only that board can.
pub(super) fn able_board(draft: &Draft<'_>, volume: &ReplicatedVolume) -> Option<NodeId> {
    let is_usable = |node: &&NodeId| volume.is_in_step_on(node) && present(draft, node).is_ok();
    let is_trusted = |node: &NodeId| {
        draft
            .node(node)
            .is_some_and(|node| backups::is_trusted(draft, node))
    };
    let usable = match volume.writer.as_ref().or(volume.closing.as_ref()) {
        Some(last) => Some(last).filter(is_usable),
        None => {
            let copies = volume.copies.iter().map(|copy| &copy.node).filter(is_usable);
            copies.min_by_key(|node| !is_trusted(node))
        }
    };
    usable.cloned()
}

/// The board that has reported the volume as open.
pub(super) fn open_on(draft: &Draft<'_>, volume: &ReplicatedVolume) -> Result<NodeId, String> {
    let is_open = |node: &NodeId| {
        volumes::report(draft, volume, node).is_some_and(|report| report.open && report.epoch == volume.epoch)
    };
    let writer = volume.writer.clone().filter(is_open);
    writer.ok_or_else(|| {
        format!(
            "no board has opened {0}: see docker volume inspect {0}",
            volume.spec.name
        )
    })
}
