//! Gives up unused images and files that were set aside, when they are old or their disk fills up.

use crate::{Backend, Need};
use images::Surplus;
use node::loop_inputs::Inputs;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

/// Between two searches for images that have expired.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(3600);
/// Between two checks of the free space, while files are set aside.
/// A fast writer can fill the reserve of a small disk within that time.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Removes the images that have expired, and others while more than the configured percentage of the card is
/// used. Does nothing if that percentage is 0.
pub async fn follow_images(backend: Arc<Backend>, mut inputs: Inputs, shutdown: CancellationToken) {
    let (room, limit) = (&backend.room, backend.image_cleanup);
    let mut expiry_due = Instant::now() + EXPIRY_INTERVAL;

    while limit > 0 && shutdown.run_until_cancelled(inputs.changed()).await.is_some() {
        let card = room.of_card().await.map(|card| images::Space {
            total: card.total,
            free: card.free,
        });

        if let Some(surplus) = card.and_then(|card| card.surplus(limit)) {
            room.remove_images(surplus).await;
        } else if Instant::now() >= expiry_due {
            room.remove_images(Surplus::Expired).await;
            expiry_due = Instant::now() + EXPIRY_INTERVAL;
        }
    }
}

/// Finishes and expires the files that are set aside, and keeps them from filling a disk. A board without such
/// files does not poll.
pub async fn follow_set_aside(backend: Arc<Backend>, mut inputs: Inputs) {
    let volumes = backend.runtime.volumes();
    loop {
        let own = volumes.clone();
        let tidied = tokio::task::spawn_blocking(move || {
            if let Err(error) = own.expire_set_aside() {
                tracing::debug!(%error, "deleting old files that were set aside failed, retrying");
            }
            own.disks_with_set_aside()
        });
        for disk in tidied.await.unwrap_or_default() {
            backend.room.make(&disk, Need::Headroom).await;
        }

        let own = volumes.clone();
        let _ = tokio::task::spawn_blocking(move || own.finish_set_aside()).await;

        let has_entries = !volumes.set_aside_entries().is_empty();
        inputs.changed_or(has_entries.then_some(CHECK_INTERVAL)).await;
    }
}
