//! A decision costs what changed: the same event makes rules read no more tasks in a large cluster than in a small one.

use crate::simulated::{SECOND, SimulatedCluster, spec};
use bramble_plan::MAX_NEW_TASKS;
use model::{Network, NodeState, TaskState};
use state::Transaction;

const TASKS_PER_BOARD: usize = 4;

/// Each event, with the number of tasks that its plans read until the cluster is at rest again.
fn costs(boards: usize, services: usize) -> Vec<(&'static str, u64)> {
    let mut simulated = SimulatedCluster::new(boards, 1);
    let mut network = Network {
        id: "net".into(),
        ..Network::default()
    };
    network.spec.name = "net".to_owned();
    simulated.commit(Transaction::new().create(network));
    let replicas = format!("replicas={}", boards * TASKS_PER_BOARD / services);
    for number in 0..services {
        spec::create(
            &mut simulated,
            &format!("web{number}"),
            &[&replicas, "image=ok", "network=net", "memory=10"],
        );
    }
    spec::create(&mut simulated, "each", &["global", "image=ok"]);
    simulated.pass(10 * SECOND);
    // The scheduler sums up a board's tasks at the first placement after they have changed.
    spec::create(&mut simulated, "first", &["replicas=1", "image=ok"]);
    simulated.pass(10 * SECOND);

    let mut cost = |name, event: fn(&mut SimulatedCluster)| {
        let before = simulated.tasks_read;
        event(&mut simulated);
        for _ in 0..20 {
            simulated.pass(SECOND);
        }
        let mut wanted = simulated.view.tasks().filter(|task| task.is_wanted());
        assert!(
            wanted.all(|task| task.status.state == TaskState::Running),
            "after {name}"
        );
        (name, simulated.tasks_read - before)
    };
    vec![
        cost("nothing", |_| {}),
        cost("a service more", |simulated| {
            spec::create(simulated, "new", &["replicas=2", "image=ok", "network=net"]);
        }),
        cost("a failed task", |simulated| {
            let task = simulated.tasks(&"web0".into()).remove(0);
            simulated.fail(&task.id);
        }),
        cost("a board that is down", |simulated| {
            simulated.board_is(4, NodeState::Down)
        }),
        cost("nothing, with a board down", |_| {}),
    ]
}

#[test]
#[ignore = "long simulation"]
fn an_event_costs_the_same_in_a_cluster_of_five_times_the_size() {
    let small = costs(6, 1);
    for services in [1, 30] {
        for ((event, large), (_, small)) in costs(30, services).into_iter().zip(&small) {
            assert_eq!(large == 0, event.starts_with("nothing"), "{event}: {large}");
            // Boards differ by a task or two.
            assert!(
                large <= small * 3 / 2,
                "{event}, {services} services: {large} tasks read, and {small} in the small cluster"
            );
        }
    }
}

#[test]
fn a_plan_makes_a_bounded_number_of_tasks_however_many_services_want_some() {
    let mut simulated = SimulatedCluster::new(0, 1);
    for number in 0..MAX_NEW_TASKS / 4 {
        spec::create(
            &mut simulated,
            &format!("web{number}"),
            &["replicas=10", "image=ok"],
        );
    }
    let planned = simulated.plan();
    simulated.commit(&planned.changes);
    assert_eq!(simulated.view.tasks().count(), 2 * MAX_NEW_TASKS);
    simulated.settle();
    assert_eq!(simulated.view.tasks().count(), MAX_NEW_TASKS / 4 * 10);
}

#[test]
fn a_plan_that_was_not_committed_is_made_again() {
    let mut simulated = SimulatedCluster::new(3, 1);
    spec::create(&mut simulated, "web", &["replicas=3", "image=ok"]);
    simulated.pass(10 * SECOND);
    simulated.board_is(1, NodeState::Down);
    spec::create(&mut simulated, "each", &["global", "image=ok", "mount=data"]);
    let sizes = [(); 3].map(|()| simulated.plan().changes.changes.len());
    assert!(
        sizes[0] > 0 && sizes.iter().all(|size| *size == sizes[0]),
        "{sizes:?}"
    );
}
