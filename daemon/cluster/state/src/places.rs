//! The places of backups. A place is a secret with its settings, and a [`PlaceRecord`] with its status.
//!
//! A place without a record has its status in the secret's labels, as earlier releases store it. Only this module tells
//! the two forms apart.

use crate::{Transaction, View};
use management::places::{HeldSnapshot, PlaceRecord, PlaceStatus};
use model::settings::backup::ID;
use model::{BackupPlace, Meta, Secret};
use std::borrow::Cow;

impl View {
    /// The secret of a place of backups, if the place is set up. For its status, see [`Self::place_status`].
    pub fn backup_place(&self, place: BackupPlace) -> Option<&Secret> {
        self.secret_named(place.secret())
    }

    /// The status of a place; the default if the place is not set up.
    pub fn place_status(&self, place: BackupPlace) -> Cow<'_, PlaceStatus> {
        let Some(secret) = self.backup_place(place) else {
            return Cow::default();
        };

        match self.place_record(&secret.id) {
            Some(record) => Cow::Borrowed(&record.status),
            None => Cow::Owned(PlaceStatus::of_labels(&secret.spec)),
        }
    }

    /// Any secret as the API shows it: that of a place has the status among its labels.
    pub fn with_status_labels(&self, secret: &Secret) -> Secret {
        let mut shown = secret.clone();
        if let Some(record) = self.place_record(&secret.id) {
            record.status.write_labels(&mut shown.spec);
        }
        shown
    }

    /// The update of any secret that has the form of [`Self::with_status_labels`].
    pub fn update_from_labels(&self, shown: Secret) -> Transaction {
        if self.place_record(&shown.id).is_some() {
            let status = PlaceStatus::of_labels(&shown.spec);
            return self.update_place(shown, status, true);
        }

        let mut transaction = Transaction::new();
        transaction.update(shown);
        transaction
    }

    /// The update of a place's secret and status. With `may_create_record`, a status leaves the labels for good; the
    /// caller must know that all managers read that format.
    pub fn update_place(
        &self,
        mut secret: Secret,
        status: PlaceStatus,
        may_create_record: bool,
    ) -> Transaction {
        let mut transaction = Transaction::new();
        let stored = self.place_record(&secret.id);

        if stored.is_none() && !may_create_record {
            status.write_labels(&mut secret.spec);
            transaction.update(secret);
            return transaction;
        }

        let mut record = PlaceRecord {
            secret: secret.id.clone(),
            meta: Meta::new(secret.meta.updated_at),
            status,
        };
        match stored {
            Some(stored) if stored.status == record.status => {}
            Some(stored) => {
                record.meta.version = stored.meta.version;
                record.meta.created_at = stored.meta.created_at;
                transaction.update(record);
            }
            None => {
                transaction.create(record);
            }
        }

        PlaceStatus::default().write_labels(&mut secret.spec);
        transaction.update(secret);
        transaction
    }

    /// The held snapshots whose repository is one of the places, each with that place, the oldest first.
    pub fn held_snapshots(&self) -> Vec<(BackupPlace, HeldSnapshot)> {
        let locate = |held: &HeldSnapshot| {
            let place = BackupPlace::ALL.into_iter().find(|place| {
                let id = self.backup_place(*place).and_then(|secret| ID.get(&secret.spec));
                held.repository.is_empty() || id.as_ref() == Some(&held.repository)
            })?;
            Some((place, held.clone()))
        };

        let status = self.place_status(BackupPlace::First);
        status.held.0.iter().filter_map(locate).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Format;

    const FAILED: &str = "bramble.backup.failed";

    fn after(view: &View, transaction: &Transaction) -> View {
        view.apply(view.index() + 1, transaction).unwrap()
    }

    fn secret(view: &View) -> Secret {
        view.backup_place(BackupPlace::First).unwrap().clone()
    }

    /// A place as 5eaef471 has stored it.
    fn with_labels() -> View {
        let mut secret = Secret::default();
        BackupPlace::First.secret().clone_into(&mut secret.spec.name);
        secret.spec.labels = Some([(FAILED.to_owned(), "the disk is full".to_owned())].into());

        after(&View::default(), Transaction::new().create(secret))
    }

    fn with_attempt(view: &View, may_create_record: bool) -> View {
        let mut status = view.place_status(BackupPlace::First).into_owned();
        status.failed_attempts += 1;

        after(view, &view.update_place(secret(view), status, may_create_record))
    }

    #[test]
    fn both_forms_look_the_same() {
        let older = with_attempt(&with_labels(), false);
        let newer = with_attempt(&with_labels(), true);

        assert_eq!((older.format(), newer.format()), (Format::First, Format::Facts));
        assert_eq!(secret(&newer).spec.labels, Some(model::Labels::new()));
        assert_eq!(newer.with_status_labels(&secret(&newer)), secret(&older));
        assert_eq!(
            newer.place_status(BackupPlace::First),
            older.place_status(BackupPlace::First)
        );
    }

    #[test]
    fn a_script_writes_labels_into_the_record() {
        let view = with_attempt(&with_labels(), true);
        let mut shown = view.with_status_labels(&secret(&view));
        shown.spec.labels.as_mut().unwrap().remove(FAILED);

        let view = after(&view, &view.update_from_labels(shown));
        let status = view.place_status(BackupPlace::First);
        assert_eq!((status.failure.as_deref(), status.failed_attempts), (None, 1));
    }

    #[test]
    fn labels_that_were_read_before_a_change_of_the_status_are_stale() {
        let view = with_attempt(&with_labels(), true);
        let shown = view.with_status_labels(&secret(&view));

        let view = with_attempt(&view, true);
        view.apply(view.index() + 1, &view.update_from_labels(shown))
            .unwrap_err();
    }
}
