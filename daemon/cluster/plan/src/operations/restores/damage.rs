//! What follows when a restore finds that its backup has lost files.
//!
//! Boards stage the intact files and name the lost ones. The leader then refuses to replace a volume by them.
//! If the volume has no other files, they count, and its apps wait for the owner's decision.

use crate::draft::Draft;
use crate::operations::{Failure, backups, unfinished_restores};
use management::{FailureKind, Operation};
use model::{AppSnapshot, BackupPlace, first_names};

/// Tells the owner that a place has lost files of these volumes.
pub(in crate::operations) fn report(draft: &mut Draft<'_>, place: BackupPlace, volumes: &[String]) {
    let damage = format!(
        "a restore has missed files in the backup of {}",
        first_names(volumes)
    );
    raise(draft, place, damage);
}

/// The same for volumes that are whole, as the other place had their files.
pub(in crate::operations) fn report_rescued(
    draft: &mut Draft<'_>,
    operation: &Operation,
    volumes: &[String],
) {
    if !volumes.is_empty() {
        let damage = format!(
            "a restore needed the other place for files in the backup of {}",
            first_names(volumes)
        );
        raise(draft, operation.spec.backup_place(), damage);
    }
}

/// Raises the place's condition for damage. Only a check of all data ends that condition, as the nightly check
/// reads a share, which rarely has the damaged file.
fn raise(draft: &mut Draft<'_>, place: BackupPlace, damage: String) {
    draft.edit_place_status(place, |status| {
        status.damage = Some(damage);
        status.is_unrepaired = true;
    });
}

/// Ends a restore that has taken effect as incomplete.
pub(in crate::operations) fn note_incomplete(draft: &mut Draft<'_>, operation: &mut Operation, volume: &str) {
    report(draft, operation.spec.backup_place(), &[volume.to_owned()]);

    let message = format!("{volume} is missing files because its backup is damaged");
    Failure::new(FailureKind::MissingData, message).record(&mut operation.status);
}

/// Keeps programs away from a volume that has come back without some files. A database would create them anew.
pub(in crate::operations) fn hold_users(
    draft: &mut Draft<'_>,
    place: BackupPlace,
    volume: &str,
    snapshot: &str,
) {
    let recorded = backups::records::last(draft, place, volume).filter(|last| last.snapshot == snapshot);
    let restored = AppSnapshot {
        volume: volume.to_owned(),
        snapshot: snapshot.to_owned(),
        time: recorded.map_or(draft.now, |last| last.time),
        ..AppSnapshot::default()
    };
    unfinished_restores::mark_damaged(draft, &restored, place);
}

/// The failure of a restore that would replace volumes by damaged backups. `command` restores the same data.
pub(super) fn refuse(
    draft: &mut Draft<'_>,
    place: BackupPlace,
    (volumes, lost): (&[String], &[String]),
    command: &str,
) -> Failure {
    report(draft, place, volumes);

    let other_place = match place {
        BackupPlace::Second => format!("The first place has backups of its own: {command}. "),
        BackupPlace::First if draft.backup_secret(BackupPlace::Second).is_some() => {
            format!("The second place has backups of its own: {command} --second. ")
        }
        BackupPlace::First => String::new(),
    };
    let message = format!(
        "the backup of {}{} is damaged, so nothing is replaced. Lost: {}. {other_place}For an earlier backup, add \
         --snapshot ID. For a volume's intact files, run bramble restore --volume, with --as NAME or with \
         --replace --partial",
        first_names(volumes),
        place.suffix(),
        first_names(lost)
    );
    Failure::new(FailureKind::Step, message)
}
