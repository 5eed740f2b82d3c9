//! A folder of a board is part of its app's moment if a label includes it, and is named if none does.

use crate::owner::home::{Home, rehearsal};
use crate::rehearsals::{copy_of, edit};
use crate::simulated::spec;
use ::spec::{EXCLUDE_LABEL, INCLUDE_LABEL};
use bramble_plan::review;
use management::*;
use model::AccessRole;

const FOLDER: &str = "/srv/mail";

/// An app whose `shop_web` writes to a folder too.
pub fn with_folder(mut home: Home, label: &str, paths: &str) -> Home {
    edit(&mut home, "shop_web", |container| {
        container.labels = Some([(label.to_owned(), paths.to_owned())].into());
    });
    spec::change(&mut home.simulated, "shop_web", &["mount=/srv/mail"]);
    home.until("the folder", |home| {
        home.simulated.view.local_volume(FOLDER).is_some()
    });
    home.until_running();
    home
}

fn home_with(label: &str, paths: &str) -> Home {
    with_folder(Home::new(1, Some(2)), label, paths)
}

#[test]
fn unsaved_data_is_named_and_an_exclusion_needs_all_its_apps() {
    let home = &mut home_with(EXCLUDE_LABEL, "/mnt/photos/thumbs");
    let id = home.start(&OperationSpec::Backup(Backup::default())).unwrap();
    home.follow(&id).unwrap();
    let notes = home.operation(&id).status.notes.join("\n");
    assert!(
        notes.contains("the folder /srv/mail, thumbs in photos (excluded)"),
        "{notes}"
    );
    spec::create(&mut home.simulated, "viewer", &["ro=photos"]);
    assert_eq!(home.status().unsaved, ["the folder /srv/mail"]);
}

#[test]
fn a_restore_tells_the_board_todays_exclusions() {
    let home = &mut Home::new(1, Some(2));
    home.back_up();
    edit(home, "shop_web", |container| {
        container.labels = Some([(EXCLUDE_LABEL.to_owned(), "/mnt/photos/films".to_owned())].into());
    });
    home.until_running();

    let id = home.start(&home.last_restore().unwrap()).unwrap();
    let staged = |home: &Home| match &home.operation(&id).status.step.as_ref()?.action {
        Action::Backup(BackupStep::Stage(staging)) => Some(staging.volumes.clone()),
        _ => None,
    };
    home.until("the staging", |home| staged(home).is_some());

    for restore in staged(home).unwrap() {
        let expected = Vec::from_iter((restore.volume == "photos").then_some("films"));
        assert_eq!(Vec::from_iter(restore.excluded.patterns()), expected);
    }
}

#[test]
fn an_included_folder_is_restored_and_rehearsed_with_its_app() {
    let home = &mut home_with(INCLUDE_LABEL, "/mnt/srv/mail");
    home.back_up();
    assert!(home.status().left_out.is_empty());
    home.carry_out(&home.last_restore().unwrap()).unwrap();
    home.until_running();
    assert_eq!(home.restored.len(), 3);
    let id = home.start(&rehearsal()).unwrap();
    let copy = copy_of(home, &id, 2);
    assert_eq!(copy.volumes().filter(|name| is_of_rehearsal(name)).count(), 2);
}

#[test]
fn an_included_folder_comes_back_after_a_fire() {
    let home = &mut home_with(INCLUDE_LABEL, "/mnt/srv/mail");
    home.back_up_all();
    let id = home.burn_down(["board-1", "board-2"]);
    home.follow(&id).unwrap();
    home.until_running();
    assert_eq!(home.restored.len(), 3);
}

#[test]
fn a_part_of_an_included_folder_follows_that_folder_after_a_fire() {
    let home = &mut home_with(INCLUDE_LABEL, "/mnt/srv/mail");
    spec::change(&mut home.simulated, "shop_mail", &["mount=/srv/mail/sent"]);
    home.until_running();

    home.back_up_all();
    let id = home.burn_down(["board-1", "board-2"]);
    home.follow(&id).unwrap();
    home.until_running();
    assert_eq!(home.board_of("shop_mail"), home.board_of("shop_web"));
}

#[test]
fn only_an_administrator_takes_data_out_of_the_backups() {
    let home = &mut home_with(INCLUDE_LABEL, "/mnt/srv/mail");
    let before = home.simulated.view.clone();
    edit(home, "shop_web", |container| {
        container.labels = Some([(EXCLUDE_LABEL.to_owned(), "/mnt/photos".to_owned())].into());
    });
    assert_eq!(verdicts(home, &before, AccessRole::Admin), [Verdict::Caution; 2]);
    assert_eq!(verdicts(home, &before, AccessRole::Deploy), [Verdict::Refusal; 2]);
}

#[test]
fn a_folder_within_that_of_another_service_is_refused() {
    let home = &mut home_with(INCLUDE_LABEL, "/mnt/srv/mail");
    spec::change(&mut home.simulated, "shop_mail", &["mount=/srv/mail/sent"]);
    let before = home.simulated.view.clone();
    edit(home, "shop_mail", |container| {
        container.labels = Some([(INCLUDE_LABEL.to_owned(), "/mnt/srv/mail/sent".to_owned())].into());
    });
    assert_eq!(verdicts(home, &before, AccessRole::Admin), [Verdict::Refusal]);
}

#[test]
fn a_failed_update_offers_the_folder_with_the_volumes() {
    let home = &mut home_with(INCLUDE_LABEL, "/mnt/srv/mail");
    let update = home.publish(&["web"]);
    home.bad_releases.insert(home.releases["web"]);
    assert!(home.carry_out(&update).unwrap_err().contains("rolled back"));
    home.until_running();
    home.carry_out(&home.offered_restore()).unwrap();
    assert_eq!(home.restored.len(), 3);
    home.check_one_moment();
}

/// The review's verdicts on what backups save, for the changes since `before`.
fn verdicts(home: &mut Home, before: &state::View, role: AccessRole) -> Vec<Verdict> {
    let one = &mut home.simulated;
    let change = review::Proposal {
        app: "shop",
        before,
        after: &one.view,
        reports: &one.reports,
        origin: &review::Origin {
            role,
            ..Default::default()
        },
        recorded: &review::Places::new(),
        skips_backup: false,
    };
    let mut found = review::review(&change, one.now, &mut one.rng).consequences;
    found.retain(|consequence| consequence.kind == ConsequenceKind::BackupScope);
    found.iter().map(|consequence| consequence.verdict).collect()
}
