//! Images that nobody needs go by themselves when the data partition gets full.

use crate::Backend;
use crate::access::references;
use appliance::board::Space;
use exec::local::ContainerList as _;
use images::NeededImages;
use model::Timestamp;
use node::loop_inputs::Inputs;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

/// Removes images while more than the configured percentage is used; never if that is 0.
pub async fn follow(backend: Arc<Backend>, mut inputs: Inputs, shutdown: CancellationToken) {
    let limit = backend.image_cleanup;
    while limit > 0 && shutdown.run_until_cancelled(inputs.changed()).await.is_some() {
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
    let references = references::of_services(&backend.cluster).await;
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
