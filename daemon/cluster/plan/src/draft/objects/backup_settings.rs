//! The labels of the secret of backups, in which the plan notes the state of the schedule.

use super::Draft;
use crate::draft::writers::Planner;
use model::{Secret, backup_secret};
use state::Transaction;

impl Draft<'_> {
    /// The secret of backups, if they are set up.
    pub fn backup_secret(&self) -> Option<&Secret> {
        let stored = || {
            self.view
                .secrets()
                .find(|secret| secret.spec.name == backup_secret::NAME)
        };
        self.backup_secret
            .as_ref()
            .or_else(|| stored().map(|secret| &**secret))
    }

    /// One of its labels.
    pub fn backup_label(&self, name: &str) -> Option<&str> {
        self.backup_secret()?
            .spec
            .labels
            .as_ref()?
            .get(name)
            .map(String::as_str)
    }

    /// Sets or removes one of its labels.
    pub fn set_backup_label(&mut self, name: &str, value: Option<&str>) {
        debug_assert_eq!(self.planner, Planner::Operations);
        let Some(mut secret) = self
            .backup_secret()
            .filter(|_| self.backup_label(name) != value)
            .cloned()
        else {
            return;
        };
        let labels = secret.spec.labels.get_or_insert_default();
        match value {
            Some(value) => labels.insert(name.to_owned(), value.to_owned()),
            None => labels.remove(name),
        };
        secret.meta.updated_at = self.now;
        self.backup_secret = Some(secret);
        self.edits += 1;
    }

    pub(super) fn finish_backup_secret(&self, changes: &mut Transaction) {
        if let Some(secret) = &self.backup_secret {
            changes.update(secret.clone());
        }
    }
}
