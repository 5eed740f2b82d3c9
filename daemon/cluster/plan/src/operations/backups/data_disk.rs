//! A place of backups on a data disk follows that disk from board to board.

use super::is_trusted;
use crate::draft::Draft;
use model::settings::backup::REPOSITORY;
use model::{BackupPlace, DiskLocation, NodeState};

/// Gives each place the location at which its disk is mounted now.
pub(in crate::operations) fn follow(draft: &mut Draft<'_>) {
    for place in BackupPlace::ALL {
        let location = draft.backup_setting(place, REPOSITORY);
        if let Some(moved) = location.and_then(|location| moved_location(draft, &location)) {
            draft.set_backup_setting(place, REPOSITORY, Some(moved));
        }
    }
}

/// The new location, if another board has mounted the disk. Only the disk's name counts, never a folder's.
fn moved_location(draft: &Draft<'_>, location: &str) -> Option<String> {
    let old = DiskLocation::parse(location)?;
    let mut moved = None;
    for node in draft.nodes() {
        let Some(inventory) = draft.reports.inventories.get(&node.id) else {
            continue;
        };
        let board = node.description.hostname.as_str();
        let disks_folder = inventory.disks_folder.as_deref().unwrap_or(old.disks_folder);
        let has_disk = node.status.state == NodeState::Ready && inventory.data_disks.contains(old.disk);
        let is_named = board == old.board || node.id.as_str() == old.board;
        // In another folder than the board's own, the path only looks like that of a disk, as in a copy of the state folder.
        if is_named && (has_disk || disks_folder != old.disks_folder) {
            return None;
        }
        // A worker that is not trusted could claim any disk.
        if has_disk && is_trusted(draft, node) {
            moved.get_or_insert(DiskLocation {
                board,
                disks_folder,
                ..old
            });
        }
    }
    moved.map(|location| location.to_string())
}
