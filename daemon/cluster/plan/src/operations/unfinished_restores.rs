//! The mark of an app whose volumes may be of two moments. It is stored with the first step that replaces a volume, as a step that fails or goes
//! silent may have taken effect. The restore clears the mark when its last volume is in place.

use crate::draft::Draft;
use management::{App, RestoreApp};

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
