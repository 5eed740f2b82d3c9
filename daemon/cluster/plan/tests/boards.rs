//! Operations on boards, and planned moves. `owner` has their random orders.

use crate::owner::boards::{plan, system_move};
use crate::owner::home::{Home, VOLUMES, removal};
use crate::simulated::{SimulatedCluster, node_id, spec};
use jiff::SignedDuration;
use management::*;
use model::*;

fn retire(board: usize) -> OperationSpec {
    BoardAction::Retire(Departure::default()).on(&node_id(board))
}

fn drain(simulated: &mut SimulatedCluster, board: usize) {
    simulated.edit_node(board, |node| node.spec.availability = Availability::Drain);
}

#[test]
fn a_retirement_takes_a_stopped_app_its_pin_and_the_boards_labels_along() {
    let home = &mut Home::new(1, Some(2));
    home.simulated.edit_node(2, |node| {
        drop(node.spec.labels.insert("zigbee".into(), "yes".into()))
    });
    spec::create(
        &mut home.simulated,
        "radio",
        &["replicas=1", "constraint=node.labels.zigbee==yes"],
    );
    home.wish(AppWish::Stop).unwrap();
    home.pass(15);

    let refusal = home.start(&retire(2)).unwrap_err();
    assert!(
        refusal.contains("radio: none meets node.labels.zigbee==yes"),
        "{refusal}"
    );
    assert!(
        VOLUMES
            .iter()
            .all(|name| home.simulated.view.local_volume(name).unwrap().copies.len() == 1)
    );

    home.carry_out(&plan(home, 2, Some(3)).operation).unwrap();
    home.wish(AppWish::Start).unwrap();
    home.until_running();
    let [db, _, web] = home.boards();
    assert_eq!((db, web, home.board_of("radio")), (3, 3, 3));
    assert_eq!(home.simulated.boards(), [1, 3]);
}

#[test]
fn a_drained_board_with_a_stopped_apps_data_is_a_warning() {
    let home = &mut Home::new(1, Some(2));
    home.wish(AppWish::Stop).unwrap();
    home.pass(15);
    drain(&mut home.simulated, 2);
    home.simulated
        .reports
        .drained
        .insert(node_id(2), home.simulated.now);
    home.until("the condition", |home| {
        home.is_told("still has the only copy of photos, rows")
    });
}

#[test]
fn a_folder_or_a_volume_of_each_board_keeps_a_board_until_the_owner_decides() {
    let home = &mut Home::new(1, Some(1));
    spec::create(
        &mut home.simulated,
        "films",
        &[
            "replicas=1",
            "mount=/srv/films",
            "constraint=node.hostname==board-2",
        ],
    );
    spec::create(&mut home.simulated, "agent", &["global", "mount=state"]);
    home.pass(15);

    let refused = plan(home, 2, None);
    assert_eq!(
        (
            refused.folders.len(),
            refused.stuck.len(),
            refused.obstacles.len()
        ),
        (1, 1, 0),
        "{refused:?}"
    );
    let refusal = home.start(&refused.operation).unwrap_err();
    assert!(
        refusal.contains("--same-folders") && refusal.contains("--leave-files"),
        "{refusal}"
    );

    let choices = Departure {
        same_folders: true,
        leaves_files: true,
        ..Departure::default()
    };
    home.carry_out(&BoardAction::Retire(choices).on(&node_id(2)))
        .unwrap();
    home.until("the service", |home| !home.running("films").is_empty());
}

fn make_managers(home: &mut Home, boards: &[usize]) {
    for board in boards {
        home.simulated.edit_node(*board, |node| {
            (node.spec.role, node.membership.role) = (NodeRole::Manager, NodeRole::Manager);
        });
    }
}

#[test]
fn a_retirement_that_would_cost_the_quorum_is_refused() {
    let home = &mut Home::new(1, Some(2));
    make_managers(home, &[1, 2, 3]);
    home.simulated.board_is(3, NodeState::Down);
    home.pass(1);

    let refusal = home.start(&retire(2)).unwrap_err();
    assert!(
        refusal.contains("no quorum, as board-3 does not answer"),
        "{refusal}"
    );
    let refusal = home.start(&BoardAction::SwitchOff.on(&node_id(2))).unwrap_err();
    assert!(
        refusal.contains("no quorum, as board-3 does not answer"),
        "{refusal}"
    );
    let refusal = home.start(&retire(3)).unwrap_err();
    assert!(refusal.contains("bramble board replace board-3"), "{refusal}");
}

#[test]
fn the_only_manager_keeps_its_seat_until_another_board_has_one() {
    let home = &mut Home::new(1, Some(2));
    make_managers(home, &[1]);
    let role = |home: &Home, board| home.simulated.view.node(&node_id(board)).unwrap().spec.role;

    let id = home.start(&retire(1)).unwrap();
    home.until("a promotion", |home| {
        [2, 3].iter().any(|board| role(home, *board) == NodeRole::Manager)
    });
    home.pass(10);
    assert_eq!(role(home, 1), NodeRole::Manager);

    let promoted = if role(home, 2) == NodeRole::Manager { 2 } else { 3 };
    make_managers(home, &[promoted]);
    home.until("the demotion", |home| role(home, 1) == NodeRole::Worker);
    home.simulated
        .edit_node(1, |node| node.membership.role = NodeRole::Worker);
    home.follow(&id).unwrap();
}

#[test]
fn a_new_card_gets_the_apps_back_and_a_volume_without_a_backup_needs_consent() {
    let home = &mut Home::new(1, Some(2));
    home.back_up();
    spec::create(
        &mut home.simulated,
        "notes",
        &["replicas=1", "mount=pages", "constraint=node.hostname==board-2"],
    );
    home.pass(15);
    home.simulated.board_is(2, NodeState::Down);
    let (new, now) = (home.add_board("board-2"), home.simulated.now);
    home.simulated.edit_node(new, |node| node.meta.created_at = now);
    home.until("the question", |home| {
        home.is_told("bring the apps back: bramble board replace board-2")
    });

    let unasked = BoardAction::Replace(Departure::default()).on(&node_id(2));
    assert!(
        home.start(&unasked)
            .unwrap_err()
            .contains("volume pages has no backup")
    );

    let plan = plan(home, 2, None);
    assert_eq!(plan.successor, Some(node_id(new)));
    assert!(
        plan.losses
            .iter()
            .any(|loss| loss.text.contains("all files of volume pages")),
        "{plan:?}"
    );
    home.simulated.disks.acknowledged.remove("pages");
    home.restored.clear();
    home.carry_out(&plan.operation).unwrap();
    home.until_running();
    home.check_one_moment();
    home.until("the service", |home| !home.running("notes").is_empty());
    assert_eq!((home.board_of("shop_db"), home.board_of("notes")), (new, new));
}

#[test]
fn an_app_of_a_removed_board_can_be_deleted_and_installed_again() {
    let home = &mut Home::new(1, None);
    home.simulated.replace(home.boards()[0]);
    home.until("the condition", |home| home.is_told("knows no backup"));

    let OperationSpec::RemoveApp(spec) = removal() else {
        unreachable!()
    };
    let volumes = VOLUMES.map(str::to_owned).to_vec();
    home.carry_out(&OperationSpec::RemoveApp(RemoveApp { volumes, ..spec }))
        .unwrap();
    home.until("the tasks to go", |home| {
        home.simulated.view.tasks().next().is_none()
    });
    home.simulated.disks.acknowledged.clear();
    home.install(None);
    home.until_running();
}

#[test]
fn a_restart_leaves_the_data_on_its_board_and_ends_the_drain() {
    let home = &mut Home::new(1, Some(2));
    home.simulated.edit_node(2, |node| {
        node.description
            .engine
            .labels
            .get_or_insert_default()
            .insert(SYSTEM_LABEL.into(), "1".into());
    });

    home.carry_out(&BoardAction::Restart.on(&node_id(2))).unwrap();
    home.until_running();
    assert_eq!(home.board_of("shop_db"), 2);
    assert_eq!(
        home.simulated.view.node(&node_id(2)).unwrap().spec.availability,
        Availability::Active
    );
}

#[test]
fn apps_run_while_a_system_is_copied_and_the_move_can_be_cancelled_until_the_restart() {
    let home = &mut Home::new(1, Some(2));
    let spec = system_move(home, 2);
    let task = home.running("shop_db")[0].id.clone();

    home.simulated.disks.stalled = Some(Phase::Copying);
    let id = home.start(&spec).unwrap();
    home.pass(30);
    home.cancel(&id).unwrap();
    assert!(home.follow(&id).unwrap_err().starts_with("cancelled"));
    assert_eq!(home.running("shop_db")[0].id, task);

    home.simulated.disks.stalled = Some(Phase::Restarting);
    let id = home.start(&spec).unwrap();
    home.until("the restart", |home| {
        home.operation(&id).status.phase == Phase::Restarting
    });
    assert!(home.running("shop_db").is_empty());
    assert!(home.cancel(&id).is_err());

    home.simulated.disks.stalled = None;
    home.follow(&id).unwrap();
    home.until_running();
    assert_eq!(home.board_of("shop_db"), 2);
}

#[test]
fn a_system_moves_only_with_the_image_and_beside_no_other_change_of_a_system() {
    let home = &mut Home::new(1, Some(2));
    let disk = |device: &str| SystemDisk {
        device: device.to_owned(),
        consent: String::new(),
    };
    let mut refusal = |device| {
        home.start(&BoardAction::MoveSystem(disk(device)).on(&node_id(2)))
            .unwrap_err()
    };
    assert!(refusal("sda").contains("does not run Bramble's image"));
    assert!(refusal("../sda").contains("by its device"));

    home.simulated.disks.stalled = Some(Phase::Copying);
    let (first, second) = (system_move(home, 2), system_move(home, 1));
    home.start(&first).unwrap();
    assert!(home.start(&second).unwrap_err().contains("move the system"));
}

#[test]
fn a_name_that_is_invalid_or_taken_is_refused() {
    let home = &mut Home::new(1, Some(2));
    for (name, reason) in [
        ("", "1 to 63"),
        ("a.b", "1 to 63"),
        ("Board-1", "another board"),
        ("s3", "backup server"),
    ] {
        let refusal = home
            .start(&BoardAction::Rename(name.to_owned()).on(&node_id(2)))
            .unwrap_err();
        assert!(refusal.contains(reason), "{name}: {refusal}");
    }
}

/// The number of a service's tasks that run, as their boards know it.
fn running(simulated: &SimulatedCluster, service: &str) -> usize {
    let tasks = simulated.tasks(&service.into());
    tasks
        .iter()
        .filter(|task| simulated.seen(task).state == TaskState::Running)
        .count()
}

fn second(simulated: &mut SimulatedCluster) {
    simulated.pass(SignedDuration::from_secs(1));
}

#[test]
fn a_drain_starts_a_successor_first_if_the_service_asks_for_that() {
    let simulated = &mut SimulatedCluster::new(2, 1);
    spec::create(simulated, "web", &["replicas=1", "image=ok", "order=start-first"]);
    simulated.pass(SignedDuration::from_secs(15));
    let old = simulated.tasks(&"web".into()).remove(0);

    drain(simulated, if old.node_id == Some(node_id(1)) { 1 } else { 2 });
    for _ in 0..15 {
        second(simulated);
        let serves = |task: &Task| task.is_wanted() && simulated.seen(task).state == TaskState::Running;
        assert!(simulated.tasks(&"web".into()).iter().any(serves));
    }
    assert!(!simulated.view.task(&old.id).unwrap().is_wanted());
    assert_eq!(running(simulated, "web"), 1);
}

#[test]
fn a_drain_stops_a_service_after_its_dependants() {
    let simulated = &mut SimulatedCluster::new(1, 1);
    spec::create(simulated, "db", &["replicas=1", "image=ok"]);
    spec::create(
        simulated,
        "worker",
        &["replicas=1", "image=ok", "label:bramble.depends_on=db"],
    );
    simulated.pass(SignedDuration::from_secs(20));
    assert_eq!(running(simulated, "worker"), 1);

    drain(simulated, 1);
    simulated.settle();
    assert!(simulated.tasks(&"db".into())[0].is_wanted());
    simulated.pass(SignedDuration::from_secs(15));
    assert_eq!(running(simulated, "db") + running(simulated, "worker"), 0);
}

#[test]
fn a_shutdown_holds_the_services_that_depend_on_another_board_until_the_next_start() {
    let simulated = &mut SimulatedCluster::new(2, 1);
    let on = |board| format!("constraint=node.hostname==board-{board}");
    spec::create(simulated, "db", &["replicas=1", "image=ok", &on(1)]);
    for (name, board) in [("near", 1), ("far", 2)] {
        spec::create(
            simulated,
            name,
            &[
                "replicas=1",
                "image=ok",
                "label:bramble.depends_on=db",
                &on(board),
            ],
        );
    }
    simulated.pass(SignedDuration::from_secs(20));

    crate::simulated::disks::start(simulated, &OperationSpec::PrepareShutdown).unwrap();
    simulated.pass(SignedDuration::from_secs(20));
    assert_eq!(
        ["db", "near", "far"].map(|name| running(simulated, name)),
        [1, 1, 0]
    );

    simulated.edit_node(1, |node| {
        (node.spec.role, node.membership.start) = (NodeRole::Manager, Some("next".into()))
    });
    simulated.pass(SignedDuration::from_secs(20));
    assert_eq!(running(simulated, "far"), 1);
}
