//! The volumes' last backups. A record counts only while one of the places has the repository that it names.

use super::anonymous;
use crate::draft::Draft;
use management::{AnonymousBackup, App, SavedVolume};
use model::settings::backup::ID;
use model::{BackupPlace, ReplicatedVolume, VolumeBackup};

/// A volume's last backup at each place.
type Records = [Option<VolumeBackup>; 2];

fn anonymous_records<'d>(draft: &'d Draft<'_>) -> impl Iterator<Item = &'d AnonymousBackup> {
    draft.apps().flat_map(|app| &app.anonymous_backups)
}

fn all(draft: &Draft<'_>) -> Vec<(String, Records)> {
    let local = draft
        .local_volumes()
        .map(|one| (&one.name, [&one.last_backup, &one.second_backup]));
    let replicated = draft
        .volumes()
        .map(|one| (&one.spec.name, [&one.last_backup, &one.second_backup]));
    let anonymous = anonymous_records(draft).map(|one| (&one.name, [&one.last_backup, &one.second_backup]));
    let saved = local
        .chain(replicated)
        .chain(anonymous)
        .filter(|(_, records)| records.iter().any(|record| record.is_some()));
    saved
        .map(|(name, records)| (name.clone(), records.map(Clone::clone)))
        .collect()
}

/// A volume's last complete backup at a place.
pub(in crate::operations) fn last(draft: &Draft<'_>, place: BackupPlace, name: &str) -> Option<VolumeBackup> {
    let records = match draft.volume_named(name) {
        Some(volume) => Some([&volume.last_backup, &volume.second_backup]),
        None => draft
            .local_volume(name)
            .map(|volume| [&volume.last_backup, &volume.second_backup]),
    };
    let anonymous = || {
        anonymous_records(draft)
            .find(|one| one.name == name)?
            .at(place)
            .cloned()
    };
    records
        .and_then(|records| records[place as usize].clone())
        .or_else(anonymous)
}

pub(in crate::operations) fn edit(draft: &mut Draft<'_>, name: &str, change: impl FnOnce(&mut Records)) {
    let mut records = BackupPlace::ALL.map(|place| last(draft, place, name));
    change(&mut records);
    let [last_backup, second_backup] = records;
    let owners = draft
        .apps()
        .filter(|app| app.anonymous_backups.iter().any(|one| one.name == name));
    for mut app in owners.map(|app| App::clone(app)).collect::<Vec<_>>() {
        for one in app.anonymous_backups.iter_mut().filter(|one| one.name == name) {
            one.last_backup.clone_from(&last_backup);
            one.second_backup.clone_from(&second_backup);
        }
        draft.set_app(app);
    }
    match draft.volume_named(name) {
        Some(volume) => draft.set_volume(ReplicatedVolume {
            last_backup,
            second_backup,
            ..(**volume).clone()
        }),
        None => draft.edit_local_volume(name, |_, volume| {
            (volume.last_backup, volume.second_backup) = (last_backup, second_backup)
        }),
    }
}

/// The ID of a place's repository; empty until a board of this release has seen it.
fn repository(draft: &Draft<'_>, place: BackupPlace) -> Option<String> {
    draft.backup_secret(place)?;
    Some(draft.backup_setting(place, ID).unwrap_or_default())
}

/// The record of a board's attempt, if that is complete.
pub(super) fn of_saved(draft: &Draft<'_>, place: BackupPlace, saved: &SavedVolume) -> Option<VolumeBackup> {
    Some(VolumeBackup {
        time: draft.now,
        snapshot: saved.snapshot.clone()?,
        bytes: saved.bytes,
        repository: repository(draft, place).unwrap_or_default(),
        shared_disk: saved.shared_disk,
    })
}

/// Records a complete backup of the copy that programs use, even if that copy is empty.
pub(super) fn record(draft: &mut Draft<'_>, place: BackupPlace, saved: &SavedVolume) {
    let home = draft.local_volume(&saved.name).and_then(|volume| volume.home());
    let is_home = draft.volume_named(&saved.name).is_some()
        || draft.share(&saved.name).is_some()
        || home.is_some_and(|copy| copy.node == saved.node);
    let Some(backup) = of_saved(draft, place, saved).filter(|_| is_home) else {
        return;
    };
    edit(draft, &saved.name, |records| {
        records[place as usize] = Some(backup)
    });
}

/// Notes the repository that a board has found at a place. Another disk may be there than last night.
pub(super) fn note_repository(draft: &mut Draft<'_>, place: BackupPlace, id: &str) {
    if id.is_empty() {
        return;
    }
    if draft.backup_setting(place, ID).is_none() {
        // The records of earlier releases are of this repository too.
        for (name, _) in all(draft) {
            edit(draft, &name, |records| {
                records[place as usize]
                    .iter_mut()
                    .for_each(|record| id.clone_into(&mut record.repository))
            });
        }
    }
    draft.set_backup_setting(place, ID, Some(id.to_owned()));
    apply(draft);
}

/// Gives each place the records of its repository, and drops the others.
pub(in crate::operations) fn apply(draft: &mut Draft<'_>) {
    let saved = all(draft);
    if saved.is_empty() {
        return anonymous::drop_obsolete(draft);
    }
    let repositories = BackupPlace::ALL.map(|place| repository(draft, place));
    for (name, old) in saved {
        let of = |id: &Option<String>| {
            old.iter()
                .flatten()
                .find(|record| Some(&record.repository) == id.as_ref())
                .cloned()
        };
        let new = repositories.each_ref().map(of);
        if new != old {
            edit(draft, &name, |records| *records = new);
        }
    }
    anonymous::drop_obsolete(draft);
}
