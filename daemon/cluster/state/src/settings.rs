//! Lookups of the cluster's settings: see [`model::settings`].

use crate::View;
use model::settings::backup::{HELD, ID};
use model::settings::{Setting, Value, login};
use model::{BackupPlace, HeldSnapshot, Hidden, Secret, Service};

impl View {
    /// A setting of the cluster; none unless it is set.
    pub fn setting<T: Value>(&self, setting: Setting<T>) -> Option<T> {
        setting.get(&self.cluster()?.spec)
    }

    /// The secret of a place of backups, if the place is set up.
    pub fn backup_place(&self, place: BackupPlace) -> Option<&Secret> {
        self.secret_named(place.secret())
    }

    /// The held snapshots whose repository is one of the places, each with that place, the oldest first.
    pub fn held_snapshots(&self) -> Vec<(BackupPlace, HeldSnapshot)> {
        let held = self
            .backup_place(BackupPlace::First)
            .and_then(|first| HELD.get(&first.spec));
        let located = held.unwrap_or_default().0.into_iter().filter_map(|one| {
            let place = BackupPlace::ALL.into_iter().find(|place| {
                let id = self.backup_place(*place).and_then(|secret| ID.get(&secret.spec));
                one.repository.is_empty() || id.as_ref() == Some(&one.repository)
            })?;
            Some((place, one))
        });
        located.collect()
    }

    /// The cluster's login to a registry, as a value of `X-Registry-Auth`.
    pub fn registry_login(&self, registry: &str) -> Option<Hidden<String>> {
        login::header(&self.secret_named(&login::secret_name(registry))?.spec)
    }

    /// The login with which a service's image is pulled: its own, else the cluster's. Standalone containers have only their own.
    pub fn login_of(&self, service: &Service) -> Option<Hidden<String>> {
        match (&service.registry_auth, &service.standalone) {
            (None, None) => self.registry_login(service.spec.registry()),
            (own, _) => own.clone(),
        }
    }

    /// The secret with this name.
    pub fn secret_named(&self, name: &str) -> Option<&Secret> {
        self.secrets()
            .map(AsRef::as_ref)
            .find(|secret| secret.spec.name == name)
    }
}
