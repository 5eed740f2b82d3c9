//! Moves of volumes to boards that persons have named ([`ReplicatedVolume::move_to`]).
//!
//! ```text
//! the board gets a copy ──→ it is in step ──→ the tasks go there (`scheduler::followers`) ──→ the surplus copy is given up
//! ```
//! Two copies are connected at most. So of a volume with two of them the one that is not in use is given up first, and the board that ran
//! the tasks keeps its own.

use super::room::can_take;
use super::surplus::{dispensable, has_failed, is_settled, leaves};
use super::{report, users, wanted_copies};
use crate::draft::Draft;
use crate::operations::stops;
use model::{NodeId, ReplicatedVolume, VolumeCopy};

/// Ends a move that is done, and one whose board can't make the copy, is drained, or stays away.
pub(super) fn end(draft: &mut Draft<'_>, volume: &mut ReplicatedVolume) {
    let Some(target) = volume.move_to.clone() else {
        return;
    };
    let is_there = match &volume.writer {
        Some(writer) => *writer == target,
        None => {
            volume.closing.is_none()
                && !users(draft, volume).any(|task| task.is_wanted() && !stops::holds(draft, task))
        }
    };
    let is_done = is_there && volume.is_in_step_on(&target) && volume.copies.len() <= wanted_copies(volume);
    let copy = volume.copy_on(&target).cloned();
    let is_stuck = copy.is_some_and(|copy| has_failed(draft, volume, &copy));
    if is_done || is_stuck || leaves(draft, &target, true) {
        (volume.move_to, volume.move_disk) = (None, None);
    }
}

/// Replaces a board's copy with an empty one on the same board, which is resynced from the other copy.
///
/// # Errors
/// The reason why the volume can't do without that copy now.
pub(crate) fn renew(draft: &Draft<'_>, volume: &mut ReplicatedVolume, node: &NodeId) -> Result<(), String> {
    let (name, board) = (&volume.spec.name, draft.node_name(node));
    let other = volume.copies.iter().find(|copy| copy.node != *node);
    let Some(other) = other.map(|copy| draft.node_name(&copy.node)) else {
        return Err(format!(
            "{board} has the only copy of {name}: move the volume to another board first"
        ));
    };
    if volume.writer.as_ref() == Some(node) {
        return Err(format!(
            "{name} is open on {board}: stop its services, or move it away first (bramble volume move {name} {other})"
        ));
    }
    let is_spare = dispensable(draft, volume, vec![node.clone()]).is_some() && is_settled(draft, volume);
    // Without its board's report, the copy may be on the right disk already.
    let is_reported = report(draft, volume, node).is_some();
    if !is_spare || !is_reported || volume.is_new || !volume.is_in_step_on(node) {
        return Err(format!(
            "{name} must have been used, and be in step on both boards: see docker volume inspect {name}"
        ));
    }
    if let Some(copy) = volume.copies.iter_mut().find(|copy| copy.node == *node) {
        *copy = VolumeCopy {
            node: node.clone(),
            placed: Some(draft.now),
            incarnation: volume.generation + 1,
            ..VolumeCopy::default()
        };
    }
    Ok(())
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{NodeReport, NodeVolumes, Reports};
    use model::{CopyState, Node, NodeState, Timestamp, VolumeReport};
    use rand::SeedableRng as _;
    use state::{Transaction, View};
    use std::collections::BTreeMap;

    /// Changes the volume, and the reports of its copies by their boards.
    type Change = fn(&mut ReplicatedVolume, &mut BTreeMap<&str, VolumeReport>);

    /// Renews the copy on `b` of a volume that is in step and open on `a`, after a change.
    fn renewed(change: Change) -> Result<VolumeCopy, String> {
        let mut volume = ReplicatedVolume {
            id: "v".into(),
            writer: Some("a".into()),
            ..ReplicatedVolume::default()
        };
        let mut reported = BTreeMap::new();
        for node in ["a", "b"] {
            volume.copies.push(VolumeCopy {
                node: node.into(),
                state: CopyState::InStep,
                ..VolumeCopy::default()
            });
            reported.insert(
                node,
                VolumeReport {
                    open: node == "a",
                    ..VolumeReport::default()
                },
            );
        }
        change(&mut volume, &mut reported);
        let ready = NodeReport {
            state: NodeState::Ready,
            ..NodeReport::default()
        };
        let of_node = |(node, report): (&str, VolumeReport)| {
            let copies = [("v".into(), report)].into();
            (node.into(), NodeVolumes { room: 0, copies })
        };
        let reports = Reports {
            nodes: [("a", ready)].into_iter().collect(),
            volumes: reported.into_iter().map(of_node).collect(),
            ..Reports::default()
        };
        let node = Node {
            id: "a".into(),
            ..Node::default()
        };
        let view = View::default().apply(1, Transaction::new().create(node)).unwrap();
        let mut rng = rand::rngs::StdRng::seed_from_u64(1);
        let draft = Draft::new(&view, &reports, Timestamp::UNIX_EPOCH, &mut rng);
        renew(&draft, &mut volume, &"b".into()).map(|()| volume.copies[1].clone())
    }

    #[test]
    fn a_copy_is_recreated_only_from_an_up_to_date_peer() {
        let new = renewed(|_, _| {}).unwrap();
        assert_eq!((new.state, new.incarnation), (CopyState::Outdated, 1));
        let changes: [Change; 7] = [
            |volume, _| drop(volume.copies.remove(0)),
            |volume, _| volume.copies[0].state = CopyState::Outdated,
            |volume, _| volume.writer = Some("b".into()),
            |volume, _| volume.generation = 1,
            |_, reports| reports.get_mut("a").unwrap().behind = true,
            |_, reports| reports.get_mut("a").unwrap().open = false,
            |_, reports| drop(reports.remove("b")),
        ];
        for (number, change) in changes.into_iter().enumerate() {
            assert!(renewed(change).is_err(), "{number}");
        }
    }
}
