//! Images that nobody needs go by themselves when the data partition gets full.

use crate::Backend;
use appliance::board::Space;
use exec::local::ContainerList as _;
use images::NeededImages;
use model::Timestamp;
use std::sync::Arc;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// Between two looks at the free space.
const CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// Removes images while more than `limit` percent are used, until `shutdown`; never if that is 0.
pub async fn follow(backend: Arc<Backend>, limit: u8, shutdown: CancellationToken) {
    if limit == 0 {
        return;
    }
    loop {
        tokio::select! {
            () = shutdown.cancelled() => return,
            () = tokio::time::sleep(CHECK_INTERVAL) => {}
        }
        if let Err(error) = look(&backend, limit).await {
            tracing::debug!(error, "no images were removed, though the card is nearly full");
        }
    }
}

async fn look(backend: &Backend, limit: u8) -> Result<(), String> {
    let folder = backend.node.config.state_dir.clone();
    let space = tokio::task::spawn_blocking(move || Space::of(&folder)).await;
    let Some(Space { total, free }) = space.ok().flatten() else {
        return Ok(());
    };
    let space = images::Space { total, free };
    if !space.is_above(limit) {
        return Ok(());
    }
    let references = backend.references_of_services().await;
    let references = references.map_err(|error| error.to_string())?;
    let containers = backend.runtime.local().containers().await;
    let containers = containers.map_err(|error| error.to_string())?;
    let needed = NeededImages {
        ids: containers
            .into_iter()
            .map(|container| container.image_id)
            .collect(),
        names: references.images.into_iter().collect(),
    };
    let images = backend.runtime.images();
    let removed = images.make_room(space, limit, &needed, Timestamp::now()).await;
    removed.map_err(|error| error.to_string())
}
