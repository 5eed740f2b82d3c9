//! A service of thousands of tasks keeps no other waiting, neither in a plan nor in its parts.

use crate::simulated::{SimulatedCluster, spec};
use bramble_plan::{Limits, MAX_NEW_TASKS, Part, parts};
use state::{Change, Object, Transaction};

/// The services whose tasks a plan changes, in the order in which they are committed.
fn order(changes: Transaction) -> Vec<String> {
    let limits = Limits {
        usual: 0,
        most: 1 << 20,
    };
    let mut order: Vec<String> = parts(changes, limits)
        .filter_map(|part| match part {
            Part::Changes(part) => Some(part.changes),
            Part::TooLarge(..) => None,
        })
        .flatten()
        .filter_map(|change| match change {
            Change::Create(Object::Task(task)) | Change::Update(Object::Task(task)) => {
                Some(task.service_id.to_string())
            }
            _ => None,
        })
        .collect();
    order.dedup();
    order
}

#[test]
fn small_services_come_first_while_a_large_one_is_made() {
    let mut simulated = SimulatedCluster::new(3, 1);
    spec::create(
        &mut simulated,
        "updated",
        &["replicas=2", "image=ok", "parallelism=0"],
    );
    simulated.settle();
    let replicas = format!("replicas={}", 5 * MAX_NEW_TASKS);
    spec::create(&mut simulated, "large", &[&replicas, "image=ok"]);
    // Its one task is larger than one of the other's.
    let label = format!("label:text={}", "x".repeat(10_000));
    spec::create(&mut simulated, "small", &["replicas=1", "image=ok", &label]);
    spec::change(&mut simulated, "updated", &["image=new"]);
    let planned = simulated.plan();
    assert_eq!(order(planned.changes), ["updated", "small", "large"]);
    assert_eq!(
        planned.wake_at,
        Some(simulated.now),
        "the rest is made by the next plan"
    );
}
