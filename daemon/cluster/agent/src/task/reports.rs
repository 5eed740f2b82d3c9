//! Reports of one task's status.

use super::remove::is_to_go;
use crate::worker_state::WorkerState;
use exec::{Controller, Error};
use model::errdefs::Reason;
use model::{DiskFault, Task, TaskState};
use std::time::Duration;

/// Between two reports of a task's preparation.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(3);
/// Between two tries to find out whether a task has a process.
const OBSERVE_INTERVAL: Duration = Duration::from_secs(1);

/// True if a task's state must be withheld from managers for now: a standalone container has ended, and that can't be recorded on the
/// card (see `worker/unlisted.rs`).
///
/// A failed creation is reported immediately, as its user is waiting. On a full card, removing a container frees space for the record.
pub(crate) fn is_held_back(task: &Task, state: TaskState, fault: Option<&DiskFault>) -> bool {
    let has_ended = state.is_final() && state != TaskState::Rejected;
    let waits_for_card = match fault {
        None => false,
        Some(DiskFault::Full) => is_to_go(task),
        Some(DiskFault::ReadOnly | DiskFault::Failing(_)) => true,
    };
    task.is_standalone() && has_ended && waits_for_card
}

/// Logs a change of state.
pub(super) fn log_change(task: &Task, status: &model::TaskStatus) {
    if status.state != task.status.state {
        tracing::info!(from = %task.status.state, to = %status.state, err = status.err.as_deref(), "task state changed");
    }
}

/// Reports the progress of a task's preparation, for ever.
pub(super) async fn progress(worker: &WorkerState, task: &Task, controller: &dyn Controller) {
    let mut reported = None;
    loop {
        tokio::time::sleep(PROGRESS_INTERVAL).await;
        let now = controller.progress();
        if now.is_none() || now == reported {
            continue;
        }
        let mut shown = task.clone();
        // `docker service ps` and the docker command's progress display show this field.
        shown.status.err.clone_from(&now);
        shown.status.reason = if controller.lacks_share() {
            Some(Reason::WaitsForShare)
        } else {
            (!controller.lacks_data()).then_some(Reason::Pulling)
        };
        shown.status.download = controller.download();
        shown.status.timestamp = (worker.now)();
        worker.report(&shown).await;
        reported = now;
    }
}

/// Reports a running task's process, now and on every start or exit; never returns. A task without a process gets no connections.
pub(super) async fn processes(worker: &WorkerState, task: &Task, controller: &dyn Controller) {
    let mut shown = task.clone();
    loop {
        // On a busy board, containerd may not know it at once.
        while !exec::observe(&mut shown.status, controller).await {
            tokio::time::sleep(OBSERVE_INTERVAL).await;
        }
        worker.report(&shown).await;
        controller.process_changed().await;
    }
}

/// Reports why a step is being retried.
pub(super) async fn retry(worker: &WorkerState, task: &mut Task, error: &Error, reason: Option<Reason>) {
    let text = Some(error.to_string());
    if task.status.err != text {
        tracing::warn!(%error, "the task is blocked, retrying");
        (task.status.err, task.status.reason) = (text, reason);
        task.status.timestamp = (worker.now)();
        worker.report(task).await;
    }
}

/// Reports that a task has failed.
pub(super) async fn failure(worker: &WorkerState, task: &mut Task, error: &Error) {
    tracing::warn!(%error, "task failed");
    let before_start = task.status.state < TaskState::Starting;
    task.status.state = if before_start {
        TaskState::Rejected
    } else {
        TaskState::Failed
    };
    task.status.err = Some(error.to_string());
    task.status.reason = error.reason();
    task.status.timestamp = (worker.now)();
    worker.report(task).await;
}
