//! Boards that can take a copy.

use crate::draft::{Draft, takes_tasks};
use model::{Availability, Node, NodeId, NodeState, ReplicatedVolume};

/// True if the board may get a copy. What is not known of it yet, after a change of the leader, does not count against it.
pub(super) fn may_take(draft: &Draft<'_>, volume: &ReplicatedVolume, node: &Node) -> bool {
    let has_reported = draft.reports.volumes.contains_key(&node.id);
    node.status.state != NodeState::Down
        && node.spec.availability == Availability::Active
        && node.description.replicates_volumes()
        && draft.ailment(&node.id).is_none()
        && volume.copy_on(&node.id).is_none()
        && (!has_reported || room(draft, &node.id) >= volume.spec.size)
}

/// True if the board can get a copy now.
pub(super) fn can_take(draft: &Draft<'_>, volume: &ReplicatedVolume, node: &Node) -> bool {
    takes_tasks(node) && may_take(draft, volume, node) && room(draft, &node.id) >= volume.spec.size
}

/// The bytes that more copies may take on a board; 0 until it has reported them.
pub(super) fn room(draft: &Draft<'_>, node: &NodeId) -> u64 {
    let Some(report) = draft.reports.volumes.get(node) else {
        return 0;
    };
    let not_reported = draft
        .volumes()
        .filter(|volume| volume.copy_on(node).is_some() && !report.copies.contains_key(&volume.id));
    report
        .room
        .saturating_sub(not_reported.map(|volume| volume.spec.size).sum::<u64>())
}
