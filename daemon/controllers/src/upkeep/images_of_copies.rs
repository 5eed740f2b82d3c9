//! Pulls the images of services that use a replicated volume on another board while this one has the other copy. If that board is lost, the
//! services start here at once, even if no registry has their images.

use crate::Backend;
use crate::image_sharing::needed_images;
use appliance::board::Space;
use images::PullAttempts;
use node::loop_inputs::Inputs;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The timeout for a manager's reply.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The polling interval for free space during a pull.
const SPACE_CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Pulls the images, one after the other.
pub async fn follow(backend: Arc<Backend>, mut inputs: Inputs) {
    let mut attempts = PullAttempts::default();
    loop {
        inputs.changed().await;
        look(&backend, &mut attempts).await;
    }
}

async fn look(backend: &Backend, attempts: &mut PullAttempts) {
    if !backend.runtime.volumes().has_replicated() {
        *attempts = PullAttempts::default();
        return;
    }
    // Without an answer from a manager, nothing changes.
    let Ok(Ok(needed)) = tokio::time::timeout(TIMEOUT, needed_images(&backend.node)).await else {
        return;
    };
    let names = needed.of_copies;
    attempts.retain(|name| names.iter().any(|wanted| wanted == name));
    for name in names {
        if !attempts.is_due(&name, Instant::now()) {
            continue;
        }
        if is_nearly_full(backend).await {
            tracing::debug!(image = %name, "not pulled before a task needs it: the card is nearly full");
            return;
        }
        let pulled = pull(backend, &name).await;
        if let Err(error) = &pulled {
            tracing::info!(
                image = %name, error,
                "pulling an image for a replicated volume's standby copy failed, retrying"
            );
        }
        attempts.note(name, pulled.is_ok(), Instant::now());
    }
}

/// Gets the image that the cluster's boards have by a name. The one that runs it gives it without credentials.
async fn pull(backend: &Backend, name: &str) -> Result<(), String> {
    let images = backend.runtime.images();
    let pulling = Box::pin(images.of_cluster(name));
    let fills_up = async {
        loop {
            tokio::time::sleep(SPACE_CHECK_INTERVAL).await;
            if is_nearly_full(backend).await {
                return;
            }
        }
    };
    tokio::select! {
        pulled = pulling => pulled.map(drop).map_err(|error| error.to_string()),
        () = fills_up => Err("the card is nearly full".to_owned()),
    }
}

async fn is_nearly_full(backend: &Backend) -> bool {
    let folder = backend.node.config.state_dir.clone();
    let space = tokio::task::spawn_blocking(move || Space::of(&folder)).await;
    let space = space.ok().flatten();
    space.is_some_and(|space| space.is_nearly_full())
}
