//! Moves of volumes to boards that persons have named ([`ReplicatedVolume::move_to`]).
//!
//! ```text
//! the board gets a copy ──→ it is in step ──→ the tasks go there (`scheduler::followers`) ──→ the surplus copy is given up
//! ```
//! Two copies are connected at most. So of a volume with two of them the one that is not in use is given up first, and the board that ran
//! the tasks keeps its own.

use super::room::can_take;
use super::surplus::{dispensable, has_failed, is_settled, leaves};
use super::{users, wanted_copies};
use crate::draft::Draft;
use model::{NodeId, ReplicatedVolume};

/// Ends a move that is done, and one whose board can't make the copy, is drained, or stays away.
pub(super) fn end(draft: &mut Draft<'_>, volume: &mut ReplicatedVolume) {
    let Some(target) = volume.move_to.clone() else {
        return;
    };
    let is_there = match &volume.writer {
        Some(writer) => *writer == target,
        None => volume.closing.is_none() && !users(draft, volume).any(|task| task.is_wanted()),
    };
    let is_done = is_there && volume.is_in_step_on(&target) && volume.copies.len() <= wanted_copies(volume);
    let copy = volume.copy_on(&target).cloned();
    let is_stuck = copy.is_some_and(|copy| has_failed(draft, volume, &copy));
    if is_done || is_stuck || leaves(draft, &target, true) {
        volume.move_to = None;
    }
}

/// Adds the copies that are given up for a move to those that leave their boards.
pub(super) fn make_room(draft: &Draft<'_>, volume: &ReplicatedVolume, leaving: &mut Vec<NodeId>) {
    let Some(target) = &volume.move_to else {
        return;
    };
    let has_copy = volume.copy_on(target).is_some();
    let gets_copy = draft
        .node(target)
        .is_some_and(|node| can_take(draft, volume, node));
    if !has_copy && !gets_copy {
        return;
    }
    let others = volume.copies.iter().map(|copy| &copy.node);
    let others = others.filter(|node| *node != target && !leaving.contains(node));
    let others: Vec<NodeId> = others.cloned().collect();
    if wanted_copies(volume) == 1 {
        leaving.extend(others);
    } else if !has_copy && volume.copies.len() == 2 && leaving.is_empty() && is_settled(draft, volume) {
        leaving.extend(dispensable(draft, volume, others));
    }
}
