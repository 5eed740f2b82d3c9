//! Updates of services whose boards change meanwhile.

use crate::simulated::{SECOND, SimulatedCluster, node_id, spec, volumes};
use jiff::SignedDuration;
use model::{Ailment, NodeState, Task, TaskId, TaskState, Timestamp, UpdateState};
use state::Transaction;

const MINUTE: SignedDuration = SignedDuration::from_mins(1);

/// The task that runs on a board, once one does.
fn running_on(simulated: &mut SimulatedCluster, board: usize) -> TaskId {
    let node = node_id(board);
    for _ in 0..60 {
        let running = simulated
            .view
            .tasks_of_node(&node)
            .find(|task| task.is_wanted() && simulated.seen(task).state == TaskState::Running)
            .map(|task| task.id.clone());
        if let Some(running) = running {
            return running;
        }
        simulated.pass(SECOND);
    }
    panic!("nothing runs on board {board}");
}

/// The images of a service's tasks that are wanted, by board.
fn images(simulated: &SimulatedCluster, name: &str) -> Vec<String> {
    let service = simulated.service(name).unwrap();
    let tasks = simulated.tasks(&service.id).into_iter();
    let wanted = tasks.filter(|task| task.is_wanted());
    wanted
        .filter_map(|task| task.spec.container_spec.and_then(|spec| spec.image))
        .collect()
}

/// The clocks of all boards are set.
fn set_clocks(simulated: &mut SimulatedCluster, now: Timestamp) {
    simulated.now = now;
    for status in simulated.real.values_mut() {
        status.timestamp = now;
    }
    simulated.new_leader();
}

/// Says whether a board has an SSD.
fn label(simulated: &mut SimulatedCluster, board: usize, ssd: &str) {
    simulated.edit_node(board, |node| {
        node.spec.labels.insert("ssd".to_owned(), ssd.to_owned());
    });
}

#[test]
fn crashes_after_an_update_do_not_fail_it_when_a_board_follows_late() {
    let mut simulated = SimulatedCluster::new(2, 1);
    spec::create(
        &mut simulated,
        "each",
        &["global", "image=ok", "action=rollback", "monitor=5s"],
    );
    simulated.pass(MINUTE);
    simulated.ails(1, Some(Ailment::Hot));
    spec::change(&mut simulated, "each", &["image=new"]);
    simulated.pass(MINUTE);
    assert_eq!(images(&simulated, "each"), ["ok", "new"]);
    // The second crash comes so soon after a start that it would count during an update.
    for _ in 0..2 {
        let running = running_on(&mut simulated, 2);
        simulated.fail(&running);
        simulated.pass(SECOND);
    }
    simulated.pass(5 * MINUTE);
    simulated.ails(1, None);
    simulated.pass(MINUTE);
    assert_eq!(images(&simulated, "each"), ["new", "new"]);
    let status = simulated.service("each").unwrap().update_status.unwrap();
    assert_eq!(status.state, UpdateState::Completed, "{}", status.message);
}

#[test]
fn a_board_that_follows_a_rollback_late_does_not_undo_it() {
    let mut simulated = SimulatedCluster::new(2, 1);
    spec::create(
        &mut simulated,
        "each",
        &["global", "image=ok", "action=rollback", "monitor=5s"],
    );
    let before = running_on(&mut simulated, 1);
    simulated.ails(1, Some(Ailment::Hot));
    for image in ["image=new", "image=newer"] {
        spec::change(&mut simulated, "each", &[image]);
        simulated.pass(MINUTE);
    }
    spec::roll_back(&mut simulated, "each");
    simulated.pass(MINUTE);
    assert_eq!(images(&simulated, "each"), ["ok", "new"]);
    simulated.ails(1, None);
    let mut late = (0..60).map(|_| {
        simulated.pass(SECOND);
        running_on(&mut simulated, 1)
    });
    let late = late.find(|task| *task != before).unwrap();
    simulated.fail(&late);
    simulated.pass(MINUTE);
    assert_eq!(images(&simulated, "each"), ["new", "new"]);
}

/// It knows nothing of the boards at first. The docker command would take the update for done.
#[test]
fn an_update_of_a_global_service_is_not_over_when_another_manager_leads() {
    let mut simulated = SimulatedCluster::new(2, 1);
    spec::create(&mut simulated, "each", &["global", "image=ok"]);
    simulated.pass(MINUTE);
    spec::change(&mut simulated, "each", &["image=new"]);
    // Not for longer: a new task that runs already would keep the update from being over, too.
    simulated.pass(SECOND);
    let boards_are = |simulated: &mut SimulatedCluster, state| {
        (1..=2).for_each(|board| simulated.board_is(board, state));
    };
    let update =
        |simulated: &SimulatedCluster| simulated.service("each").unwrap().update_status.unwrap().state;
    boards_are(&mut simulated, NodeState::Unknown);
    simulated.new_leader();
    simulated.settle();
    assert_eq!(update(&simulated), UpdateState::Updating);
    boards_are(&mut simulated, NodeState::Ready);
    simulated.pass(2 * MINUTE);
    assert_eq!(update(&simulated), UpdateState::Completed);
    assert_eq!(images(&simulated, "each"), ["new", "new"]);
}

/// To unpack and start an image is what heats a board.
#[test]
fn a_task_that_ends_while_it_is_watched_fails_the_update_also_on_a_hot_board() {
    let mut simulated = SimulatedCluster::new(1, 1);
    let words = ["global", "image=ok", "action=rollback", "monitor=30s"];
    spec::create(&mut simulated, "each", &words);
    let before = running_on(&mut simulated, 1);
    spec::change(&mut simulated, "each", &["image=crash:10"]);
    while running_on(&mut simulated, 1) == before {
        simulated.pass(SECOND);
    }
    simulated.ails(1, Some(Ailment::Hot));
    simulated.pass(MINUTE);
    simulated.ails(1, None);
    simulated.pass(MINUTE);
    assert_eq!(images(&simulated, "each"), ["ok"]);
}

#[test]
fn an_update_that_fails_does_not_go_back_to_its_own_image() {
    let mut simulated = SimulatedCluster::new(2, 1);
    spec::create(
        &mut simulated,
        "web",
        &["replicas=3", "image=ok", "action=rollback", "monitor=5s"],
    );
    simulated.pass(MINUTE);
    spec::change(&mut simulated, "web", &["image=crash:3"]);
    simulated.pass(SECOND);
    // Now the spec before has the image that fails, too.
    spec::change(&mut simulated, "web", &["replicas=4"]);
    simulated.pass(5 * MINUTE);
    let status = simulated.service("web").unwrap().update_status.unwrap();
    assert_eq!(status.state, UpdateState::Paused, "{}", status.message);
    let images = images(&simulated, "web");
    assert!(images.iter().any(|image| image == "ok"), "{images:?}");
}

#[test]
fn a_task_follows_its_volume_to_a_board_that_its_service_allows_since_an_update() {
    let mut simulated = SimulatedCluster::new(2, 1);
    volumes::create(&mut simulated, "data", &["copies=1"]);
    let bound = "constraint=node.hostname==board-1";
    spec::create(
        &mut simulated,
        "db",
        &["replicas=1", "image=ok", "mount=data", bound],
    );
    running_on(&mut simulated, 1);
    spec::change(&mut simulated, "db", &["constraint=node.platform.os==linux"]);
    simulated.pass(SECOND);
    volumes::move_to(&mut simulated, "data", node_id(2));
    simulated.pass(MINUTE);
    running_on(&mut simulated, 2);
}

#[test]
fn a_board_may_lose_the_label_that_its_service_no_longer_asks_for() {
    let mut simulated = SimulatedCluster::new(2, 1);
    label(&mut simulated, 1, "true");
    spec::create(
        &mut simulated,
        "web",
        &["replicas=1", "image=ok", "constraint=node.labels.ssd==true"],
    );
    let before = running_on(&mut simulated, 1);
    spec::change(&mut simulated, "web", &["constraint=node.platform.os==linux"]);
    simulated.pass(MINUTE);
    label(&mut simulated, 1, "false");
    simulated.pass(MINUTE);
    assert_eq!(running_on(&mut simulated, 1), before);
}

#[test]
fn a_task_that_waits_for_its_board_is_placed_by_what_its_service_asks_for_since() {
    let mut simulated = SimulatedCluster::new(1, 1);
    label(&mut simulated, 1, "true");
    simulated.ails(1, Some(Ailment::Hot));
    let words = ["global", "image=ok", "constraint=node.labels.ssd==true"];
    spec::create(&mut simulated, "each", &words);
    simulated.pass(SECOND);
    spec::change(&mut simulated, "each", &["constraint=node.platform.os==linux"]);
    simulated.pass(SECOND);
    label(&mut simulated, 1, "false");
    simulated.ails(1, None);
    running_on(&mut simulated, 1);
}

#[test]
fn a_task_moves_to_the_board_that_its_service_prefers_since_an_update() {
    let mut simulated = SimulatedCluster::new(2, 1);
    spec::create(
        &mut simulated,
        "web",
        &["replicas=1", "image=ok", "label:bramble.rebalance=true"],
    );
    running_on(&mut simulated, 1);
    label(&mut simulated, 2, "true");
    spec::change(&mut simulated, "web", &["constraint=node.labels.ssd_==~_true"]);
    simulated.pass(2 * MINUTE);
    running_on(&mut simulated, 2);
}

/// Their leader ended between the two halves of a large replacement, and the board of the old task came back.
#[test]
fn one_of_two_tasks_in_a_slot_stops() {
    let mut simulated = SimulatedCluster::new(2, 1);
    spec::create(&mut simulated, "web", &["replicas=2", "image=ok"]);
    simulated.pass(MINUTE);
    let service = simulated.service("web").unwrap().id;
    let double = Task {
        id: "double".into(),
        ..simulated.tasks(&service)[0].clone()
    };
    simulated.real.insert(double.id.clone(), double.status.clone());
    simulated.commit(Transaction::new().create(double));
    simulated.settle();
    let tasks = simulated.tasks(&service).into_iter();
    let wanted = tasks.filter(|task| task.is_wanted()).map(|task| task.slot);
    assert_eq!(wanted.collect::<Vec<_>>(), [Some(1), Some(2)]);
}

/// Its task was made while the clock was a year ahead. The next one in that place is younger still, and was made just now.
#[test]
fn an_update_succeeds_once_a_clock_that_was_ahead_is_right() {
    let mut simulated = SimulatedCluster::new(1, 1);
    let right = simulated.now;
    simulated.now = right + SignedDuration::from_hours(8760);
    spec::create(&mut simulated, "web", &["replicas=1", "image=ok"]);
    running_on(&mut simulated, 1);
    set_clocks(&mut simulated, right + MINUTE);
    spec::change(&mut simulated, "web", &["image=new"]);
    simulated.pass(MINUTE);
    let status = simulated.service("web").unwrap().update_status.unwrap();
    assert_eq!(status.state, UpdateState::Completed, "{}", status.message);
    assert_eq!(images(&simulated, "web"), ["new"]);
}

#[test]
fn an_update_goes_on_when_a_clock_is_set_back_while_its_task_starts() {
    let mut simulated = SimulatedCluster::new(1, 1);
    spec::create(
        &mut simulated,
        "web",
        &["replicas=1", "image=ok", "action=rollback"],
    );
    running_on(&mut simulated, 1);
    spec::change(&mut simulated, "web", &["image=new"]);
    simulated.pass(SECOND);
    let right = simulated.now - SignedDuration::from_hours(1);
    set_clocks(&mut simulated, right);
    simulated.pass(MINUTE);
    let status = simulated.service("web").unwrap().update_status.unwrap();
    assert_eq!(status.state, UpdateState::Completed, "{}", status.message);
    assert_eq!(images(&simulated, "web"), ["new"]);
}

/// Its task before has stopped by then, and nothing would ever take its place.
#[test]
fn an_update_goes_back_if_it_waits_for_a_service_that_does_not_exist() {
    let mut simulated = SimulatedCluster::new(1, 1);
    let words = ["replicas=1", "image=ok", "action=rollback"];
    spec::create(&mut simulated, "web", &words);
    running_on(&mut simulated, 1);
    let mistyped = "label:bramble.depends_on=dbb";
    spec::change(&mut simulated, "web", &["image=new", mistyped]);
    simulated.pass(12 * MINUTE);
    let status = simulated.service("web").unwrap().update_status.unwrap();
    assert_eq!(status.state, UpdateState::RollbackCompleted, "{}", status.message);
    assert_eq!(images(&simulated, "web"), ["ok"]);
}

#[test]
fn a_task_whose_end_was_noted_in_the_future_is_replaced_now() {
    let mut simulated = SimulatedCluster::new(1, 1);
    spec::create(&mut simulated, "web", &["replicas=1", "image=ok"]);
    let before = running_on(&mut simulated, 1);
    // Its end was stored, and the clock set before it was replaced.
    let mut failed = (**simulated.view.task(&before).unwrap()).clone();
    failed.status.state = TaskState::Failed;
    failed.status.timestamp = simulated.now + SignedDuration::from_hours(1);
    simulated.real.insert(before.clone(), failed.status.clone());
    simulated.commit(Transaction::new().update(failed));
    simulated.pass(MINUTE);
    assert_ne!(running_on(&mut simulated, 1), before);
}

#[test]
fn failures_that_were_noted_in_the_future_do_not_count_against_a_board() {
    let mut simulated = SimulatedCluster::new(2, 1);
    spec::create(&mut simulated, "web", &["replicas=2", "image=ok"]);
    let service = simulated.service("web").unwrap();
    let mut failures = Transaction::new();
    for number in 0..5 {
        let mut failed = Task {
            id: format!("failed-{number}").as_str().into(),
            service_id: service.id.clone(),
            slot: Some(1),
            node_id: Some(node_id(1)),
            desired_state: TaskState::Shutdown,
            ..Task::default()
        };
        failed.origin.spec_version = service.spec_version.unwrap();
        failed.status.state = TaskState::Failed;
        failed.status.timestamp = simulated.now + SignedDuration::from_hours(8760);
        failures.create(failed);
    }
    simulated.commit(&failures);
    simulated.pass(MINUTE);
    running_on(&mut simulated, 1);
}
