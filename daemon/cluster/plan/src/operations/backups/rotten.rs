//! Holds the good backups of the rotten files that boards have found.

use super::{losses, steps};
use crate::draft::Draft;
use crate::operations::add_note;
use management::{Operation, Step};
use model::settings::backup::ID;
use model::{AppSnapshot, RottenFiles};

/// Takes a step's findings, after the place's repository was noted.
pub(super) fn hold(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    step: &Step,
    found: &[(AppSnapshot, RottenFiles)],
) {
    let place = operation.spec.backup_place();
    let repository = draft.backup_setting(place, ID).unwrap_or_default();
    let shares = steps::shares(step);

    for (good, files) in found {
        // A repair goes to the primary copy, so it can't help a twin.
        let name = &good.volume;
        let is_primary = shares
            .iter()
            .any(|(node, share)| **node == good.node && !share.twins.contains(name));
        if !is_primary {
            continue;
        }

        losses::hold(draft, |held| held.add_rotten(good, &repository, files));
        let more = if files.has_more || files.named.len() > 1 {
            " and more"
        } else {
            ""
        };
        let first = files.named.first().map_or("", |file| &file.path);
        let note = format!(
            "{name} has rotten files: {first}{more}. Their good backup is held: see bramble backup ls"
        );
        add_note(&mut operation.status, note);
    }
}
