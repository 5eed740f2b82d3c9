//! Settings in a draft: logins, and the places of backups, with their status.

use super::Draft;
use crate::draft::writers::Planner;
use management::places::PlaceStatus;
use model::settings::{Setting, Value};
use model::{BackupPlace, Secret};
use state::{Format, Transaction};
use std::borrow::Cow;

/// A place of backups that the plan has changed.
pub(super) struct EditedPlace {
    secret: Secret,
    status: PlaceStatus,
}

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
        match self.edited_places.get(&place) {
            Some(edited) => Some(&edited.secret),
            None => self.view.backup_place(place),
        }
    }

    /// A setting of a place.
    pub fn backup_setting<T: Value>(&self, place: BackupPlace, setting: Setting<T>) -> Option<T> {
        setting.get(&self.backup_secret(place)?.spec)
    }

    /// The status of a place; the default if the place is not set up.
    pub fn place_status(&self, place: BackupPlace) -> Cow<'_, PlaceStatus> {
        match self.edited_places.get(&place) {
            Some(edited) => Cow::Borrowed(&edited.status),
            None => self.view.place_status(place),
        }
    }

    /// Sets or removes a setting of a place.
    pub fn set_backup_setting<T: Value + PartialEq>(
        &mut self,
        place: BackupPlace,
        setting: Setting<T>,
        value: Option<T>,
    ) {
        if self.backup_setting(place, setting) != value {
            self.edit_place(place, |edited| setting.set(&mut edited.secret.spec, value));
        }
    }

    /// Changes the status of a place, if the place is set up.
    pub fn edit_place_status(&mut self, place: BackupPlace, change: impl FnOnce(&mut PlaceStatus)) {
        let old = self.place_status(place);
        let mut new = PlaceStatus::clone(&old);
        change(&mut new);

        if new != *old {
            self.edit_place(place, |edited| edited.status = new);
        }
    }

    fn edit_place(&mut self, place: BackupPlace, change: impl FnOnce(&mut EditedPlace)) {
        debug_assert_eq!(self.planner, Planner::Operations);
        let Some(secret) = self.backup_secret(place).cloned() else {
            return;
        };

        let status = self.place_status(place).into_owned();
        let mut edited = EditedPlace { secret, status };
        change(&mut edited);

        edited.secret.meta.updated_at = self.now;
        self.edited_places.insert(place, edited);
        self.edits += 1;
    }

    pub(super) fn finish_places(&mut self, changes: &mut Transaction) {
        for EditedPlace { secret, status } in std::mem::take(&mut self.edited_places).into_values() {
            let may_create_record = self.manager_before(Format::Facts).is_none();
            let update = self.view.update_place(secret, status, may_create_record);
            changes.changes.extend(update.changes);
        }

        for record in self.view.place_records() {
            if self.view.secret(&record.secret).is_none() {
                changes.remove((**record).clone());
            }
        }
    }
}
