//! The places of backups. A place's key and its settings change in one transaction, so no failure leaves the cluster without them.

use crate::secrets_configs;
use management::places::{HoldRelease, PlaceStatus};
use model::errdefs::Error;
use model::settings::Labelled as _;
use model::settings::backup::{ID, REPOSITORY};
use model::{BackupPlace, Secret, SecretSpec, Timestamp, Version};
use state::{Format, Transaction, View};

/// Sets the place whose secret has the spec's name, and keeps its schedule. `id`: for the secret, if the place is new.
///
/// # Errors
/// [`Error`] if the spec is not that of a place, or a second place can't be added.
pub fn set(view: &View, id: &str, spec: SecretSpec, now: Timestamp) -> Result<Transaction, Error> {
    let wanted = spec.labels.clone().unwrap_or_default();
    let place =
        BackupPlace::of_secret(&spec.name).filter(|_| REPOSITORY.is_set(&wanted) && spec.data.is_some());
    let place = place
        .ok_or_else(|| Error::invalid("a place of backups needs its secret's name, a location and a key"))?;
    let has_repository = |secret: &&Secret| ID.is_set(&wanted) && ID.get(&secret.spec) == ID.get(&wanted);
    let mut transaction = Transaction::new();
    match place {
        // The second place becomes the first, as after the loss of the first.
        BackupPlace::First => {
            if let Some(second) = view.backup_place(BackupPlace::Second).filter(has_repository) {
                transaction.remove(second.clone());
            }
        }
        BackupPlace::Second => check_second(view, &has_repository)?,
    }
    let Some(old) = view.backup_place(place) else {
        transaction
            .changes
            .extend(secrets_configs::create::<Secret>(view, id, spec, now)?.changes);
        return Ok(transaction);
    };

    // What was known of the old location and repository says nothing about the new ones.
    let mut new = view.with_status_labels(old);
    ID.set(&mut new.spec, None);
    PlaceStatus::edit_labels(&mut new.spec, |status| {
        status.foreign_backup = None;
        status.is_append_only = false;
        if !has_repository(&old) {
            status.damage = None;
            status.is_unrepaired = false;
        }
    });

    new.spec.labels_mut().extend(wanted.clone());
    new.spec.data = spec.data;
    new.meta.updated_at = now;
    transaction.changes.extend(view.update_from_labels(new).changes);
    Ok(transaction)
}

/// Ends holds, unless the first place has changed since the version at which the user has seen them.
pub(crate) fn release(
    view: &View,
    seen: Version,
    wish: &HoldRelease,
    now: Timestamp,
) -> Result<Transaction, Error> {
    let missing = || Error::NotFound(BackupPlace::First.missing().to_owned());
    let mut secret = view.backup_place(BackupPlace::First).ok_or_else(missing)?.clone();
    if secret.meta.version != seen {
        return Err(Error::out_of_sequence());
    }

    let old = view.place_status(BackupPlace::First);
    let mut new = PlaceStatus::clone(&old);
    new.release(wish);
    if new == *old {
        return Ok(Transaction::new());
    }

    secret.meta.updated_at = now;
    Ok(view.update_place(secret, new, false))
}

fn check_second(view: &View, has_repository: &dyn Fn(&&Secret) -> bool) -> Result<(), Error> {
    let first = view
        .backup_place(BackupPlace::First)
        .ok_or_else(|| Error::precondition(BackupPlace::First.missing()))?;
    if has_repository(&first) {
        return Err(Error::invalid(
            "this repository is the first place already: choose another disk or server",
        ));
    }
    // An earlier release would let the role deploy read the second place's key.
    view.manager_before(Format::Apps).map_or(Ok(()), |node| {
        let board = &node.description.hostname;
        Err(Error::precondition(format!(
            "{board} runs an older release, which has no second place: update it first (bramble update)"
        )))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::settings::backup::{SCHEDULE, key_and_access, secret};

    fn with(view: &View, place: BackupPlace, labels: &[(&str, &str)], key: &str) -> Result<View, Error> {
        let labels = labels
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
        let spec = secret(place, labels.collect(), key, &serde_json::Value::Null);
        let transaction = set(view, place.secret(), spec, Timestamp::UNIX_EPOCH)?;
        Ok(view.apply(view.index() + 1, &transaction)?)
    }

    #[test]
    fn another_place_keeps_the_schedule_and_the_second_can_become_the_first() {
        let usb = [
            (REPOSITORY.label, "a:/usb"),
            (ID.label, "1"),
            (SCHEDULE.label, "0 3 * * *"),
            ("bramble.backup.damaged", "a pack"),
        ];
        let nas = [(REPOSITORY.label, "sftp:nas:/"), (ID.label, "2")];
        with(&View::default(), BackupPlace::Second, &nas, "two").unwrap_err();
        let view = with(&View::default(), BackupPlace::First, &usb, "one").unwrap();
        with(&view, BackupPlace::Second, &usb, "one").unwrap_err();
        let view = with(&view, BackupPlace::Second, &nas, "two").unwrap();
        let view = with(&view, BackupPlace::First, &nas, "two").unwrap();
        let first = view.backup_place(BackupPlace::First).unwrap();
        assert_eq!(
            [ID, SCHEDULE].map(|setting| setting.get(&first.spec)),
            [Some("2".to_owned()), Some("0 3 * * *".to_owned())]
        );
        assert_eq!(view.place_status(BackupPlace::First).damage, None);
        assert_eq!(key_and_access(&first.spec).unwrap().0, "two");
        assert_eq!(view.backup_place(BackupPlace::Second), None);
    }
}
