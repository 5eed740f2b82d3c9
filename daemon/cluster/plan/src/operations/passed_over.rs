//! Newer snapshots that a restore has passed over. The first place's secret lists those of both places, so a saved cluster has the list too.

use crate::draft::Draft;
use model::settings::backup::{HELD, ID};
use model::{AppSnapshot, BackupPlace, HeldSnapshots};

/// Keeps snapshots from being pruned, and offers them to the owner.
pub(super) fn hold(draft: &mut Draft<'_>, snapshots: &[AppSnapshot], place: BackupPlace) {
    let repository = draft.backup_setting(place, ID).unwrap_or_default();
    edit(draft, |held| held.add(snapshots, &repository));
}

/// Notes that a snapshot was restored.
pub(super) fn release(draft: &mut Draft<'_>, snapshot: &str) {
    edit(draft, |held| held.release(snapshot));
}

fn edit(draft: &mut Draft<'_>, change: impl FnOnce(&mut HeldSnapshots)) {
    let mut held = draft.backup_setting(BackupPlace::First, HELD).unwrap_or_default();
    change(&mut held);
    draft.set_backup_setting(BackupPlace::First, HELD, held.into_setting());
}
