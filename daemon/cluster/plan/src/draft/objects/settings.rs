//! Settings in a draft: logins, and the places of backups, in whose labels the plan notes each place's state.

use super::Draft;
use crate::draft::writers::Planner;
use model::settings::{Setting, Value};
use model::{BackupPlace, Secret};
use state::Transaction;

impl Draft<'_> {
    /// True if the service's image is pulled with a login.
    pub fn has_login(&self, service: &model::Service) -> bool {
        // Boards get the login of the stored spec, which must not reach the registry of the previous image.
        let stored = self
            .view
            .service(&service.id)
            .map(|stored| stored.spec.registry());
        self.view.login_of(service).is_some()
            && (stored == Some(service.spec.registry()) || !self.is_held(&service.id))
    }

    /// The secret of a place, if the place is set up.
    pub fn backup_secret(&self, place: BackupPlace) -> Option<&Secret> {
        self.backup_secrets
            .get(&place)
            .or_else(|| self.view.backup_place(place))
    }

    /// A setting of a place.
    pub fn backup_setting<T: Value>(&self, place: BackupPlace, setting: Setting<T>) -> Option<T> {
        setting.get(&self.backup_secret(place)?.spec)
    }

    /// Sets or removes a setting of a place.
    pub fn set_backup_setting<T: Value + PartialEq>(
        &mut self,
        place: BackupPlace,
        setting: Setting<T>,
        value: Option<T>,
    ) {
        debug_assert_eq!(self.planner, Planner::Operations);
        let differs = |secret: &&Secret| setting.get(&secret.spec) != value;
        let Some(mut secret) = self.backup_secret(place).filter(differs).cloned() else {
            return;
        };
        setting.set(&mut secret.spec, value);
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
