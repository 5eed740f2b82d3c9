//! A node's tasks with an executor that only records its calls.

mod fake;
mod networks;
mod predecessors;
mod session;
mod suspension;
mod tasks;

use crate::{Config, Worker};
use exec::Engine;
use fake::Fake;
use model::{Task, TaskId, TaskState, TaskStatus, Timestamp};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;
use verdict::InTime as _;

async fn open(dir: &Path, boot: &str, fake: &Fake) -> Worker {
    let engine = Engine {
        executor: Arc::new(fake.clone()),
        networking: Arc::new(fake.clone()),
        replication: Arc::new(fake::NoCopies::default()),
    };
    loop {
        let now = Arc::new(|| Timestamp::UNIX_EPOCH);
        let config = Config {
            dir: dir.to_owned(),
            run: dir.to_owned(),
            boot: boot.to_owned(),
            now,
        };
        match Worker::open(config, engine.clone()).await {
            Ok(worker) => return worker,
            // The one before it is being dropped.
            Err(error) if error.to_string().contains("already open") => tokio::task::yield_now().await,
            Err(error) => panic!("{error}"),
        }
    }
}

/// Opens a worker in a new directory, with an executor that has no trouble.
async fn open_new() -> (TempDir, Fake, Worker) {
    let (dir, fake) = (tempfile::tempdir().unwrap(), Fake::default());
    let worker = open(dir.path(), "1", &fake).await;
    (dir, fake, worker)
}

/// Closes a worker and drops it, so that the next one can open its directory.
async fn close(worker: Worker) {
    worker.close().await;
}

fn task(id: &str, desired: TaskState) -> Task {
    let mut task = Task {
        id: id.into(),
        desired_state: desired,
        ..Task::default()
    };
    task.status.state = TaskState::Assigned;
    task
}

/// A standalone container, `db`.
fn container(id: &str, desired: TaskState) -> Task {
    let mut task = task(id, desired);
    task.origin.standalone = Some(model::Standalone::default());
    "db".clone_into(&mut task.origin.service_name);
    task
}

async fn soon(event: impl Future<Output = ()>) {
    let limit = Duration::from_secs(30);
    tokio::time::timeout(limit, event).await.in_time();
}

/// Waits until a task has come to a state.
async fn comes_to(worker: &Worker, id: &str, state: TaskState) {
    let is_there = until(worker, |statuses| {
        let mut statuses = statuses.iter();
        statuses.any(|(known, status)| known.as_str() == id && status.state == state)
    });
    soon(is_there).await;
}

/// Waits until a worker's statuses are as a test wants them.
async fn until(worker: &Worker, are_wanted: impl Fn(&[(TaskId, TaskStatus)]) -> bool) {
    let mut changes = worker.changes();
    while !are_wanted(&worker.statuses()) {
        changes.changed().await.unwrap();
    }
}

/// Assigns a task: the only one if that is the whole list.
async fn assign(worker: &Worker, task: Task, whole: bool) {
    worker.assign(vec![task], vec![], whole).await;
}

/// Assigns a task and waits until it runs.
async fn run(worker: &Worker, id: &str) {
    assign(worker, task(id, TaskState::Running), true).await;
    comes_to(worker, id, TaskState::Running).await;
}
