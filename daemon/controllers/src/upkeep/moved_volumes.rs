//! Removes the old files of moved volumes after a day, or when their disk fills up. Also settles moves and restores that no leader
//! settles, and deletes what restores have discarded.

use crate::Backend;
use node::loop_inputs::Inputs;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// How long the old files stay.
const RETENTION: Duration = Duration::from_secs(24 * 3600);

/// Discards the old files until `shutdown`.
pub async fn follow(backend: Arc<Backend>, mut inputs: Inputs, shutdown: CancellationToken) {
    loop {
        let settled = async {
            inputs.changed().await;
            backend.steps.settle_orphans().await;
        };
        if shutdown.run_until_cancelled(settled).await.is_none() {
            return;
        }
        let volumes = backend.runtime.volumes().clone();
        let discarded = tokio::task::spawn_blocking(move || {
            volumes.empty_trash();
            volumes.discard_moved(RETENTION)
        });
        if let Ok(Err(error)) = discarded.await {
            tracing::warn!(%error, "removing the old files of a moved volume failed");
        }
    }
}
