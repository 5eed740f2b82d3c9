//! The secrets of the places of backups, in whose labels the plan notes each place's state.

use super::Draft;
use crate::draft::writers::Planner;
use model::{BackupPlace, Secret, backup_secret};
use state::Transaction;

impl Draft<'_> {
    /// The secret of a place, if the place is set up.
    pub fn backup_secret(&self, place: BackupPlace) -> Option<&Secret> {
        let stored = || {
            self.view
                .secrets()
                .find(|secret| secret.spec.name == place.secret())
        };
        self.backup_secrets
            .get(&place)
            .or_else(|| stored().map(|secret| &**secret))
    }

    /// One of its labels.
    pub fn backup_label(&self, place: BackupPlace, name: &str) -> Option<&str> {
        backup_secret::label(self.backup_secret(place)?, name)
    }

    /// Sets or removes one of its labels.
    pub fn set_backup_label(&mut self, place: BackupPlace, name: &str, value: Option<&str>) {
        debug_assert_eq!(self.planner, Planner::Operations);
        let differs = self.backup_label(place, name) != value;
        let Some(mut secret) = self.backup_secret(place).filter(|_| differs).cloned() else {
            return;
        };
        let labels = secret.spec.labels.get_or_insert_default();
        match value {
            Some(value) => labels.insert(name.to_owned(), value.to_owned()),
            None => labels.remove(name),
        };
        secret.meta.updated_at = self.now;
        self.backup_secrets.insert(place, secret);
        self.edits += 1;
    }

    pub(super) fn finish_backup_secrets(&self, changes: &mut Transaction) {
        for secret in self.backup_secrets.values() {
            changes.update(secret.clone());
        }
    }
}
