//! Copies on data disks, which users can carry from board to board.

use super::copies::inventory;
use crate::draft::Draft;
use model::{LocalCopy, LocalVolume, NodeId, NodeState};

/// Merges the copies that a disk's earlier boards had into the copy on the board that has the disk now.
pub(super) fn follow(draft: &Draft<'_>, volume: &mut LocalVolume) {
    let on_disks = volume.copies.iter().filter(|copy| copy.data_disk.is_some());
    let (mounted, away): (Vec<_>, Vec<_>) = on_disks.cloned().partition(|copy| is_mounted(draft, copy));
    // A worker that is not trusted could claim any disk, and get its services with their secrets.
    let is_trusted = |copy: &LocalCopy| {
        let cluster = draft.cluster().map(|cluster| &**cluster);
        draft
            .node(&copy.node)
            .is_some_and(|node| node.is_trusted_by(cluster))
    };
    for old in away {
        let Some(new) = mounted
            .iter()
            .find(|new| new.data_disk == old.data_disk && is_trusted(new))
        else {
            continue;
        };
        if volume.chosen.as_ref() == Some(&old.node) {
            volume.chosen = Some(new.node.clone());
        }
        volume.copies.retain(|copy| copy.node != old.node);
        let new = volume.copy_entry(&new.node, &new.board);
        new.users.extend(old.users);
        new.is_superseded |= old.is_superseded;
    }
}

fn is_mounted(draft: &Draft<'_>, copy: &LocalCopy) -> bool {
    let inventory = draft.node(&copy.node).and_then(|node| inventory(draft, node));
    let disks = inventory.zip(copy.data_disk.as_ref());
    !copy.is_unavailable() && disks.is_some_and(|(inventory, disk)| inventory.data_disks.contains(disk))
}

/// True if the volume's disk may have left this board. A task that has stayed behind there then proves no copy.
pub(super) fn may_have_left(draft: &Draft<'_>, volume: &LocalVolume, node: &NodeId) -> bool {
    let lacks_disk = draft.node(node).is_some_and(|node| match inventory(draft, node) {
        Some(inventory) => inventory.is_offline(&volume.name),
        None => node.status.state != NodeState::Ready,
    });
    lacks_disk && volume.copies.iter().any(|copy| copy.data_disk.is_some())
}
