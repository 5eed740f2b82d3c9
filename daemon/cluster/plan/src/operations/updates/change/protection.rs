//! Whether a change can run as an update, and which data the update would save. The review tells the user.

use super::{services_in, services_of};
use crate::Reports;
use crate::draft::Draft;
use crate::operations::updates::data;
use model::{BackupPlace, Timestamp};
use rand::Rng;
use state::{Format, View};

/// Bytes of the specs that an operation keeps as the way back. The operation is written at each of its steps.
const MAX_WAY_BACK: usize = 512 << 10;

/// What an update would do for an app's data.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Protection {
    /// The reason why the change can't run as an update: its tasks are replaced at once, and nothing is saved.
    pub obstacle: Option<String>,
    /// True if backups are set up.
    pub has_backups: bool,
    /// The names of the volumes that are saved first.
    pub saved: Vec<String>,
    /// The data that can't be saved, as phrases: `the folder /srv/photos`.
    pub unsaved: Vec<String>,
    /// The same for the data that the label `bramble.update.backup` exempts.
    pub waived: Vec<String>,
}

/// What [`super::guard_change`] would save before an app's services go from one view to the other.
pub fn protection(
    before: &View,
    after: &View,
    reports: &Reports,
    app: &str,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Protection {
    let draft = Draft::new(before, reports, now, rng);
    let found = data::of_change(&draft, &services_in(before, app), &services_in(after, app));
    let (obstacle, mut saved) = (obstacle(&draft, app), data::names(&found.copies));
    let mut unsaved = Vec::from_iter(found.unsaved);
    if obstacle.is_some() {
        unsaved.extend(saved.drain(..).map(|name| format!("the volume {name}")));
    }
    Protection {
        obstacle,
        has_backups: draft.backup_secret(BackupPlace::First).is_some(),
        saved,
        unsaved,
        waived: Vec::from_iter(found.waived),
    }
}

/// See [`Protection::obstacle`].
pub(super) fn obstacle(draft: &Draft<'_>, app: &str) -> Option<String> {
    let services = services_of(draft, app);
    let sizes = services.iter().map(|service| state::size(&service.spec));
    if sizes.fold(0, usize::saturating_add) > MAX_WAY_BACK {
        return Some(format!(
            "the specs of {app} have over {} kB: put large data into configs or volumes",
            MAX_WAY_BACK / 1_000
        ));
    }
    crate::operations::check_managers(draft, Format::Claims).err()
}
