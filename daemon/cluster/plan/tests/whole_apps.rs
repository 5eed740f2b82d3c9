//! Apps as objects, and the operations on a whole app. `owner` has their random orders.

use crate::owner::home::{APP, Home, SERVICES, move_to, protection};
use crate::simulated::{node_id, spec};
use management::*;
use model::*;
use state::{Format, Transaction};

fn store_version(home: &mut Home, number: u32) {
    let mut config = Config {
        id: format!("version-{number}").as_str().into(),
        ..Config::default()
    };
    config.spec.name = config.id.to_string();
    config.spec.labels = Some(
        [
            (APP_LABEL.to_owned(), APP.to_owned()),
            (APP_VERSION_LABEL.to_owned(), number.to_string()),
        ]
        .into(),
    );
    home.simulated.commit(Transaction::new().create(config));
    home.pass(1);
}

#[test]
fn an_earlier_releases_app_gets_its_object_without_a_restart_once_the_standby_is_updated() {
    let home = &mut Home::new(1, Some(2));
    let tasks = SERVICES.map(|name| home.running(name)[0].id.clone());
    home.simulated.edit_node(3, |node| {
        (node.membership.standby_id, node.description.protocol) = (Some(7), Some(Protocol::V2))
    });
    // The earlier release had no such object.
    let object = management::App::clone(home.simulated.view.app(APP).unwrap());
    home.simulated.commit(Transaction::new().remove(object));
    [9, 10].into_iter().for_each(|number| store_version(home, number));
    assert!(home.simulated.view.format() < Format::Apps);
    assert!(home.wish(AppWish::Stop).unwrap_err().contains("older release"));
    assert!(
        home.start(&move_to(1))
            .unwrap_err()
            .contains("board-3 runs an older release")
    );
    assert_eq!(home.status().app.deployed.unwrap().number, 10);

    home.simulated
        .edit_node(3, |node| node.description.protocol = Some(Protocol::V3));
    home.pass(1);
    let app = home.simulated.view.app(APP).unwrap().clone();
    assert_eq!(
        (app.deployed.as_ref().unwrap().number, app.board.as_deref()),
        (10, Some("board-2"))
    );
    assert_eq!(SERVICES.map(|name| home.running(name)[0].id.clone()), tasks);
    let commits = home.simulated.commits;
    home.pass(60);
    assert_eq!(home.simulated.commits, commits, "an idle app writes");
}

#[test]
fn a_stopped_app_runs_nothing_and_has_no_conditions_and_its_job_does_not_run_again() {
    let home = &mut Home::new(1, None);
    spec::create(&mut home.simulated, "shop_all", &["stack=shop", "global"]);
    spec::create(
        &mut home.simulated,
        "shop_once",
        &["stack=shop", "job=1", "image=done:1"],
    );
    home.pass(15);
    home.wish(AppWish::Stop).unwrap();
    home.simulated.new_leader();
    spec::change(&mut home.simulated, "shop_web", &["force"]);
    home.pass(15);
    let job = home.simulated.tasks(&"shop_once".into())[0].id.clone();
    assert!(
        home.simulated
            .view
            .tasks()
            .all(|task| task.status.state.is_final())
    );
    assert!(
        !home.is_told("tasks-failing") && !home.is_told("waits"),
        "{:?}",
        home.conditions()
    );
    home.carry_out(&move_to(3)).unwrap();

    home.wish(AppWish::Start).unwrap();
    home.until_running();
    let [db, _, web] = home.boards();
    assert_eq!((db, web, home.running("shop_all").len()), (3, 3, 3));
    let runs = home.simulated.tasks(&"shop_once".into());
    assert!(matches!(&runs[..], [only] if only.id == job), "{runs:?}");
    assert!(
        home.simulated
            .view
            .app(APP)
            .is_none_or(|app| app.spec == management::AppSpec::default())
    );
}

#[test]
fn a_stop_keeps_the_tasks_for_their_logs_and_forgets_their_failures() {
    let home = &mut Home::new(1, None);
    spec::create(
        &mut home.simulated,
        "shop_frail",
        &["stack=shop", "replicas=1", "attempts=1"],
    );
    let fail = |home: &mut Home| {
        home.simulated.fail(&home.running("shop_frail")[0].id);
        home.pass(30);
        home.running("shop_frail").len()
    };
    home.pass(15);
    assert_eq!([fail(home), fail(home)], [1, 0]);
    assert!(home.is_told("tasks-failing"));
    let before: Vec<_> = home.simulated.view.tasks().map(|task| task.id.clone()).collect();
    home.wish(AppWish::Stop).unwrap();
    home.pass(15);
    assert!(!home.is_told("tasks-failing"), "{:?}", home.conditions());
    let commits = home.simulated.commits;
    home.pass(60);
    assert_eq!(home.simulated.commits, commits, "a stopped app writes");

    home.wish(AppWish::Start).unwrap();
    home.until_running();
    home.pass(15);
    assert!(before.iter().all(|id| home.simulated.view.task(id).is_some()));
    assert_eq!([fail(home), fail(home)], [1, 0]);
}

#[test]
fn a_move_takes_the_constraints_along_and_survives_its_leaders() {
    let home = &mut Home::new(1, Some(2));
    assert!(
        home.start(&move_to(2))
            .unwrap_err()
            .contains("already on board-2")
    );
    home.simulated.short_lived = true;
    let id = home.start(&move_to(3)).unwrap();
    assert!(home.start(&protection()).unwrap_err().contains("is under way"));
    home.follow(&id).unwrap();
    home.until_running();
    assert_eq!(
        (home.boards(), home.status().app.board),
        ([3; 3], Some("board-3".to_owned()))
    );
}

#[test]
fn a_cancelled_or_failed_move_ends_with_its_part() {
    let home = &mut Home::new(1, Some(2));
    home.simulated.disks.stalled = Some(Phase::Syncing);
    let id = home.start(&move_to(3)).unwrap();
    home.pass(10);
    assert_eq!(
        home.simulated.view.operation(&id).unwrap().status.phase,
        Phase::Syncing
    );
    let tasks = home.cluster().public().tasks_of_service(&"shop_db".into());
    assert!(
        tasks.iter().all(|task| task.status.state != TaskState::Running),
        "a stopped program is shown as running"
    );
    home.cancel(&id).unwrap();
    assert!(home.follow(&id).unwrap_err().starts_with("cancelled"));
    assert!(home.simulated.disks.held.is_empty());
    home.simulated.disks.full.insert(node_id(1));
    assert!(
        home.carry_out(&move_to(1))
            .unwrap_err()
            .contains("n1 has no room")
    );
    home.until_running();
    assert_eq!(home.boards(), [2; 3]);
}

#[test]
fn a_protected_app_outlives_its_board_and_warns_of_a_new_local_volume() {
    let home = &mut Home::new(1, Some(2));
    assert_eq!(
        home.status().risks[..2],
        ["only board-2 has rows, photos", "only board-2 can run shop_db"]
    );
    home.carry_out(&protection()).unwrap();
    assert_eq!((home.status().risks, home.status().app.board), (vec![], None));
    home.until_running();
    home.simulated.board_is(2, NodeState::Down);
    home.until_running();
    home.simulated.board_is(2, NodeState::Ready);
    spec::change(&mut home.simulated, "shop_mail", &["mount=spool"]);
    home.until("the condition", |home| {
        home.is_told("app-unprotected") && home.is_told("has spool")
    });
    home.wish(AppWish::Unprotect).unwrap();
    assert!(!home.is_told("app-unprotected"));
}

#[test]
fn an_app_runs_while_its_volumes_are_copied_and_stops_once_for_all_of_them() {
    let home = &mut Home::new(1, Some(2));
    let running = |home: &Home| SERVICES.map(|name| home.running(name).len());
    let in_phase = |home: &Home, phase| {
        let parts = home
            .simulated
            .view
            .operations()
            .filter(|one| one.parent.is_some());
        let open = parts.filter(|part| part.status.state == OperationState::Running);
        open.filter(|part| part.status.phase == phase).count()
    };
    home.simulated.disks.stalled = Some(Phase::Copying);
    let id = home.start(&protection()).unwrap();
    home.pass(20);
    assert_eq!((in_phase(home, Phase::Copying), running(home)), (1, [1; 3]));
    home.simulated.disks.stalled = Some(Phase::Syncing);
    home.pass(20);
    assert_eq!((in_phase(home, Phase::Syncing), running(home)), (2, [0; 3]));
    home.cancel(&id).unwrap();
    assert!(home.follow(&id).unwrap_err().starts_with("cancelled"));
    home.until_running();
    assert!(home.simulated.disks.held.is_empty() && home.simulated.view.volumes().next().is_none());

    home.simulated.disks.stalled = None;
    home.simulated.short_lived = true;
    let tasks = |home: &Home| SERVICES.map(|name| home.simulated.tasks(&name.into()).len());
    let before = tasks(home);
    home.carry_out(&protection()).unwrap();
    home.until_running();
    assert_eq!(tasks(home), before.map(|count| count + 1));
}

#[test]
fn a_protected_app_needs_room_on_the_board_with_its_second_copies() {
    let home = &mut Home::new(1, Some(2));
    spec::change(&mut home.simulated, "shop_db", &["memory=600"]);
    home.until_running();
    home.carry_out(&protection()).unwrap();
    home.until_running();
    assert_eq!(home.status().risks, [""; 0]);
    spec::create(&mut home.simulated, "other", &["replicas=2", "memory=600"]);
    home.until("the condition", |home| {
        home.is_told("no board has the free memory for shop_db")
    });
}

#[test]
fn a_backup_opens_the_replicated_volumes_of_a_stopped_app() {
    let home = &mut Home::new(1, Some(2));
    home.carry_out(&protection()).unwrap();
    home.wish(AppWish::Stop).unwrap();
    let is_closed = |home: &Home| {
        home.simulated
            .view
            .volumes()
            .all(|volume| volume.writer.is_none())
    };
    home.until("the volumes to close", is_closed);
    home.back_up();
    assert!(
        home.status()
            .volumes
            .iter()
            .all(|volume| volume.last_backup.is_some())
    );
    home.until("the volumes to close again", is_closed);
}

#[test]
fn an_app_continues_only_from_the_backups_that_its_owner_saw() {
    let home = &mut Home::new(1, Some(2));
    assert!(
        home.start(&home.recovery(1))
            .unwrap_err()
            .contains("has lost no board")
    );
    home.simulated.board_is(2, NodeState::Down);
    home.pass(5);
    let unsaved = home.recovery(1);
    assert!(home.start(&unsaved).unwrap_err().contains("has no backup"));
    home.simulated.board_is(2, NodeState::Ready);
    home.until_running();
    home.back_up();
    home.simulated.replace(2);
    home.pass(5);
    assert!(
        home.start(&unsaved)
            .unwrap_err()
            .contains("have changed since you were asked")
    );
    assert_eq!(
        home.status()
            .recovery_loss(&home.status().recovery_offers()[0], &|_| "then".to_owned())[0]
            .text,
        "All changes to photos since then are lost."
    );
    home.carry_out(&home.recovery(1)).unwrap();
    home.until_running();
    assert_eq!(home.boards(), [1; 3]);
}

#[test]
fn an_automatic_update_takes_the_whole_app_and_loses_no_record() {
    let home = &mut Home::new(1, None);
    for name in SERVICES {
        spec::change(&mut home.simulated, name, &["label:bramble.update=auto"]);
    }
    home.bad_releases.insert(2);
    home.publish(&["db", "web"]);
    home.until("the switch", |home| {
        home.simulated
            .view
            .operations()
            .any(|one| one.status.phase == Phase::Watching)
    });
    let saved: u64 = home.simulated.disks.acknowledged.values().sum();
    assert_eq!(home.simulated.view.format(), Format::Apps);
    home.until_running();
    assert_eq!(
        (home.simulated.view.operations().count(), home.running_releases()),
        (1, [1; 3])
    );
    home.carry_out(&home.offered_restore()).unwrap();
    assert_eq!(
        home.restored.iter().map(|one| one.moment).collect::<Vec<_>>(),
        [saved; 2]
    );
}

#[test]
fn a_restore_that_ends_halfway_leaves_the_app_stopped() {
    let home = &mut Home::new(1, Some(2));
    home.bad_releases.insert(2);
    let update = home.publish(&["web"]);
    home.carry_out(&update).unwrap_err();
    home.simulated.disks.fails_next_swap = true;
    home.carry_out(&home.offered_restore()).unwrap_err();
    home.pass(15);
    assert!(home.status().app.unfinished_restore.is_some() && home.running("shop_db").is_empty());
    home.carry_out(&home.offered_restore()).unwrap();
    home.until_running();
    assert!(home.migrated.is_empty());
}

#[test]
fn a_guest_runs_beside_its_host_and_the_host_where_the_guests_data_is() {
    let home = &mut Home::new(1, None);
    spec::change(&mut home.simulated, "shop_db", &["label:bramble.network_of=mail"]);
    let together = |home: &mut Home| {
        home.pass(30);
        home.until_running();
        assert_eq!(
            home.running("shop_db")[0].origin.network_of,
            Some(home.running("shop_mail")[0].id.clone())
        );
        assert_eq!(home.boards()[0], home.boards()[1]);
        home.boards()[0]
    };
    let first = together(home);
    home.simulated.fail(&home.running("shop_mail")[0].id);
    assert_eq!(together(home), first);
    home.simulated
        .edit_node(first, |node| node.spec.availability = Availability::Drain);
    assert_ne!(together(home), first);
    home.simulated
        .edit_node(first, |node| node.spec.availability = Availability::Active);
    home.carry_out(&move_to(first)).unwrap();
    assert_eq!(together(home), first);
    home.carry_out(&protection()).unwrap();
    home.simulated.board_is(first, NodeState::Down);
    assert_ne!(together(home), first);
}

#[test]
fn a_service_on_port_80_is_told_of_the_routes_that_it_takes() {
    let home = &mut Home::new(1, None);
    spec::change(&mut home.simulated, "shop_mail", &["host-port=80"]);
    assert!(!home.is_told("takes-routes"));
    spec::change(
        &mut home.simulated,
        "shop_web",
        &["label:bramble.route=shop.local"],
    );
    assert!(home.is_told("takes-routes: it publishes port 80, and so gets the requests for shop.local"));
}

#[test]
fn a_server_whose_exit_is_final_starts_again_with_its_app() {
    let home = &mut Home::new(1, None);
    spec::create(
        &mut home.simulated,
        "shop_api",
        &["stack=shop", "replicas=1", "image=ok", "restart=on-failure"],
    );
    home.pass(15);
    for (wish, tasks) in [(AppWish::Stop, 0), (AppWish::Start, 1)] {
        home.wish(wish).unwrap();
        home.pass(30);
        assert_eq!(home.running("shop_api").len(), tasks);
    }
}

#[test]
fn a_removal_deletes_the_named_volumes_unless_another_app_uses_them() {
    let home = &mut Home::new(1, None);
    for (name, stack, mount) in [
        ("a_db", "stack=a", "mount=own"),
        ("a_get", "stack=a", "mount=films"),
        ("b_play", "stack=b", "mount=films"),
    ] {
        spec::create(
            &mut home.simulated,
            name,
            &["replicas=1", "image=ok", stack, mount],
        );
    }
    home.pass(15);
    let removal = |volume: &str| {
        OperationSpec::RemoveApp(RemoveApp {
            app: "a".to_owned(),
            forget: false,
            volumes: vec![volume.to_owned()],
        })
    };
    let exists = |home: &Home, volume: &str| home.simulated.disks.rows.keys().any(|(_, name)| name == volume);
    assert!(home.start(&removal("films")).unwrap_err().contains("b uses"));
    assert!(exists(home, "own"));
    home.carry_out(&removal("own")).unwrap();
    assert!(!exists(home, "own") && exists(home, "films"));
}
