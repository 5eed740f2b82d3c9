//! The owner's decision to continue with data that has failed the check at the mount.

use model::{AppSnapshot, BackupPlace, NodeId, Timestamp, VolumeBackup};
use state::{Transaction, View};

/// The last backups of a volume or folder of any kind, at both places.
pub(crate) fn last_backups<'v>(view: &'v View, name: &str) -> Vec<&'v VolumeBackup> {
    let local = view.local_volume(name).into_iter();
    let replicated = view.volumes().filter(|one| one.spec.name == name);
    let anonymous = view.apps().flat_map(|app| &app.anonymous_backups);

    let records = local
        .map(|one| [&one.last_backup, &one.second_backup])
        .chain(replicated.map(|one| [&one.last_backup, &one.second_backup]))
        .chain(
            anonymous
                .filter(|one| one.name == name)
                .map(|one| [&one.last_backup, &one.second_backup]),
        );
    records.flatten().flatten().collect()
}

/// The owner continues with other files than the last backups have, which must therefore not expire unnoticed.
pub(crate) fn hold_last_backups(view: &View, name: &str) -> Transaction {
    let Some(secret) = view.backup_place(BackupPlace::First) else {
        return Transaction::new();
    };

    let mut status = view.place_status(BackupPlace::First).into_owned();
    for backup in last_backups(view, name) {
        let snapshot = AppSnapshot {
            volume: name.to_owned(),
            snapshot: backup.snapshot.clone(),
            time: backup.time,
            ..AppSnapshot::default()
        };
        status.held.add(&[snapshot], &backup.repository);
    }
    view.update_place(secret.clone(), status, false)
}

/// Ends the expectations that a folder, an anonymous volume or a replicated volume fails: on one board, or on
/// all. Returns `None` if no such board holds the data.
pub(crate) fn accept(view: &View, name: &str, board: Option<&NodeId>, now: Timestamp) -> Option<Transaction> {
    let name = &spec::folder(name).unwrap_or_else(|| name.to_owned());
    let old = view.mark_record(name)?;

    // All copies of a replicated volume are equal, and another board may have opened it since the warning.
    let board = board.filter(|_| view.volumes().all(|volume| volume.spec.name != *name));

    let mut record = (**old).clone();
    record.meta.updated_at = now;
    record
        .boards
        .retain(|node, expected| expected.mismatch.is_none() || board.is_some_and(|board| board != node));
    if record.boards == old.boards {
        return None;
    }

    let mut transaction = hold_last_backups(view, name);
    if record.boards.is_empty() {
        transaction.remove(record);
    } else {
        transaction.update(record);
    }
    Some(transaction)
}
