//! The mark of an app whose volumes may be of two moments. It is stored with the first step that replaces a volume, as a step that fails or goes
//! silent may have taken effect. The restore clears the mark when its last volume is in place.
//!
//! An app gets the same mark if a volume has come back without some of its files.

use super::check_release;
use crate::apps;
use crate::draft::Draft;
use management::{App, RestoreApp};
use model::{AppSnapshot, BackupPlace};

/// The app whose unfinished restore has this volume.
pub(super) fn app_of<'d>(draft: &'d Draft<'_>, volume: &String) -> Option<&'d str> {
    let has_volume = |restore: &RestoreApp| restore.volumes.contains(volume);
    let app = draft
        .apps()
        .find(|app| app.unfinished_restore.as_ref().is_some_and(has_volume))?;
    Some(&app.name)
}

pub(super) fn mark(draft: &mut Draft<'_>, app: &str, restore: RestoreApp) {
    let mut app = draft.app(app);
    // A restore of fewer volumes does not mend the others.
    let is_covered = |earlier: &RestoreApp| earlier.volumes.iter().all(|name| restore.volumes.contains(name));
    if app.unfinished_restore.as_ref().is_none_or(is_covered) {
        app.unfinished_restore = Some(restore);
        draft.set_app(app);
    }
}

/// Marks the apps that write to a volume which lacks files. If no app does, marks the apps that read it.
pub(super) fn mark_damaged(draft: &mut Draft<'_>, snapshot: &AppSnapshot, place: BackupPlace) {
    if check_release(draft).is_err() {
        return;
    }

    let volume = &snapshot.volume;
    let mut users = apps::all(draft);
    users.retain(|_, members| members.iter().any(|one| apps::scope::mounts(draft, one, volume)));
    let writes = |members: &[_]| apps::data::of(draft, members).is_written(volume);
    if users.values().any(|members| writes(members)) {
        users.retain(|_, members| writes(members));
    }

    for (name, members) in users {
        let mut app = draft.app(&name);
        let mark = app.unfinished_restore.get_or_insert_default();
        mark.service = members.first().map(|one| one.id.clone()).unwrap_or_default();
        mark.place = place;
        if !mark.damaged.contains(volume) {
            mark.damaged.push(volume.clone());
        }
        add_snapshot(mark, snapshot);
        draft.set_app(app);
    }
}

/// Adds to the marks of a damaged volume the apps' other volumes of that moment. Another backup of the damaged
/// volume is of another moment, so those volumes must not be used either.
pub(super) fn add_siblings(draft: &mut Draft<'_>, damaged: &String, moment: &[AppSnapshot]) {
    let is_affected = |app: &App| {
        app.damaged_restore()
            .is_some_and(|mark| mark.damaged.contains(damaged))
    };
    let affected = draft.apps().filter(|app| is_affected(app));
    for mut app in Vec::from_iter(affected.map(|app| App::clone(app))) {
        let data = apps::data::of(draft, &draft.members_of(&app.name));
        let saved = data.saved_volumes();
        let is_own = |one: &&AppSnapshot| {
            one.volume == *damaged || saved.contains(&one.volume) && data.is_written(&one.volume)
        };

        let mark = app.unfinished_restore.get_or_insert_default();
        for snapshot in moment.iter().filter(is_own) {
            add_snapshot(mark, snapshot);
        }
        draft.set_app(app);
    }
}

fn add_snapshot(mark: &mut RestoreApp, snapshot: &AppSnapshot) {
    if !mark.volumes.contains(&snapshot.volume) {
        mark.volumes.push(snapshot.volume.clone());
    }
    mark.snapshots.retain(|known| known.volume != snapshot.volume);
    mark.snapshots.push(snapshot.clone());
}

/// Clears the marks all of whose volumes are replaced, or gone.
pub(super) fn clear(draft: &mut Draft<'_>, replaced: &[String]) {
    let is_settled = |name: &String| {
        replaced.contains(name) || draft.local_volume(name).is_none() && draft.volume_named(name).is_none()
    };
    let is_over = |restore: &RestoreApp| restore.volumes.iter().all(is_settled);
    let apps = draft
        .apps()
        .filter(|app| app.unfinished_restore.as_ref().is_some_and(is_over));
    for app in apps.cloned().collect::<Vec<_>>() {
        draft.set_app(App {
            unfinished_restore: None,
            ..App::clone(&app)
        });
    }
}
