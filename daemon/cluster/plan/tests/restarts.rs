//! When the next task of a slot may start.

use crate::simulated::{SimulatedCluster, spec};
use jiff::SignedDuration;
use model::{NodeState, Task, TaskState, UpdateState};

const MINUTE: SignedDuration = SignedDuration::from_mins(1);

/// The one task of a service that is wanted.
fn wanted(simulated: &SimulatedCluster, name: &str) -> Task {
    let service = simulated.service(name).unwrap();
    let mut tasks = simulated.tasks(&service.id);
    tasks.retain(|task| task.is_wanted());
    assert_eq!(tasks.len(), 1);
    tasks.remove(0)
}

#[test]
fn a_restart_that_waits_for_its_time_waits_on_another_board_too() {
    let mut simulated = SimulatedCluster::new(1, 1);
    let words = ["replicas=1", "image=done:5", "restart-delay=24h"];
    spec::create(&mut simulated, "daily", &words);
    simulated.pass(MINUTE);
    let before = wanted(&simulated, "daily");
    assert_eq!(before.desired_state, TaskState::Ready);
    simulated.join(2);
    simulated.board_is(1, NodeState::Down);
    simulated.pass(MINUTE);
    let after = wanted(&simulated, "daily");
    assert_ne!(after.node_id, before.node_id);
    assert_eq!(after.desired_state, TaskState::Ready);
    assert_eq!(after.origin.not_before, before.origin.not_before);
}

/// Else two databases would write to one volume. The laws see to it that there is one task at a time.
#[test]
fn an_update_waits_for_as_long_as_the_task_before_may_take_to_stop() {
    let mut simulated = SimulatedCluster::new(1, 1);
    let words = ["replicas=1", "image=slow:720", "grace=15m"];
    spec::create(&mut simulated, "db", &words);
    simulated.pass(MINUTE);
    spec::change(&mut simulated, "db", &["image=ok"]);
    simulated.pass(11 * MINUTE);
    assert_eq!(wanted(&simulated, "db").desired_state, TaskState::Ready);
    simulated.pass(2 * MINUTE);
    assert_eq!(wanted(&simulated, "db").desired_state, TaskState::Running);
    // All that is longer than a new task may take to start.
    let status = simulated.service("db").unwrap().update_status.unwrap();
    assert_eq!(status.state, UpdateState::Completed, "{}", status.message);
}

#[test]
fn a_setup_service_runs_once_for_each_spec_and_holds_up_no_dependant() {
    let mut simulated = SimulatedCluster::new(1, 1);
    spec::create(
        &mut simulated,
        "setup",
        &["replicas=1", "image=done:1", "restart=on-failure"],
    );
    simulated.pass(MINUTE);
    spec::create(
        &mut simulated,
        "web",
        &["replicas=1", "image=ok", "label:bramble.depends_on=setup"],
    );
    simulated.pass(MINUTE);
    assert_eq!(wanted(&simulated, "web").status.state, TaskState::Running);
    spec::change(&mut simulated, "setup", &["image=done:2"]);
    simulated.pass(MINUTE);
    let setup = simulated.service("setup").unwrap();
    let tasks = simulated.tasks(&setup.id);
    assert_eq!((tasks.len(), Task::finished(tasks.iter()).len()), (2, 1));
    assert_eq!(setup.update_status.unwrap().state, UpdateState::Completed);
}

#[test]
fn a_server_that_may_finish_survives_its_boards_and_its_early_exit_fails_an_update() {
    let mut simulated = SimulatedCluster::new(1, 1);
    spec::create(
        &mut simulated,
        "web",
        &["replicas=1", "image=ok", "restart=on-failure"],
    );
    simulated.pass(MINUTE);
    simulated.join(2);
    simulated.edit_node(1, |node| node.spec.availability = model::Availability::Drain);
    simulated.pass(MINUTE);
    simulated.join(3);
    simulated.board_is(2, NodeState::Down);
    simulated.pass(5 * MINUTE);
    let task = wanted(&simulated, "web");
    assert_eq!(
        (task.status.state, task.node_id),
        (TaskState::Running, Some(crate::simulated::node_id(3)))
    );
    spec::change(&mut simulated, "web", &["image=done:1"]);
    simulated.pass(MINUTE);
    let status = simulated.service("web").unwrap().update_status.unwrap();
    assert_eq!(status.state, UpdateState::Paused);
}
