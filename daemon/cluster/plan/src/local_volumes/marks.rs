//! The data that the cluster expects of each copy. The expectation follows the board's reports, as long as
//! those show the same data, its future, or a change that was requested.

use super::users::is_per_board;
use crate::draft::Draft;
use model::{LocalCopy, LocalVolume, VolumeInventory};

/// Compares a copy with an inventory that has the volume, or is complete.
pub(super) fn compare(draft: &Draft<'_>, name: &str, copy: &mut LocalCopy, inventory: &VolumeInventory) {
    // A board that has returned to the previous release replaces data without retiring its mark.
    let Some(retired) = inventory
        .retired_marks
        .as_ref()
        .filter(|_| is_checked(draft, name))
    else {
        return copy.forget_mark();
    };
    let found = match inventory.volumes.get(name).map(|entry| entry.mark.as_ref()) {
        Some(None) => return,
        found => found.flatten(),
    };

    copy.mismatch = copy
        .mark
        .as_ref()
        .and_then(|expected| expected.compare(found, retired));
    if copy.mismatch.is_none() {
        copy.mark = found.filter(|found| found.is_set()).cloned();
    }
}

/// False if all of a volume's services start on any board, with whatever files are there.
fn is_checked(draft: &Draft<'_>, name: &str) -> bool {
    let mut users = draft.stored_users_of_volume(name).peekable();
    users.peek().is_none() || !users.all(|service| is_per_board(draft, service))
}

/// Expects nothing of the copies that no program would miss.
pub(super) fn forget_unneeded(volume: &mut LocalVolume) {
    let unneeded = volume.copies.iter_mut().filter(|copy| !copy.has_data());
    unneeded.for_each(LocalCopy::forget_mark);
}
