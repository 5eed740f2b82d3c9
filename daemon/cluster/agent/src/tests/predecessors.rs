//! A task and its predecessor on the same board.

use super::*;
use model::{ContainerSpec, Mount};
use tokio::sync::Notify;

fn of_service(name: &str, mut task: Task) -> Task {
    name.clone_into(&mut task.origin.service_name);
    task
}

fn replica(id: &str, desired: TaskState, slot: u64, volume: &str) -> Task {
    let mut task = of_service("db", task(id, desired));
    task.slot = Some(slot);
    task.spec.container_spec = Some(ContainerSpec {
        mounts: Some(vec![Mount {
            kind: Some("volume".to_owned()),
            source: Some(volume.to_owned()),
            ..Mount::default()
        }]),
        ..ContainerSpec::default()
    });
    task
}

/// Runs the task `old`, whose stop lasts until the test ends it.
async fn open_with_old_task() -> (TempDir, Fake, Worker, Arc<Notify>) {
    let (dir, stop) = (tempfile::tempdir().unwrap(), Arc::new(Notify::new()));
    let fake = Fake {
        stop: Some(stop.clone()),
        ..Fake::default()
    };
    let worker = open(dir.path(), "1", &fake).await;
    assign(&worker, replica("old", TaskState::Running, 1, "data"), true).await;
    comes_to(&worker, "old", TaskState::Running).await;
    (dir, fake, worker, stop)
}

#[tokio::test]
async fn a_task_starts_after_its_predecessor_has_stopped() {
    // The leader has replaced the old task, has forgotten it, or has removed its service.
    for (old, service) in [
        (Some(TaskState::Shutdown), "db"),
        (None, "db"),
        (Some(TaskState::Remove), "renamed"),
    ] {
        let (_dir, fake, worker, stop) = open_with_old_task().await;
        let old = old.map(|desired| replica("old", desired, 1, "data"));
        let new = of_service(service, replica("new", TaskState::Running, 1, "data"));
        worker
            .assign([new].into_iter().chain(old).collect(), vec![], true)
            .await;
        soon(fake.does("prepare new", 1)).await;

        // A later task runs by now, so the new task has had its turn.
        assign(&worker, task("later", TaskState::Running), false).await;
        comes_to(&worker, "later", TaskState::Running).await;
        assert_eq!(fake.did("start new"), 0);

        stop.notify_one();
        comes_to(&worker, "new", TaskState::Running).await;
    }
}

#[tokio::test]
async fn other_replicas_services_and_data_and_start_first_updates_do_not_wait() {
    for (old, service, slot, volume) in [
        (TaskState::Remove, "db", 2, "data"),
        (TaskState::Shutdown, "web", 1, "data"),
        (TaskState::Shutdown, "db", 1, "other"),
        (TaskState::Running, "db", 1, "data"),
    ] {
        let (_dir, _fake, worker, _stop) = open_with_old_task().await;
        let tasks = vec![
            replica("old", old, 1, "data"),
            of_service(service, replica("new", TaskState::Running, slot, volume)),
        ];
        worker.assign(tasks, vec![], true).await;
        comes_to(&worker, "new", TaskState::Running).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_predecessor_that_hangs_does_not_keep_a_task_down() {
    let (_dir, fake, worker, _stop) = open_with_old_task().await;
    assign(&worker, replica("new", TaskState::Running, 1, "data"), true).await;
    tokio::time::timeout(Duration::from_secs(600), fake.does("start new", 1))
        .await
        .in_time();
}
