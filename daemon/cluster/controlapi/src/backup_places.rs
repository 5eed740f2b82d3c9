//! The places of backups. A place's key and its settings change in one transaction, so no failure leaves the cluster without them.

use crate::secrets_configs;
use model::errdefs::Error;
use model::settings::Labelled as _;
use model::settings::backup::{APPEND_ONLY, DAMAGED, FOREIGN, ID, REPOSITORY, UNREPAIRED};
use model::{BackupPlace, Secret, SecretSpec, Timestamp};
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
    let mut new = old.clone();
    FOREIGN.set(&mut new.spec, None);
    ID.set(&mut new.spec, None);
    APPEND_ONLY.set(&mut new.spec, None);
    if !has_repository(&old) {
        DAMAGED.set(&mut new.spec, None);
        UNREPAIRED.set(&mut new.spec, None);
    }
    new.spec.labels_mut().extend(wanted.clone());
    (new.spec.data, new.meta.updated_at) = (spec.data, now);
    transaction.update(new);
    Ok(transaction)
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
            (DAMAGED.label, "a pack"),
        ];
        let nas = [(REPOSITORY.label, "sftp:nas:/"), (ID.label, "2")];
        with(&View::default(), BackupPlace::Second, &nas, "two").unwrap_err();
        let view = with(&View::default(), BackupPlace::First, &usb, "one").unwrap();
        with(&view, BackupPlace::Second, &usb, "one").unwrap_err();
        let view = with(&view, BackupPlace::Second, &nas, "two").unwrap();
        let view = with(&view, BackupPlace::First, &nas, "two").unwrap();
        let first = view.backup_place(BackupPlace::First).unwrap();
        assert_eq!(
            [ID, SCHEDULE, DAMAGED].map(|setting| setting.get(&first.spec)),
            [Some("2".to_owned()), Some("0 3 * * *".to_owned()), None]
        );
        assert_eq!(key_and_access(&first.spec).unwrap().0, "two");
        assert_eq!(view.backup_place(BackupPlace::Second), None);
    }
}
