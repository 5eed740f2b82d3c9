//! The included folders and the excluded paths of a backup, and its notes on what it leaves out.

use crate::apps::{self, data, left_out, scope};
use crate::draft::Draft;
use crate::operations::{add_note, check_release};
use management::{Backup, BackupScope, Operation};
use model::{Contents, NodeId, Notice, notice};

/// The scope on one board. Beside an older release it is empty: that release's restore would delete the excluded files.
pub(super) fn on_board(draft: &Draft<'_>, node: &NodeId) -> BackupScope {
    let mut found = BackupScope::default();
    if check_release(draft).is_err() {
        return found;
    }
    for member in draft.services() {
        let choice = scope::choice(&member);
        let runs_here = || {
            draft
                .tasks_of(&member.id)
                .any(|task| task.is_wanted() && task.node_id.as_ref() == Some(node))
        };
        for volume in choice.included.iter().filter_map(|name| draft.local_volume(name)) {
            let is_here = volume.copy_on(node).is_some_and(|copy| {
                (volume.is_folder() || copy.contents == Contents::Device)
                    && (volume.primary() == Some(copy) || runs_here())
            });
            found.folders.extend(is_here.then(|| volume.name.clone()));
        }
        for (name, _) in choice.excluded {
            found
                .excluded
                .entry(name)
                .or_insert_with_key(|name| scope::excluded(draft, name));
        }
    }
    found.excluded.retain(|_, excluded| !excluded.is_empty());
    found
}

/// The reason why no board can save an included folder now.
pub(super) fn obstacle(draft: &Draft<'_>, name: &str) -> Option<String> {
    draft
        .local_volume(name)
        .filter(|volume| volume.is_saved_on_request())?;
    check_release(draft)
        .err()
        .filter(|_| scope::included(draft).contains(name))
}

/// Names the data of the backup's apps that it does not have.
pub(super) fn note_unsaved(draft: &Draft<'_>, operation: &mut Operation, spec: &Backup) {
    for (name, members) in apps::all(draft) {
        let data = data::of(draft, &members);
        let is_meant = spec.volumes.is_empty()
            || spec.volumes.contains(&name)
            || data
                .saved_volumes()
                .iter()
                .any(|volume| spec.volumes.contains(volume));
        let unsaved = left_out::unsaved(draft, &members, &data);
        if is_meant && !unsaved.is_empty() {
            add_note(
                &mut operation.status,
                notice![
                    "backups of ",
                    Notice::app(&name),
                    " leave out ",
                    Notice::join(unsaved, ", ")
                ],
            );
        }
    }
}
