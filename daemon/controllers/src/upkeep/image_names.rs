//! The way from a board to the image names in the store, and the loop that makes the board's records follow them.

use crate::Backend;
use crate::access::images_client::ClusterImages;
use async_trait::async_trait;
use controlapi::Request;
use images::NameStore;
use model::{Backoff, ImageNames, ImageRemoval, NameChange, NodeId, Timestamp};
use node::LocalNodeState;
use node::loop_inputs::Inputs;
use server::Error;
use server::peers::calls;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// For the leader's answer, including a failover.
const TIMEOUT: Duration = Duration::from_secs(20);
/// Between two attempts to reconcile.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(60));
/// Protocol 1 noted removed images in this file of the state folder, and ignored entries after this many hours.
const OLD_REMOVALS: (&str, i64) = ("removed-images.json", 30 * 24);

impl Backend {
    /// Applies a node's change, if there is one, and returns the names.
    ///
    /// # Errors
    /// 503 unless this node leads a quorum; others if the change is refused.
    pub async fn image_names_as_leader(
        &self,
        node: NodeId,
        change: Option<NameChange>,
    ) -> Result<ImageNames, Error> {
        let manager = self.manager()?;
        if let Some(change) = change {
            Box::pin(manager.submit(Request::ImageNames(node.clone(), change))).await?;
        }
        Ok(controlapi::image_names::for_node(
            &manager.merged().await?.view,
            &node,
        ))
    }
}

#[async_trait]
impl NameStore for ClusterImages {
    async fn exchange(&self, change: Option<NameChange>) -> Result<ImageNames, Error> {
        let stopping = || Error::Unavailable("this board's daemon is stopping".to_owned());
        let backend = self.0.upgrade().ok_or_else(stopping)?;
        let state = *backend.node.state.borrow();
        if matches!(state, LocalNodeState::Inactive | LocalNodeState::Pending) {
            return Ok(ImageNames::default());
        }
        let mut call = calls::image_names(change.as_ref());
        let here = |_| backend.image_names_as_leader(backend.node.id().into(), change.clone());
        let answer = timeout(TIMEOUT, backend.peers().call_leader_or(&mut call, here)).await;
        answer
            .unwrap_or_else(|_| Err(backend.no_leader()))
            .map_err(|error| match error.kind() {
                Error::Unavailable(cause) => Error::Unavailable(format!(
                    "image names are stored by the managers, and can't be changed now. {}",
                    cause.trim_end_matches('.')
                )),
                _ => error,
            })
    }
}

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
