//! Shares in a draft.

use super::Draft;
use crate::draft::writers::Planner;
use model::Share;
use state::{Kind as _, Transaction};
use std::sync::Arc;

impl Draft<'_> {
    /// All shares.
    pub fn shares(&self) -> impl ExactSizeIterator<Item = &Arc<Share>> {
        self.shares.values()
    }

    /// The share of this name.
    pub fn share(&self, name: &str) -> Option<&Arc<Share>> {
        self.shares.get(name)
    }

    /// Creates or changes a share, if that makes a difference.
    pub fn set_share(&mut self, share: Share) {
        debug_assert_eq!(self.planner, Planner::Volumes);
        if self.shares.get(&share.name).map(|old| &**old) != Some(&share) {
            self.shares.insert(share.name.clone(), Arc::new(share));
            self.note_volumes_edit();
        }
    }

    pub(super) fn finish_shares(&self, changes: &mut Transaction) {
        changes.add_difference::<Share>(Share::table(self.view), &self.shares, self.now);
    }
}
