//! Removal of a task that is no longer this node's.

use crate::retries::Retries;
use crate::worker_state::WorkerState;
use exec::{Controller, Error};
use model::{Backoff, DiskFault, Task, TaskState};
use std::time::Duration;

/// Between two tries to remove the leftovers of a task.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// True if a standalone container goes with all that it has written, once it has ended.
pub(super) fn is_to_go(task: &Task) -> bool {
    let standalone = task.origin.standalone.as_ref();
    standalone.is_some_and(|standalone| standalone.auto_remove || task.desired_state == TaskState::Remove)
}

/// Removes a container that has ended and is to go as soon as the card is full, and waits for ever: its files may be what keeps the card from taking
/// the note of its end, without which managers don't hear of that (see `worker/unlisted.rs`).
pub(super) async fn make_room(worker: &WorkerState, task: &Task, controller: &dyn Controller) {
    let mut fault = worker.fault.subscribe();
    let is_full = |fault: &Option<DiskFault>| matches!(fault, Some(DiskFault::Full));
    // It can't close: the sender is the worker's.
    drop(fault.wait_for(is_full).await);
    remove_all(task, controller).await;
    std::future::pending().await
}

/// Removes all that is left, however long it takes. False if the task was given again meanwhile.
pub(super) async fn remove(worker: &WorkerState, task: &Task, controller: &dyn Controller) -> bool {
    remove_all(task, controller).await;
    worker.forget(&task.id)
}

async fn remove_all(task: &Task, controller: &dyn Controller) {
    // What goes with it may have been decided with its removal. Nobody has put anything into what could not be made.
    let mut last = task.clone();
    if let Some(standalone) = &mut last.origin.standalone {
        standalone.remove_volumes |= task.status.state == TaskState::Rejected;
    }
    controller.prepare_removal(&last);
    let mut retries = Retries::new(Backoff::new(RETRY_INTERVAL, RETRY_INTERVAL));
    loop {
        // A task that is gone is stopped first, as it would have been asked to.
        let stopped = match task.status.state.is_final() {
            true => Ok(()),
            false => controller.shutdown().await,
        };
        if let Err(error) = &stopped {
            tracing::debug!(%error, "stopping the container of a removed task failed");
        }
        match controller.remove().await {
            Ok(()) | Err(Error::NotFound(_)) => return,
            Err(error) => retries.pause("removing a task's leftovers", &error).await,
        }
    }
}
