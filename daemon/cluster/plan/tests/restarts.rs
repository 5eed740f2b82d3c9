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
