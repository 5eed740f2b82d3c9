//! Whether boards may ask their kernels for the changed blocks of large files.

use crate::draft::Draft;
use management::BackupOutput;
use model::BackupPlace;
use model::settings::BACKUP_TRACING;

fn is_switched_off(draft: &Draft<'_>) -> bool {
    draft
        .cluster()
        .and_then(|cluster| BACKUP_TRACING.get(&cluster.spec))
        == Some(false)
}

/// An audit can't find every miss, so no board traces after one kernel has missed a write.
pub(super) fn is_off(draft: &Draft<'_>) -> bool {
    is_switched_off(draft) || draft.place_status(BackupPlace::First).missed_write_on.is_some()
}

/// Remembers a miss until the owner has switched tracing off, and may thus switch it on again.
pub(super) fn record(draft: &mut Draft<'_>, output: &BackupOutput) {
    if is_switched_off(draft) {
        draft.edit_place_status(BackupPlace::First, |status| status.missed_write_on = None);
    } else if let Some(board) = &output.missed_write_on {
        draft.edit_place_status(BackupPlace::First, |status| {
            status.missed_write_on = Some(board.clone())
        });
    }
}
