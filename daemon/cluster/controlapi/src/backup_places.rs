//! The places of backups. A place's key and its settings change in one transaction, so no failure leaves the cluster without them.

use crate::secrets_configs;
use model::backup_secret::{DAMAGED, FOREIGN, ID, REPOSITORY, label};
use model::errdefs::Error;
use model::{BackupPlace, Secret, SecretSpec, Timestamp};
use state::{Format, Transaction, View};

/// The secret of a place, if the place is set up.
pub fn secret(view: &View, place: BackupPlace) -> Option<&Secret> {
    view.secrets()
        .find(|secret| secret.spec.name == place.secret())
        .map(AsRef::as_ref)
}

/// Sets the place whose secret has the spec's name, and keeps its schedule. `id`: for the secret, if the place is new.
///
/// # Errors
/// [`Error`] if the spec is not that of a place, or a second place can't be added.
pub fn set(view: &View, id: &str, spec: SecretSpec, now: Timestamp) -> Result<Transaction, Error> {
    let wanted = spec.labels.clone().unwrap_or_default();
    let place =
        BackupPlace::of_secret(&spec.name).filter(|_| wanted.contains_key(REPOSITORY) && spec.data.is_some());
    let place = place
        .ok_or_else(|| Error::invalid("a place of backups needs its secret's name, a location and a key"))?;
    let has_repository =
        |secret: &&Secret| label(secret, ID).is_some_and(|id| Some(id) == wanted.get(ID).map(String::as_str));
    let mut transaction = Transaction::new();
    match place {
        // The second place becomes the first, as after the loss of the first.
        BackupPlace::First => {
            if let Some(second) = secret(view, BackupPlace::Second).filter(has_repository) {
                transaction.remove(second.clone());
            }
        }
        BackupPlace::Second => check_second(view, &has_repository)?,
    }
    let Some(old) = secret(view, place) else {
        transaction
            .changes
            .extend(secrets_configs::create::<Secret>(view, id, spec, now)?.changes);
        return Ok(transaction);
    };
    let mut new = old.clone();
    let labels = new.spec.labels.get_or_insert_default();
    labels.retain(|name, _| name != FOREIGN && name != ID && (name != DAMAGED || has_repository(&old)));
    labels.extend(wanted.clone());
    (new.spec.data, new.meta.updated_at) = (spec.data, now);
    transaction.update(new);
    Ok(transaction)
}

fn check_second(view: &View, has_repository: &dyn Fn(&&Secret) -> bool) -> Result<(), Error> {
    let first =
        secret(view, BackupPlace::First).ok_or_else(|| Error::precondition(BackupPlace::First.missing()))?;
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
    use model::backup_secret::{SCHEDULE, data, key_and_access};

    fn with(view: &View, place: BackupPlace, labels: &[(&str, &str)], key: &str) -> Result<View, Error> {
        let spec = SecretSpec {
            name: place.secret().to_owned(),
            labels: Some(
                labels
                    .iter()
                    .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                    .collect(),
            ),
            data: Some(data(key, &serde_json::Value::Null)),
            ..SecretSpec::default()
        };
        let transaction = set(view, place.secret(), spec, Timestamp::UNIX_EPOCH)?;
        Ok(view.apply(view.index() + 1, &transaction)?)
    }

    #[test]
    fn another_place_keeps_the_schedule_and_the_second_can_become_the_first() {
        let usb = [
            (REPOSITORY, "a:/usb"),
            (ID, "1"),
            (SCHEDULE, "0 3 * * *"),
            (DAMAGED, "a pack"),
        ];
        let nas = [(REPOSITORY, "sftp:nas:/"), (ID, "2")];
        with(&View::default(), BackupPlace::Second, &nas, "two").unwrap_err();
        let view = with(&View::default(), BackupPlace::First, &usb, "one").unwrap();
        with(&view, BackupPlace::Second, &usb, "one").unwrap_err();
        let view = with(&view, BackupPlace::Second, &nas, "two").unwrap();
        let view = with(&view, BackupPlace::First, &nas, "two").unwrap();
        let first = secret(&view, BackupPlace::First).unwrap();
        assert_eq!(
            [ID, SCHEDULE, DAMAGED].map(|name| label(first, name)),
            [Some("2"), Some("0 3 * * *"), None]
        );
        assert_eq!(key_and_access(first).unwrap().0, "two");
        assert_eq!(secret(&view, BackupPlace::Second), None);
    }
}
