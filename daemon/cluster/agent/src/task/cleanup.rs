//! Cleans up after a task that has ended: it may still have a process that nobody could end, or ports and addresses that the next task needs.

use crate::retries::Retries;
use exec::{Controller, Error};
use model::{Backoff, Task};
use std::time::Duration;

/// The first and the longest pause between two tries.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(60));

/// Ends its process and frees what only that needs, however long it takes. Its log and its exit code stay. A standalone container is left to
/// its users: they may have started it again, also after its task has failed.
pub(super) async fn clean_up(task: &Task, controller: &dyn Controller) {
    if task.is_standalone() {
        return;
    }
    let mut retries = Retries::new(BACKOFF);
    while let Err(error) = controller.terminate().await {
        if let Error::NotFound(_) = error {
            return;
        }
        retries.pause("cleaning up after a task", &error).await;
    }
}

/// True if a task that managers count as ended may still have a process: the daemon stopped before it had cleaned up. containerd may be
/// starting and can't say.
pub(super) async fn may_have_process(controller: &dyn Controller) -> bool {
    match controller.observe().await {
        Ok(seen) => seen.running,
        Err(error) => !matches!(error, Error::NotFound(_)),
    }
}
