//! An app's restore gives all volumes the data of one moment, or changes nothing.

use crate::owner::home::{APP, Home, SERVICES, VOLUMES};
use crate::simulated::{disks, node_id, spec};
use jiff::SignedDuration;
use management::*;
use model::*;
use state::Transaction;

/// An app with a backup, whose `rows` are on board 2 and whose `photos` are on board 3. Further jobs take five seconds.
fn divided_home() -> Home {
    let mut home = Home::new(1, None);
    for (volume, to) in [("rows", node_id(2)), ("photos", node_id(3))] {
        let from = home
            .simulated
            .view
            .local_volume(volume)
            .unwrap()
            .chosen
            .clone()
            .unwrap();
        if from != to {
            let volumes = vec![volume.to_owned()];
            let spec = Move {
                volumes,
                from,
                to,
                ..Move::default()
            };
            home.carry_out(&OperationSpec::Move(spec)).unwrap();
        }
    }
    home.until_running();
    home.back_up();
    home.jobs.seconds = (5, 5);
    home
}

fn tasks(home: &Home) -> [Vec<TaskId>; 3] {
    SERVICES.map(|name| home.running(name).into_iter().map(|task| task.id).collect())
}

/// Starts the restore, and returns when only board 2 has yet to seal its files.
fn until_last_seal(home: &mut Home) -> OperationId {
    let id = home.start(&home.last_restore().unwrap()).unwrap();
    home.until("the first seal", |home| !home.simulated.disks.sealed.is_empty());
    id
}

#[test]
fn a_restore_that_finds_no_room_stops_nothing() {
    let home = &mut divided_home();
    let before = tasks(home);
    home.unreadable = Some("rows");
    assert!(
        home.carry_out(&home.last_restore().unwrap())
            .unwrap_err()
            .contains("no room")
    );
    assert_eq!((tasks(home), home.restored.len()), (before, 0));
    assert_eq!(home.status().app.unfinished_restore, None);
}

#[test]
fn the_app_runs_while_its_files_are_fetched() {
    let home = &mut divided_home();
    let before = tasks(home);
    let id = home.start(&home.last_restore().unwrap()).unwrap();
    let mut fetches = 0;
    while matches!(
        home.operation(&id).status.phase,
        Phase::Pending | Phase::Measuring | Phase::Copying
    ) {
        assert_eq!(tasks(home), before);
        fetches += usize::from(home.operation(&id).status.phase == Phase::Copying);
        home.pass(1);
    }
    assert!(fetches > 0);
    home.follow(&id).unwrap();
    home.check_one_moment();
}

#[test]
fn a_failure_on_the_last_board_leaves_all_volumes_as_they_were() {
    let home = &mut divided_home();
    let id = until_last_seal(home);
    home.unreadable = Some("rows");
    home.follow(&id).unwrap_err();
    home.until_running();
    assert!(home.restored.is_empty() && home.simulated.disks.sealed.is_empty());
}

#[test]
fn after_the_commit_the_app_waits_for_the_last_swap_however_long_that_takes() {
    let home = &mut divided_home();
    let id = until_last_seal(home);
    home.simulated.disks.stalled_swap = Some(node_id(3));
    home.until("the first swap", |home| !home.restored.is_empty());
    home.cancel(&id).unwrap_err();
    home.simulated.board_is(3, NodeState::Down);
    home.pass(30);
    assert_eq!(home.operation(&id).status.state, OperationState::Finishing);
    home.simulated.pass(SignedDuration::from_mins(11));
    assert_eq!(home.operation(&id).status.state, OperationState::Incomplete);
    assert!(!home.uses_data() && home.is_told("restore-unfinished"));

    home.simulated.disks.stalled_swap = None;
    home.simulated.board_is(3, NodeState::Ready);
    home.until_running();
    home.check_one_moment();
    assert_eq!(home.operation(&id).status.state, OperationState::Done);
}

#[test]
fn a_volume_that_leaves_its_board_before_the_swap_is_not_taken_for_restored() {
    for is_still_reported in [false, true] {
        let home = &mut divided_home();
        let id = until_last_seal(home);
        home.simulated.disks.stalled_swap = Some(node_id(3));
        home.until("the first swap", |home| !home.restored.is_empty());

        let (simulated, at) = (&mut home.simulated, |board| (node_id(board), "photos".to_owned()));
        let rows = simulated.disks.rows.remove(&at(3)).unwrap();
        simulated.disks.rows.insert(at(1), rows);
        simulated.disks.sealed.clear();
        let mut photos = LocalVolume::clone(simulated.view.local_volume("photos").unwrap());
        photos.make_primary((&node_id(1), "board-1"), simulated.now);
        if is_still_reported {
            simulated.disks.rows.insert(at(3), rows);
            let sealed = photos.copy_entry(&node_id(3), "board-3");
            (sealed.is_superseded, sealed.created_at) = (false, Some(Timestamp::MAX));
        }
        simulated.commit(Transaction::new().update(photos));
        simulated.disks.stalled_swap = None;
        assert!(home.follow(&id).unwrap_err().contains("photos left board-3"));
        assert!(!home.uses_data() && home.is_told("restore-unfinished"));
    }
}

#[test]
fn a_swap_that_fails_is_retried_also_after_the_operations_end() {
    for (seconds, state) in [(20, OperationState::Finishing), (300, OperationState::Incomplete)] {
        let home = &mut divided_home();
        home.simulated.disks.refuses_swaps = true;
        let id = until_last_seal(home);
        home.pass(seconds);
        assert_eq!(
            (home.operation(&id).status.state, home.uses_data()),
            (state, false)
        );
        home.simulated.disks.refuses_swaps = false;
        home.until_running();
        home.check_one_moment();
        home.follow(&id).unwrap();
    }
}

/// An app whose restore is incomplete, and in a long backoff, as its swaps keep failing.
fn half_restored_home() -> (Home, OperationId) {
    let mut home = divided_home();
    home.simulated.disks.refuses_swaps = true;
    let id = until_last_seal(&mut home);
    home.pass(330);
    (home, id)
}

#[test]
fn the_owners_remedies_end_the_backoff_of_a_failed_swap() {
    let remedies: [fn(&mut Home); 2] = [
        |home| drop(home.start(&home.last_restore().unwrap()).unwrap()),
        |home| home.wish(AppWish::StartMixed).unwrap(),
    ];
    for remedy in remedies {
        let (home, id) = &mut half_restored_home();
        home.simulated.disks.refuses_swaps = false;
        remedy(home);
        home.pass(40);
        assert_eq!(home.operation(id).status.state, OperationState::Done);
        home.until_running();
        assert!(!home.is_mixed());
    }
}

#[test]
fn a_new_operation_on_sealed_volumes_waits_for_the_retry_of_their_swap() {
    let ways: [fn(&Home) -> OperationSpec; 2] = [
        |home| home.last_restore().unwrap(),
        |_| {
            OperationSpec::RemoveApp(RemoveApp {
                app: APP.to_owned(),
                forget: false,
                volumes: VOLUMES.map(str::to_owned).into(),
            })
        },
    ];
    // The store orders operations by their random IDs.
    let ids = ["0", "z"].map(|digit| OperationId::from(digit.repeat(25)));
    for (way, id) in ways.iter().flat_map(|way| ids.iter().map(move |id| (way, id))) {
        let (home, earlier) = &mut half_restored_home();
        home.simulated.disks.refuses_swaps = false;
        home.simulated.disks.stalled_swap = Some(node_id(3));
        let spec = way(home);
        disks::request(&mut home.simulated, |all| {
            controlapi::operations::create(&all.view, &all.reports, (id, &spec), all.now, &mut all.rng)
        })
        .unwrap();
        home.pass(30);
        let status = home.operation(id).status.clone();
        let awaited = status.waiting.and_then(|waiting| waiting.operation);
        assert_eq!((status.error, awaited), (None, Some(earlier.clone())), "{id}");
        home.simulated.disks.stalled_swap = None;
        home.follow(id).unwrap();
    }
}

#[test]
fn a_repeated_restore_tells_why_the_earlier_swap_still_fails() {
    let (home, _) = &mut half_restored_home();
    let id = home.start(&home.last_restore().unwrap()).unwrap();
    home.follow(&id).unwrap_err();
    let notes = home.operation(&id).status.notes.concat();
    assert!(notes.contains("the disk is missing"), "{notes}");
}

#[test]
fn the_only_volume_of_an_app_is_swapped_before_its_task_may_start() {
    let home = &mut divided_home();
    let Some(OperationSpec::RestoreApp(mut restore)) = home.last_restore() else {
        panic!("the app has no backup");
    };
    restore.volumes.truncate(1);
    restore.snapshots.truncate(1);
    home.simulated.disks.stalled_swap = Some(node_id(3));
    let id = home.start(&OperationSpec::RestoreApp(restore)).unwrap();
    home.until("the commit", |home| {
        home.operation(&id).status.state.is_committed()
    });
    home.pass(10);
    let tasks = home.simulated.tasks(&"shop_web".into());
    assert!(tasks.iter().all(|task| task.desired_state != TaskState::Running));
}

#[test]
fn every_way_back_runs_the_migration_again() {
    type Way = fn(&mut Home) -> OperationSpec;
    let ways: [Way; 2] = [
        |home| home.last_restore().unwrap(),
        |home| {
            home.simulated.board_is(2, NodeState::Down);
            home.pass(30);
            home.recovery(1)
        },
    ];
    for way in ways {
        let home = &mut divided_home();
        let job = [
            "stack=shop",
            "job=1/1",
            "image=done:5",
            "label:bramble.depends_on=db",
        ];
        spec::create(&mut home.simulated, "shop_migration", &job);
        let server = [
            "stack=shop",
            "replicas=1",
            "image=ok",
            "label:bramble.depends_on=migration",
        ];
        spec::create(&mut home.simulated, "shop_server", &server);
        home.until("the server", |home| !home.running("shop_server").is_empty());
        let old = home.running("shop_server")[0].id.clone();
        let spec = way(home);
        home.start(&spec).unwrap();
        home.until("the migration", |home| !home.running("shop_migration").is_empty());
        assert!(!home.restored.is_empty() && home.running("shop_server").iter().all(|task| task.id == old));
        home.until("a new server", |home| {
            home.running("shop_server").iter().any(|task| task.id != old)
        });
    }
}

/// The last restore, with an anonymous volume that comes back as `shop_mail-var-mail`.
fn with_anonymous(home: &Home) -> OperationSpec {
    let Some(OperationSpec::RestoreApp(mut restore)) = home.last_restore() else {
        panic!("the app has no backup");
    };
    let point = MountPoint::parse("shop_mail=/var/mail").unwrap();
    restore.volumes.push(point.volume_name());
    restore.snapshots.push(AppSnapshot {
        volume: point.volume_name(),
        source: Some("a".repeat(64)),
        mounted: Some(point),
        ..restore.snapshots[0].clone()
    });
    OperationSpec::RestoreApp(restore)
}

#[test]
fn an_anonymous_volume_does_not_replace_the_volume_that_has_its_new_name() {
    let home = &mut divided_home();
    let other = ["image=ok", "replicas=1", "mount=shop_mail-var-mail"];
    spec::create(&mut home.simulated, "other", &other);
    home.pass(10);
    let refusal = home.start(&with_anonymous(home)).unwrap_err();
    assert!(refusal.contains("a volume of that name exists"), "{refusal}");
}

#[test]
fn a_service_gets_its_anonymous_volume_back_under_a_name() {
    let home = &mut divided_home();
    home.carry_out(&with_anonymous(home)).unwrap();
    home.until_running();
    assert!(
        home.running("shop_mail")[0]
            .spec
            .mounts_volume("shop_mail-var-mail")
    );
    assert_eq!(home.boards()[1], 3);
}

#[test]
fn an_operation_that_is_undone_after_its_stop_leaves_a_service_on_its_anonymous_volume() {
    type Way = fn(&mut Home) -> OperationSpec;
    let ways: [Way; 2] = [|home| home.last_restore().unwrap(), |home| home.publish(&["web"])];
    for way in ways {
        let home = &mut divided_home();
        crate::rehearsals::give_anonymous(home, "shop_web", "a", 100);
        home.back_up();
        let volume = anonymous_volume_name(&container_id(&home.running("shop_web")[0].id), "/spool");
        home.simulated.disks.rows.insert((node_id(3), volume.clone()), 1);
        let spec = way(home);
        let id = home.start(&spec).unwrap();
        home.until("the stop", |home| home.running("shop_web").is_empty());
        home.cancel(&id).unwrap();
        home.until("the next task", |home| !home.running("shop_web").is_empty());
        assert!(home.running("shop_web")[0].spec.mounts_volume(&volume));
        assert!(home.operation(&id).status.notes.concat().contains(&volume));
    }
}

#[test]
fn an_update_does_not_stop_another_service_that_has_an_anonymous_volume() {
    let home = &mut divided_home();
    crate::rehearsals::give_anonymous(home, "shop_db", "a", 100);
    let task = home.running("shop_db").remove(0).id;
    let update = home.publish(&["web"]);
    home.carry_out(&update).unwrap();
    assert_eq!(home.running("shop_db")[0].id, task);
}

#[test]
fn the_restore_after_a_failed_update_has_the_anonymous_volumes_too() {
    let home = &mut Home::new(1, Some(2));
    crate::rehearsals::give_anonymous(home, "shop_mail", "a", 100);
    home.bad_releases.insert(2);
    let update = home.publish(&["web"]);
    home.carry_out(&update).unwrap_err();
    home.until_running();
    home.carry_out(&home.offered_restore()).unwrap();
    home.until_running();
    assert!(home.running("shop_mail")[0].spec.mounts_volume("shop_mail-spool"));
}

#[test]
fn an_app_continues_from_the_second_place_if_the_first_was_on_the_lost_board() {
    let home = &mut Home::new(1, Some(2));
    let mut first = Secret::clone(home.simulated.view.secrets().next().unwrap());
    let mut second = Secret {
        id: "second".into(),
        ..first.clone()
    };
    BackupPlace::Second.secret().clone_into(&mut second.spec.name);
    let labels = |location: &str, id: &str| {
        let pairs = [
            (settings::backup::REPOSITORY.label, location),
            (settings::backup::ID.label, id),
        ];
        Some(
            pairs
                .map(|(label, value)| (label.to_owned(), value.to_owned()))
                .into(),
        )
    };
    first.spec.labels = labels("board-2:/mnt/usb", "1");
    second.spec.labels = labels("s3:https://nas/home", "2");
    home.simulated
        .commit(Transaction::new().update(first).create(second));
    home.back_up();
    home.simulated.board_is(2, NodeState::Down);
    home.pass(30);
    assert!(
        home.start(&home.recovery(1))
            .unwrap_err()
            .contains("plug their disk into another board")
    );

    home.simulated.board_is(2, NodeState::Ready);
    home.until_running();
    let place = BackupPlace::Second;
    home.carry_out(&OperationSpec::Backup(Backup {
        place,
        ..Backup::default()
    }))
    .unwrap();
    home.simulated.board_is(2, NodeState::Down);
    home.pass(30);
    home.carry_out(&home.recovery(1)).unwrap();
    let parts = home
        .simulated
        .view
        .operations()
        .filter(|one| one.parent.is_some());
    assert_eq!(
        Vec::from_iter(parts.map(|part| part.spec.backup_place())),
        [place; 2]
    );
}

#[test]
fn an_apps_restore_leaves_alone_what_the_app_only_reads() {
    let home = &mut Home::new(1, Some(2));
    crate::rehearsals::edit(home, "shop_web", |container| {
        container.mounts.as_mut().unwrap()[0].read_only = Some(true);
    });
    crate::simulated::spec::change(&mut home.simulated, "shop_web", &["force"]);
    home.until("the read-only task", |home| home.status().only_reads("photos"));
    home.until_running();
    home.back_up();

    let plan = home.plan_restore(RestoreSubject::App("shop".to_owned())).unwrap();
    assert_eq!(plan.operations[0].volumes(), ["rows"]);
    assert!(
        !plan.is_partial && plan.has(RestoreNoticeKind::NotRestored),
        "{plan:?}"
    );

    home.carry_out(&plan.operations[0]).unwrap();
    assert_eq!(home.restored.len(), 1);
}
