//! Tried releases in a draft.

use super::Draft;
use crate::draft::writers::Planner;
use management::rollout::TriedRelease;
use state::{Kind as _, Table, Transaction};
use std::sync::Arc;

impl Draft<'_> {
    /// The releases whose installation has begun.
    pub fn tried_releases(&self) -> impl Iterator<Item = &Arc<TriedRelease>> {
        self.tried_releases.values()
    }

    /// One of these releases, by its version.
    pub fn tried_release(&self, version: &str) -> Option<&Arc<TriedRelease>> {
        self.tried_releases.get(version)
    }

    /// Replaces all tried releases, if that makes a difference.
    pub fn set_tried_releases(&mut self, all: Vec<TriedRelease>) {
        debug_assert_eq!(self.planner, Planner::Operations);
        let rows = all
            .into_iter()
            .map(|tried| (tried.release.clone(), Arc::new(tried)));
        let new: Table<TriedRelease> = rows.collect();

        if new != self.tried_releases {
            self.tried_releases = new;
            self.note_volumes_edit();
        }
    }

    pub(super) fn finish_tried_releases(&self, changes: &mut Transaction) {
        let stored = TriedRelease::table(self.view);
        changes.add_difference::<TriedRelease>(stored, &self.tried_releases, self.now);
    }
}
