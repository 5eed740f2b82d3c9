//! The rules that all operations share: claims, the wait for a board, and the order in which an app stops.

use crate::owner::home::{APP, Home, SERVICES, move_to, protection, removal};
use crate::simulated::{node_id, spec};
use jiff::SignedDuration;
use management::*;
use model::*;
use state::Format;

/// An app on board 2 that has a backup. Further jobs take half a minute.
fn slow_home() -> Home {
    let mut home = Home::new(1, Some(2));
    home.back_up();
    home.jobs.seconds = (30, 30);
    home
}

fn backup_of(name: &str) -> OperationSpec {
    OperationSpec::Backup(Backup {
        volumes: vec![name.to_owned()],
        ..Backup::default()
    })
}

/// The restore of a volume under another name, on the app's board.
fn restore_of_copy() -> OperationSpec {
    OperationSpec::Restore(Restore {
        snapshot: format!("{:064}", 0),
        source: "photos".to_owned(),
        volume: "copy".to_owned(),
        node: node_id(2),
        ..Restore::default()
    })
}

fn start(home: &mut Home, spec: &OperationSpec) -> OperationId {
    let id = home.start(spec).unwrap();
    home.pass(8);
    id
}

fn waiting(home: &Home, id: &OperationId) -> Waiting {
    home.operation(id).status.waiting.clone().unwrap_or_default()
}

#[test]
fn a_backup_yields_to_a_restore_and_resumes() {
    let home = &mut slow_home();
    let spec = home.last_restore().unwrap();
    let (backup, restore) = (start(home, &backup_of(APP)), start(home, &spec));
    assert_eq!(waiting(home, &backup).operation.as_ref(), Some(&restore));
    home.follow(&restore).unwrap();
    home.follow(&backup).unwrap();
    assert!(home.saved_mixtures.is_empty());
}

#[test]
fn an_app_runs_while_its_restore_is_queued() {
    let home = &mut slow_home();
    let spec = home.last_restore().unwrap();
    start(home, &restore_of_copy());
    let restore = start(home, &spec);
    assert_eq!(
        waiting(home, &restore).message,
        "waiting for \"restore copy on board-2\": board-2 runs one backup job at a time"
    );
    let commits = home.simulated.commits;
    home.pass(5);
    assert_eq!(home.simulated.commits, commits, "a queued operation writes");
    assert_eq!(SERVICES.map(|name| home.running(name).len()), [1; 3]);
    assert!(
        home.start(&move_to(1))
            .unwrap_err()
            .contains("\"restore the data of shop\" is under way")
    );
    home.follow(&restore).unwrap();
}

#[test]
fn equal_backups_are_merged_only_while_they_wait() {
    let home = &mut slow_home();
    let [running, queued, merged] = [APP, APP, "rows"].map(|name| start(home, &backup_of(name)));
    assert!(running != queued && queued == merged);
    assert_ne!(
        home.start(&OperationSpec::Backup(Backup::default())).unwrap(),
        queued
    );
    home.follow(&queued).unwrap();
}

#[test]
fn a_restore_outlasts_a_restart_of_its_board_but_not_the_loss() {
    let home = &mut slow_home();
    let restore = start(home, &restore_of_copy());
    home.simulated.board_is(2, NodeState::Down);
    home.simulated.pass(SignedDuration::from_mins(9));
    assert_eq!(
        waiting(home, &restore).message,
        "waiting for board-2, which does not answer"
    );
    home.simulated.board_is(2, NodeState::Ready);
    home.follow(&restore).unwrap();

    let restore = start(home, &restore_of_copy());
    home.simulated.board_is(2, NodeState::Down);
    home.simulated.pass(SignedDuration::from_mins(11));
    let status = &home.operation(&restore).status;
    assert_eq!(
        (status.state, status.error_kind),
        (OperationState::Failed, Some(FailureKind::BoardLost))
    );
}

#[test]
fn a_step_that_fails_while_the_repositorys_board_restarts_is_repeated() {
    let home = &mut slow_home();
    let mut secret = Secret::clone(home.simulated.view.secrets().next().unwrap());
    let labels = secret.spec.labels.get_or_insert_default();
    labels.insert(
        settings::backup::REPOSITORY.label.to_owned(),
        "board-3:/mnt/usb".to_owned(),
    );
    home.simulated.commit(state::Transaction::new().update(secret));
    let restore = start(home, &restore_of_copy());
    home.simulated.board_is(3, NodeState::Down);
    home.unreadable = Some("copy");
    home.pass(40);
    home.simulated.board_is(3, NodeState::Ready);
    home.unreadable = None;
    home.follow(&restore).unwrap();
}

#[test]
fn a_half_restored_app_stays_down_and_unsaved_even_if_it_is_installed_again() {
    let home = &mut Home::new(1, Some(2));
    home.back_up();
    let saved = home.status().volumes;
    home.simulated.disks.fails_next_swap = true;
    home.carry_out(&home.last_restore().unwrap()).unwrap_err();
    assert!(
        home.carry_out(&backup_of(APP))
            .unwrap_err()
            .contains("may be of two moments")
    );
    assert_eq!(home.status().volumes, saved);
    home.wish(AppWish::Start).unwrap_err();
    home.remove();
    spec::create(
        &mut home.simulated,
        "shop_db",
        &["stack=shop", "replicas=1", "mount=rows"],
    );
    home.pass(20);
    assert!(!home.uses_data());
    home.wish(AppWish::StartMixed).unwrap();
    home.until("the start", Home::uses_data);
}

#[test]
fn the_store_keeps_its_format_while_the_standby_cannot_read_the_next() {
    let home = &mut Home::new(1, Some(2));
    home.simulated.edit_node(3, |node| {
        (node.membership.standby_id, node.description.protocol) = (Some(7), Some(Protocol::V3));
    });
    home.back_up();
    home.unreadable = Some("photos");
    home.carry_out(&home.last_restore().unwrap()).unwrap_err();
    assert!(home.status().app.spec.is_stopped);
    assert!(
        home.start(&removal())
            .unwrap_err()
            .contains("board-3 runs an older release")
    );
    assert!(home.simulated.view.format() < Format::Claims);
}

#[test]
fn a_database_stops_after_its_client_and_starts_before_it() {
    type Way = fn(&mut Home) -> Option<OperationSpec>;
    let ways: [(&str, Way); 6] = [
        ("stop", |home| home.wish(AppWish::Stop).map(|()| None).unwrap()),
        ("restore", |home| home.last_restore()),
        ("move", |_| Some(move_to(3))),
        ("protect", |_| Some(protection())),
        ("update", |home| Some(home.publish(&["web"]))),
        ("remove", |_| Some(removal())),
    ];
    for (name, way) in ways {
        let home = &mut Home::new(1, Some(2));
        home.back_up();
        let client = home.running("shop_web")[0].id.clone();
        // The board takes its time: it acts one second after a task's last change.
        home.simulated.real.get_mut(&client).unwrap().timestamp =
            home.simulated.now + SignedDuration::from_secs(40);
        if let Some(spec) = way(home) {
            home.start(&spec).unwrap();
        }
        let mut has_stopped = false;
        for _ in 0..70 {
            home.pass(1);
            let simulated = &home.simulated;
            let serves = !home.running("shop_db").is_empty() && simulated.disks.held.is_empty();
            let mut clients = simulated
                .view
                .tasks()
                .filter(|task| task.origin.service_name == "shop_web");
            let is_needed = clients.any(|task| {
                matches!(
                    simulated.seen(task).state,
                    TaskState::Starting | TaskState::Running
                )
            });
            assert!(
                serves || !is_needed,
                "{name}: the client runs without its database"
            );
            has_stopped |= !serves;
        }
        assert!(has_stopped, "{name}");
    }
}

#[test]
fn a_backup_that_yields_to_a_move_saves_the_divided_app_at_one_moment() {
    let home = &mut slow_home();
    let backup = start(home, &OperationSpec::Backup(Backup::default()));
    home.pass(25);
    let (volumes, from, to) = (vec!["photos".to_owned()], node_id(2), node_id(3));
    home.carry_out(&OperationSpec::Move(Move {
        volumes,
        from,
        to,
        ..Move::default()
    }))
    .unwrap();
    home.follow(&backup).unwrap();
    home.carry_out(&home.last_restore().unwrap()).unwrap();
    home.check_one_moment();
}

#[test]
fn an_app_that_was_half_restored_runs_after_the_restore_of_its_cluster() {
    let home = &mut Home::new(1, Some(2));
    home.back_up();
    home.simulated.disks.fails_next_swap = true;
    home.carry_out(&home.last_restore().unwrap()).unwrap_err();
    home.carry_out(&OperationSpec::Backup(Backup::default()))
        .unwrap_err();
    let id = home.burn_down(["board-1", "board-2"]);
    home.follow(&id).unwrap();
    home.until_running();
    assert!(!home.is_mixed());
}

#[test]
fn a_restore_marks_its_app_after_its_service_is_removed() {
    use controlapi::review::{Origin, Way};
    let home = &mut slow_home();
    let spec = home.last_restore().unwrap();
    let restore = start(home, &spec);
    let request = controlapi::Request::RemoveService(
        home.simulated.service("shop_db").unwrap().id,
        Origin::admin(Way::Docker),
    );
    crate::simulated::disks::request(&mut home.simulated, |all| {
        request.decide(&all.view, &all.reports, all.now, &mut all.rng)
    })
    .unwrap();
    home.simulated.disks.fails_next_swap = true;
    home.follow(&restore).unwrap_err();
    let mark = home.status().app.unfinished_restore.unwrap();
    assert!(home.simulated.view.service(&mark.service).is_some());
}
