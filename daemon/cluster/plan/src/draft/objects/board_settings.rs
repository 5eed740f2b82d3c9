//! The boards' settings in a draft.

use super::Draft;
use crate::draft::writers::Planner;
use model::board_settings::BoardSettings;
use state::{Kind as _, Transaction};
use std::sync::Arc;

impl Draft<'_> {
    /// The boards' settings; empty ones if the cluster has none.
    pub fn board_settings(&self) -> Arc<BoardSettings> {
        let stored = self.board_settings.get(BoardSettings::ID).cloned();
        stored.unwrap_or_else(|| Arc::new(BoardSettings::new(self.now)))
    }

    /// True once a user has changed any of the boards' settings.
    pub fn has_board_settings(&self) -> bool {
        !self.board_settings.is_empty()
    }

    /// Changes the boards' settings, if that makes a difference.
    pub fn edit_board_settings(&mut self, change: impl FnOnce(&Self, &mut BoardSettings)) {
        debug_assert_eq!(self.planner, Planner::Operations);
        let old = self.board_settings();
        let mut new = BoardSettings::clone(&old);
        change(self, &mut new);

        if new != *old {
            self.board_settings.insert(new.id.clone(), Arc::new(new));
            self.note_volumes_edit();
        }
    }

    pub(super) fn finish_board_settings(&self, changes: &mut Transaction) {
        let stored = BoardSettings::table(self.view);
        changes.add_difference::<BoardSettings>(stored, &self.board_settings, self.now);
    }
}
