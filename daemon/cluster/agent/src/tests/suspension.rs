//! Tasks that stop for a low battery, and come back.

use super::*;
use model::PortConfig;
use model::ups::{DEFAULT_PORT, Dependants};

fn calls(fake: &Fake, verb: &str) -> String {
    let done = fake.done.borrow();
    done.iter().filter_map(|call| call.strip_prefix(verb)).collect()
}

/// `b` depends on `a`, and `a` on `c`. `n` is the NUT server.
async fn run_all(worker: &Worker) {
    for (name, dependency) in [("c", ""), ("a", "c"), ("b", "a"), ("n", "")] {
        let mut task = task(name, TaskState::Running);
        (task.service_id, task.origin.service_name) = (name.into(), name.to_owned());
        task.origin.service_labels = [("bramble.depends_on".to_owned(), dependency.to_owned())].into();
        task.origin.ports.extend((name == "n").then(|| PortConfig {
            published_port: Some(DEFAULT_PORT),
            ..PortConfig::default()
        }));
        assign(worker, task, false).await;
        comes_to(worker, name, TaskState::Running).await;
    }
}

#[tokio::test]
async fn tasks_stop_in_order_without_ending_and_new_ones_wait() {
    let (_dir, fake, worker) = open_new().await;
    run_all(&worker).await;

    assert!(worker.suspend(DEFAULT_PORT, &Dependants::new()).await);
    assert!(!worker.suspend(DEFAULT_PORT, &Dependants::new()).await);
    assert_eq!(calls(&fake, "shutdown "), "bac");

    // Only the spared task is still watched, so only it ends.
    assign(&worker, task("x", TaskState::Running), false).await;
    soon(fake.does("wait n", 1)).await;
    fake.end.notify_waiters();
    comes_to(&worker, "n", TaskState::Failed).await;
    assert_eq!(fake.did("prepare x"), 0);

    worker.resume().await;
    soon(fake.does("start b", 2)).await;
    comes_to(&worker, "x", TaskState::Running).await;
    assert_eq!(calls(&fake, "start ").replace('x', ""), "cabncab");
}

#[tokio::test]
async fn suspension_outlasts_a_boot() {
    let (dir, _, worker) = open_new().await;
    run_all(&worker).await;
    worker.suspend(DEFAULT_PORT, &Dependants::new()).await;
    assert_eq!(worker.has_booted_suspended(), Some(false));
    close(worker).await;

    let rebooted = Fake::default();
    let worker = open(dir.path(), "2", &rebooted).await;
    assert_eq!(worker.has_booted_suspended(), Some(true));
    soon(rebooted.does("wait n", 1)).await;
    assert_eq!(calls(&rebooted, "start "), "n");

    worker.resume().await;
    soon(rebooted.does("start b", 1)).await;
    assert_eq!(calls(&rebooted, "start "), "ncab");
}
