//! Removes anonymous volumes of removed tasks: the surplus of crash loops at once, the others when the data partition is nearly full.

use crate::access::references;
use crate::{Backend, Need};
use appliance::board::Space;
use node::loop_inputs::Inputs;
use server::Error;
use spec::ServiceReferences;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use volumes::Volumes;
use volumes::leftovers::{Leftover, surplus};

/// Between two checks of the free space, while there are leftovers.
const CHECK_INTERVAL: Duration = Duration::from_secs(15);

/// Removes the volumes as they appear.
pub async fn follow(backend: Arc<Backend>, mut inputs: Inputs) {
    loop {
        let has_leftovers = clean_up(&backend).await.unwrap_or_else(|error| {
            tracing::debug!(%error, "cleaning up the volumes of removed tasks failed, retrying");
            true
        });
        inputs.changed_or(has_leftovers.then_some(CHECK_INTERVAL)).await;
    }
}

/// True if there were leftovers.
async fn clean_up(backend: &Backend) -> Result<bool, Error> {
    let folder = backend.node.config.state_dir.clone();
    let data = folder.clone();
    let found = backend
        .volumes
        .on_disk(move |volumes| Ok((volumes.leftovers(), is_nearly_full(&volumes, &data))));
    let (leftovers, is_full) = found.await?;
    if leftovers.is_empty() || !is_full && surplus(&leftovers).is_empty() {
        return Ok(!leftovers.is_empty());
    }

    // The other files that can go are worth less, as no backup may have a leftover.
    backend.room.make(&folder, Need::Headroom).await;

    let references = references::of_services(&backend.cluster).await?;
    let removed = backend.volumes.on_disk(move |volumes| {
        remove(&volumes, leftovers, &references, &folder);
        Ok(true)
    });
    removed.await
}

fn remove(volumes: &Volumes, mut leftovers: Vec<Leftover>, references: &ServiceReferences, data: &Path) {
    leftovers.retain(|leftover| !references.has_volume(&leftover.name));
    let remove = |leftover: &Leftover| {
        if let Err(error) = volumes.remove(&leftover.name, true) {
            tracing::warn!(%error, "removing the volume of a removed task failed");
        }
    };
    surplus(&leftovers).into_iter().for_each(remove);
    for leftover in leftovers.iter().take_while(|_| is_nearly_full(volumes, data)) {
        tracing::info!(
            volume = leftover.name,
            "removing the volume of a removed task: the card is nearly full"
        );
        remove(leftover);
    }
}

/// Files that are set aside count as free, as they go before any leftover.
fn is_nearly_full(volumes: &Volumes, data: &Path) -> bool {
    Space::of(data).is_some_and(|space| {
        space.is_nearly_full()
            && space.free.saturating_add(volumes.set_aside_bytes(data, None)) < space.headroom()
    })
}
