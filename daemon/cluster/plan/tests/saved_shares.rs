//! An included share is saved by itself, and nothing that happens to its app reaches its files.

use crate::owner::home::{APP, Home, SERVICES, move_to, rehearsal};
use crate::rehearsals::copy_of;
use crate::simulated::{node_id, spec};
use management::*;
use model::settings::backup::REPOSITORY;
use model::{BackupPlace, Labels, Secret, Share, ShareWish};
use state::Transaction;

const SHARE: &str = "films";

/// An app whose `shop_web` writes to a share too.
pub fn with_share(seed: u64, is_included: bool) -> Home {
    let mut home = Home::new(seed, None);
    let wish = ShareWish {
        address: Some("nas:/films".to_owned()),
        ..ShareWish::default()
    };
    let share = Share::new(
        SHARE,
        wish.apply(None).unwrap(),
        Labels::new(),
        home.simulated.now,
    );
    home.simulated.commit(Transaction::new().create(share));

    for name in SERVICES {
        spec::change(
            &mut home.simulated,
            name,
            &["label:bramble.update.backup=volumes"],
        );
    }
    let mut words = vec!["mount=films"];
    words.extend(is_included.then_some("include=/mnt/films"));
    spec::change(&mut home.simulated, "shop_web", &words);
    home.until("the share", |home| {
        let tasks = home.running("shop_web");
        tasks.iter().any(|task| task.spec.mounts_volume(SHARE))
    });
    home.until_running();
    home
}

fn back_up(home: &mut Home, volumes: &[&str], place: BackupPlace) -> Result<(), String> {
    home.carry_out(&OperationSpec::Backup(Backup {
        volumes: volumes.iter().map(|name| (*name).to_owned()).collect(),
        place,
        ..Backup::default()
    }))
}

fn snapshots_of(home: &Home, name: &str) -> usize {
    let own = home.listing.iter().filter(|one| one.volume() == Some(name));
    own.filter(|one| one.is_whole()).count()
}

/// The backup fails for the share alone.
pub fn back_up_without_nas(home: &mut Home) {
    let before = ["rows", "photos"].map(|name| snapshots_of(home, name));
    home.unreadable = Some(SHARE);
    let error = back_up(home, &[], BackupPlace::First).unwrap_err();
    home.unreadable = None;

    assert_eq!(
        error,
        "failed: the backup is incomplete:\n  share films was not saved: nas does not answer"
    );
    assert!(snapshots_of(home, "rows") > before[0] && snapshots_of(home, "photos") > before[1]);
}

fn set_place(home: &mut Home, place: BackupPlace, location: &str) {
    let stored = home.simulated.view.backup_place(place).cloned();
    let mut secret = stored.clone().unwrap_or_else(|| Secret {
        id: "second".into(),
        ..Secret::default()
    });
    place.secret().clone_into(&mut secret.spec.name);
    REPOSITORY.set(&mut secret.spec, Some(location.to_owned()));

    let mut changes = Transaction::new();
    match stored {
        Some(_) => changes.update(secret),
        None => changes.create(secret),
    };
    home.simulated.commit(&changes);
}

#[test]
fn a_share_is_saved_only_if_it_is_included() {
    let home = &mut with_share(1, false);
    home.back_up_all();
    assert_eq!(snapshots_of(home, SHARE), 0);
    assert_eq!(home.status().unsaved, ["the share films"]);
    assert!(home.is_told("data-not-saved"));

    let error = back_up(home, &[SHARE], BackupPlace::First).unwrap_err();
    assert!(error.contains("no app includes the share films"), "{error}");
}

#[test]
fn an_included_share_is_saved_once_with_everything_with_its_app_and_by_name() {
    let home = &mut with_share(1, true);
    for (count, names) in [&[][..], &[APP], &[SHARE]].into_iter().enumerate() {
        back_up(home, names, BackupPlace::First).unwrap();
        assert_eq!(snapshots_of(home, SHARE), count + 1);
    }

    let status = home.status();
    assert!(status.saved_shares[0].last_backup.is_some() && status.unsaved.is_empty());
    assert!(!home.is_told("data-not-saved"));
}

#[test]
fn a_nas_that_is_away_holds_up_no_backup_update_or_move() {
    let home = &mut with_share(1, true);
    back_up_without_nas(home);

    home.unreadable = Some(SHARE);
    let update = home.publish(&["web"]);
    home.carry_out(&update).unwrap();
    let other = home.boards()[0] % 3 + 1;
    home.carry_out(&move_to(other)).unwrap();
}

#[test]
fn no_restore_and_no_rehearsal_reaches_the_share() {
    let home = &mut with_share(1, true);
    home.back_up_all();
    home.carry_out(&home.last_restore().unwrap()).unwrap();
    home.check_one_moment();
    home.until_running();

    let id = home.start(&rehearsal()).unwrap();
    assert!(!copy_of(home, &id, 2).mounts_volume(SHARE));
    home.follow(&id).unwrap();

    let restore = Restore {
        snapshot: "0".repeat(64),
        source: SHARE.to_owned(),
        volume: SHARE.to_owned(),
        node: node_id(1),
        replace: true,
        ..Restore::default()
    };
    let error = home.start(&OperationSpec::Restore(restore)).unwrap_err();
    assert!(error.contains("films is a share"), "{error}");

    home.restored.clear();
    let id = home.burn_down(["board-1", "board-2"]);
    home.follow(&id).unwrap();
    home.until_running();
    assert_eq!(home.restored.len(), 2);
}

#[test]
fn a_share_is_not_saved_into_itself_nor_with_the_repository_on_it() {
    let home = &mut with_share(1, true);
    set_place(home, BackupPlace::First, "share:films/backups");
    let error = back_up(home, &[], BackupPlace::First).unwrap_err();
    assert!(
        error.contains("the first place, which is on that share"),
        "{error}"
    );

    set_place(home, BackupPlace::Second, "sftp:nas:/backups");
    back_up(home, &[], BackupPlace::First).unwrap();
    assert_eq!(snapshots_of(home, SHARE), 0);

    let second = Backup {
        place: BackupPlace::Second,
        ..Backup::default()
    };
    let id = home.start(&OperationSpec::Backup(second)).unwrap();
    let excluded = |home: &Home| match &home.operation(&id).status.step.as_ref()?.action {
        Action::Backup(BackupStep::Save(save)) => save.scope.excluded.get(SHARE).cloned(),
        _ => None,
    };
    home.until("the share's step", |home| excluded(home).is_some());
    assert_eq!(Vec::from_iter(excluded(home).unwrap().patterns()), ["backups"]);
}
