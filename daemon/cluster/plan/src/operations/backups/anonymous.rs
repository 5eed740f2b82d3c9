//! The last backups of anonymous volumes, which their app's object records.
//!
//! A service's new task gets a new, empty volume. The record then follows the new volume, as that belongs to the same moment as the app's
//! other volumes. The record of a larger predecessor stays beside it until the new volume has grown as large.

use super::records;
use crate::apps::anonymous::{are_data, is_at, mounts};
use crate::draft::Draft;
use crate::operations::add_note;
use management::{AnonymousBackup, App, Backup, Operation, Save, SavedVolume};
use model::{BackupPlace, MountPoint, Service, VolumeBackup, size_in_words};
use state::Format;
use std::sync::Arc;

/// The records of one app.
const MAX_RECORDS: usize = 128;
/// The longest path that is recorded.
const MAX_TARGET: usize = 512;
/// A backup's size includes the volume's metadata, whose length varies by a few bytes.
const METADATA_SLACK: u64 = 4;

/// Takes a board's attempt to save an anonymous volume into the operation and the volume's app.
pub(super) fn absorb(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    (spec, share): (&Backup, &Save),
    saved: &SavedVolume,
) {
    let Some(mounted) = saved
        .mounted
        .as_ref()
        .filter(|_| model::is_anonymous_name(&saved.name))
    else {
        return;
    };
    let found = share.apps.iter().find_map(|app| {
        let (id, _) = app
            .members
            .iter()
            .find(|(_, (name, _))| *name == mounted.member)?;
        Some((app, draft.service(id)?.clone()))
    });
    let Some((saved_app, member)) = found else {
        return;
    };
    if super::apps::is_named(draft, spec, saved_app) {
        let status = operation.status.backup.get_or_insert_default();
        status.attempted.insert(saved_app.name.clone());
    }
    let mut app = draft.app(&saved_app.name);
    // The recorded backups of an app have to be of one moment.
    let is_whole =
        spec.volumes.is_empty() || saved_app.volumes.iter().all(|name| spec.volumes.contains(name));
    let is_kept = is_whole
        && app.unfinished_restore.is_none()
        && !member.spec.is_job()
        && draft.manager_before(Format::Apps).is_none();
    let Some(backup) = records::of_saved(draft, spec.place, saved).filter(|_| is_kept) else {
        return;
    };
    let MountPoint { member: user, target } = mounted;
    let replaced = record(
        &mut app,
        (mounted, saved),
        (spec.place, backup),
        are_data(draft, &member),
    );
    if app.anonymous_backups.len() > MAX_RECORDS || target.len() > MAX_TARGET {
        let note = format!(
            "{} has too many anonymous volumes, or too long a path, to restore them all with the app: give them names",
            app.name
        );
        return add_note(&mut operation.status, note);
    }
    if let Some(old) = replaced {
        let note = format!(
            "{user} has a new anonymous volume at {target}. The previous volume was larger ({}), and stays in the snapshot {:.8}. To keep the files from task to task, mount a named volume there",
            size_in_words(old.bytes),
            old.snapshot
        );
        add_note(&mut operation.status, note);
    }
    draft.set_app(app);
}

/// Returns the backup of a larger predecessor, if this volume has just taken its place.
fn record(
    app: &mut App,
    (mounted, saved): (&MountPoint, &SavedVolume),
    (place, backup): (BackupPlace, VolumeBackup),
    keeps_predecessor: bool,
) -> Option<VolumeBackup> {
    let all = &mut app.anonymous_backups;
    let known = all.iter().position(|one| one.name == saved.name);
    let mut own = known.map(|index| all.remove(index)).unwrap_or_default();
    let is_new = own.at(place).is_none();
    let others = all
        .iter()
        .filter(|one| one.mounted == *mounted)
        .filter_map(|one| one.at(place));
    let larger =
        others.filter(|old| keeps_predecessor && old.bytes > backup.bytes.saturating_add(METADATA_SLACK));
    let kept = larger.max_by_key(|old| old.bytes).cloned();
    for other in all.iter_mut().filter(|one| one.mounted == *mounted) {
        other.at_mut(place).take_if(|old| Some(&*old) != kept.as_ref());
    }
    *own.at_mut(place) = Some(backup);
    all.push(AnonymousBackup {
        mounted: mounted.clone(),
        name: saved.name.clone(),
        node: saved.node.clone(),
        ..own
    });
    all.retain(has_backup);
    kept.filter(|_| is_new)
}

fn has_backup(record: &AnonymousBackup) -> bool {
    record.last_backup.is_some() || record.second_backup.is_some()
}

/// Drops the records whose member is gone, or mounts something else at that path.
pub(super) fn drop_obsolete(draft: &mut Draft<'_>) {
    let apps = draft.apps().filter(|app| !app.anonymous_backups.is_empty());
    for mut app in apps.map(|app| App::clone(app)).collect::<Vec<_>>() {
        let members = draft.members_of(&app.name);
        app.anonymous_backups
            .retain(|record| has_backup(record) && members.iter().any(|member| uses(member, record)));
        draft.set_app(app);
    }
}

fn uses(member: &Arc<Service>, record: &AnonymousBackup) -> bool {
    // Compose gives a container another name while it recreates it.
    if member.standalone.is_some() && member.spec.task_template.mounts_volume(&record.name) {
        return true;
    }
    let mut sources = mounts(member).filter(|mount| is_at(mount, &record.mounted.target));
    member.spec.name == record.mounted.member
        && sources.all(|mount| {
            mount.kind.as_deref() == Some("volume") && mount.source.as_deref().unwrap_or_default().is_empty()
        })
}
