//! Newer snapshots that a restore has passed over. The first place's status lists those of both places.

use crate::draft::Draft;
use model::settings::backup::ID;
use model::{AppSnapshot, BackupPlace};

/// Keeps snapshots from being pruned, and offers them to the owner.
pub(super) fn hold(draft: &mut Draft<'_>, snapshots: &[AppSnapshot], place: BackupPlace) {
    let repository = draft.backup_setting(place, ID).unwrap_or_default();
    draft.edit_place_status(BackupPlace::First, |status| {
        status.held.add(snapshots, &repository)
    });
}

/// Notes that a snapshot was restored.
pub(super) fn release(draft: &mut Draft<'_>, snapshot: &str) {
    draft.edit_place_status(BackupPlace::First, |status| status.held.release(snapshot));
}
