//! Recovery of the saved assignments after a disk failure.

use super::Worker;
use std::time::Duration;

/// The retry interval for a failed disk.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);

/// Writes all tasks to a disk that failed, as soon as it works again.
pub(super) async fn repair(worker: Worker) {
    let state = &worker.state;
    let mending = async {
        let mut fault = state.fault.subscribe();
        while fault.wait_for(Option::is_some).await.is_ok() {
            tokio::time::sleep(RETRY_INTERVAL).await;
            let writing = state.begin_write().await;
            let (tasks, complete) = (worker.tasks(), *state.complete.borrow());
            let networks = state.networks.target().borrow().received().cloned();
            let mended = state.on_disk(&writing, move |storage| {
                storage.mend(&tasks, complete, networks.as_deref())
            });
            let mended = mended.await;
            if mended.is_ok() {
                tracing::info!("assignments are being saved to disk again");
            }
            state.fault.send_replace(mended.err().map(|error| error.fault()));
            // Some final statuses were withheld until now.
            state.touch();
        }
    };
    state.stopping.run_until_cancelled(mending).await;
}
