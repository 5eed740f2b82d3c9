//! Removes the old files of moved volumes after a day, or when the data partition fills up. Also settles moves that no leader settles.

use crate::Backend;
use appliance::board::Space;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// The polling interval.
const CHECK_INTERVAL: Duration = Duration::from_secs(60);
/// They stay so long.
const RETENTION: Duration = Duration::from_secs(24 * 3600);

/// Discards them until `shutdown`.
pub async fn follow(backend: Arc<Backend>, shutdown: CancellationToken) {
    loop {
        let settled = async {
            tokio::time::sleep(CHECK_INTERVAL).await;
            backend.settle_orphans().await;
        };
        if shutdown.run_until_cancelled(settled).await.is_none() {
            return;
        }
        let (volumes, data) = (
            backend.runtime.volumes().clone(),
            backend.node.config.state_dir.clone(),
        );
        let discarded = tokio::task::spawn_blocking(move || {
            // Their room may be needed.
            let is_full = Space::of(&data).is_some_and(|space| space.is_nearly_full());
            volumes.discard_moved(if is_full { Duration::ZERO } else { RETENTION })
        });
        if let Ok(Err(error)) = discarded.await {
            tracing::warn!(%error, "removing the old files of a moved volume failed");
        }
    }
}
