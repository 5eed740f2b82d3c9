//! Makes the board's records of images follow the names in the store.

use crate::Backend;
use model::{Backoff, ImageRemoval, Timestamp};
use node::loop_inputs::Inputs;
use server::Error;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

/// Between two attempts to reconcile.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(60));
/// Protocol 1 noted removed images in this file of the state folder, and ignored entries after this many hours.
const OLD_REMOVALS: (&str, i64) = ("removed-images.json", 30 * 24);

/// Reconciles this board's records whenever a leader says so: at the start of each session, and after each change of the names.
pub async fn follow(backend: Arc<Backend>, mut inputs: Inputs) {
    let (mut done, mut backoff) = (0, BACKOFF);
    loop {
        let (changes, is_connected) = {
            let session = backend.node.session_state.borrow();
            (session.image_name_changes, session.connected)
        };
        // The counter starts again at 0 when the board leaves its cluster.
        if changes == done || !is_connected && changes != 0 {
            inputs.changed().await;
            continue;
        }
        match Box::pin(reconcile(&backend)).await {
            Ok(()) => (done, backoff) = (changes, BACKOFF),
            Err(error) => {
                tracing::debug!(%error, "reconciling image names failed, retrying");
                sleep(backoff.advance()).await;
            }
        }
    }
}

async fn reconcile(backend: &Backend) -> Result<(), Error> {
    let path = backend.node.config.state_dir.join(OLD_REMOVALS.0);
    let file = path.clone();
    let removals = tokio::task::spawn_blocking(move || old_removals(&file)).await;
    let removals = removals.map_err(Error::internal)?;
    let has_file = removals.is_some();
    let is_adopted = backend
        .runtime
        .images()
        .reconcile_names(removals.unwrap_or_default())
        .await?;
    if has_file && is_adopted {
        tokio::fs::remove_file(path).await?;
    }
    Ok(())
}

/// The entries of protocol 1's file that are still in force; none if there is no file. Blocks.
fn old_removals(path: &Path) -> Option<Vec<ImageRemoval>> {
    let mut all: Vec<ImageRemoval> = atomicfile::read_json(path).unwrap_or_else(|error| {
        tracing::warn!(%error, "the list of removed images can't be read, and is ignored");
        Some(Vec::new())
    })?;
    all.retain(|removal| Timestamp::now().duration_since(removal.at).as_hours().abs() < OLD_REMOVALS.1);
    Some(all)
}
