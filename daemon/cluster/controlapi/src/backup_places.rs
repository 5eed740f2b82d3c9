//! The places of backups. A place's key and its settings change in one transaction, so no failure leaves the cluster without them.

use crate::secrets_configs;
use management::places::{HoldRelease, PlaceStatus};
use model::errdefs::Error;
use model::settings::Labelled as _;
use model::settings::backup::{ID, REPOSITORY};
use model::{BackupPlace, Meta, Secret, SecretSpec, Share, ShareLocation, Timestamp, Version};
use state::{Format, Transaction, View};

/// Sets the place whose secret has the spec's name, and keeps its schedule. `id`: for the secret, if the place is new.
///
/// # Errors
/// [`Error`] if the spec is not that of a place, its share does not exist, or a second place can't be added.
pub fn set(view: &View, id: &str, spec: SecretSpec, now: Timestamp) -> Result<Transaction, Error> {
    let text = REPOSITORY.get(&spec).unwrap_or_default();
    if let Some(location) = ShareLocation::parse(&text).filter(|one| view.share(one.share).is_none()) {
        return Err(Error::not_found(format!("share {}", location.share)));
    }
    write(view, id, spec, now)
}

/// Sets the place of a restored store: that from which it was read. `share`: the place's share, by which the new boards reach it.
///
/// # Errors
/// As for [`set`].
pub fn set_restored(
    view: &View,
    id: &str,
    (mut spec, share): (SecretSpec, Option<Share>),
    now: Timestamp,
) -> Result<Transaction, Error> {
    let text = REPOSITORY.get(&spec).unwrap_or_default();
    let Some((location, share)) = ShareLocation::parse(&text).zip(share) else {
        return set(view, id, spec, now);
    };

    // The saved share had this place, or has these files: only its address or login may have changed since.
    let is_same = |saved: &Share| {
        let had_place =
            |place| at(view, place).is_some_and(|old| ShareLocation::parse(&old) == Some(location));
        BackupPlace::ALL.into_iter().any(had_place) || saved.source.address() == share.source.address()
    };
    if let Some(saved) = view.share(location.share).filter(|saved| is_same(saved)) {
        let mut changed = Share::clone(saved);
        changed.set_source(share.source);
        let mut transaction = write(view, id, spec, now)?;
        transaction.update(changed);
        return Ok(transaction);
    }

    // Apps of the saved cluster may mean other files by that name.
    let name = free_name(view, location.share);
    let renamed = ShareLocation {
        share: &name,
        ..location
    };
    REPOSITORY.set(&mut spec, Some(renamed.to_string()));
    let mut transaction = write(view, id, spec, now)?;
    transaction.create(Share {
        name,
        meta: Meta::new(now),
        ..share
    });
    Ok(transaction)
}

/// The name itself if no share or volume has it, else `NAME-2` or a later number.
fn free_name(view: &View, name: &str) -> String {
    let is_taken = |name: &str| {
        view.share(name).is_some()
            || view.local_volume(name).is_some()
            || view.volumes().any(|volume| volume.spec.name == name)
    };

    let (mut free, mut number) = (name.to_owned(), 1);
    while is_taken(&free) {
        number += 1;
        free = format!("{name}-{number}");
    }
    free
}

fn at(view: &View, place: BackupPlace) -> Option<String> {
    REPOSITORY.get(&view.backup_place(place)?.spec)
}

/// Refuses the removal of a share that has a place of backups.
pub(crate) fn check_not_on_share(view: &View, name: &str) -> Result<(), Error> {
    let is_there = |place: &BackupPlace| {
        at(view, *place).is_some_and(|text| ShareLocation::parse(&text).is_some_and(|one| one.share == name))
    };
    let advice = match BackupPlace::ALL.into_iter().find(is_there) {
        None => return Ok(()),
        Some(BackupPlace::First) => "choose another place first (bramble backup init)",
        Some(BackupPlace::Second) => "give that place up first (bramble backup init --second off)",
    };
    Err(Error::Conflict(format!(
        "backups go to the share {name}: {advice}"
    )))
}

fn write(view: &View, id: &str, spec: SecretSpec, now: Timestamp) -> Result<Transaction, Error> {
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

    fn share(address: &str, password: &str) -> Share {
        let wish = model::ShareWish {
            address: Some(address.to_owned()),
            user: Some("pi".to_owned()),
            password: Some(model::Hidden::new(password.to_owned())),
            options: None,
        };
        Share::new(
            "nas",
            wish.apply(None).unwrap(),
            model::Labels::new(),
            Timestamp::UNIX_EPOCH,
        )
    }

    fn with_share(share: Share) -> View {
        let (view, mut transaction) = (View::default(), Transaction::new());
        transaction.create(share);
        view.apply(view.index() + 1, &transaction).unwrap()
    }

    fn restored(saved: &View, location: &str, share: Share) -> View {
        let labels = [(REPOSITORY.label.to_owned(), location.to_owned())].into();
        let spec = secret(BackupPlace::First, labels, "key", &serde_json::Value::Null);
        let transaction = set_restored(saved, "id", (spec, Some(share)), Timestamp::UNIX_EPOCH).unwrap();
        saved.apply(saved.index() + 1, &transaction).unwrap()
    }

    #[test]
    fn a_place_needs_its_share_and_keeps_it() {
        let place = [(REPOSITORY.label, "share:nas/pi")];
        with(&View::default(), BackupPlace::First, &place, "key").unwrap_err();

        let view = with_share(share("//old/backups", "old"));
        check_not_on_share(&view, "nas").unwrap();
        let view = with(&view, BackupPlace::First, &place, "key").unwrap();
        check_not_on_share(&view, "nas").unwrap_err();
        check_not_on_share(&view, "films").unwrap();
    }

    #[test]
    fn a_restored_store_reaches_its_place_by_todays_address_and_password() {
        let today = share("//new/backups", "new");
        let place = [(REPOSITORY.label, "share:nas/pi")];
        let saved = with_share(share("//old/backups", "old"));
        let saved = with(&saved, BackupPlace::First, &place, "key").unwrap();

        for saved in [saved, View::default()] {
            let view = restored(&saved, "share:nas/pi", today.clone());
            assert_eq!(view.share("nas").unwrap().source, today.source);
            assert_eq!(at(&view, BackupPlace::First).unwrap(), "share:nas/pi");
        }
    }

    #[test]
    fn a_restore_points_no_app_at_the_share_of_the_backups() {
        let (films, today) = (share("//nas/films", "old"), share("//nas/backups", "new"));
        let view = restored(&with_share(films.clone()), "share:nas/pi", today.clone());

        assert_eq!(view.share("nas").unwrap().source, films.source);
        assert_eq!(view.share("nas-2").unwrap().source, today.source);
        assert_eq!(at(&view, BackupPlace::First).unwrap(), "share:nas-2/pi");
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
