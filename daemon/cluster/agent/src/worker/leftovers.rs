//! Containers of tasks that are no longer this node's.

use crate::retries::Retries;
use crate::worker_state::WorkerState;
use futures::future::join_all;
use model::{Backoff, TaskId};
use std::sync::Arc;
use std::time::Duration;

/// The first and the longest delay between attempts to remove them.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_secs(300));

/// Removes the containers of unknown tasks after startup. If the assignments on disk were lost, waits for the leader's list: removing a
/// standalone container would lose its data.
pub(super) async fn remove_unknown(worker: Arc<WorkerState>) {
    let mut complete = worker.complete.subscribe();
    let work = async {
        if complete.wait_for(|complete| *complete).await.is_ok() {
            // Looked up each time, as a task may be assigned concurrently.
            remove_leftovers(&worker, |id| worker.entries.lock().contains_key(id)).await;
        }
    };
    worker.stopping.run_until_cancelled(work).await;
}

/// Removes the containers of all unwanted tasks, retrying indefinitely. A container that can't be removed, because its volume's server
/// is gone for example, does not block the others.
pub(super) async fn remove_leftovers(worker: &WorkerState, wanted: impl Fn(&TaskId) -> bool) {
    let executor = &worker.engine.executor;
    let listed = retry(move || async move {
        let leftovers = executor.leftovers().await;
        leftovers.map_err(|error| format!("listing containers: {error}"))
    });
    let (leftovers, wanted) = (listed.await, &wanted);
    let removals = leftovers.iter().map(|id| {
        retry(move || async move {
            if wanted(id) {
                return Ok(());
            }
            match executor.remove_leftover(id).await {
                Ok(()) => tracing::info!(task = %id, "removed a leftover container"),
                Err(error) => return Err(format!("{id}: {error}")),
            }
            Ok(())
        })
    });
    join_all(removals).await;
}

/// Tries something until it succeeds.
async fn retry<T, F: Future<Output = Result<T, String>>>(attempt: impl Fn() -> F) -> T {
    let mut retries = Retries::new(BACKOFF);
    loop {
        match attempt().await {
            Ok(done) => return done,
            Err(error) => retries.pause("removing leftover containers", &error).await,
        }
    }
}
