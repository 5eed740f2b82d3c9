//! The way from a board to the image names in the store.

use super::ClusterImages;
use crate::ClusterAccess;
use async_trait::async_trait;
use controlapi::Request;
use images::NameStore;
use model::{ImageNames, NameChange, NodeId};
use node::LocalNodeState;
use server::Error;
use server::peers::calls;
use std::time::Duration;
use tokio::time::timeout;

/// For the leader's answer, including a failover.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Applies a node's change, if there is one, and returns the names.
///
/// # Errors
/// 503 unless this node leads a quorum; others if the change is refused.
pub async fn as_leader(
    cluster: &ClusterAccess,
    node: NodeId,
    change: Option<NameChange>,
) -> Result<ImageNames, Error> {
    let manager = cluster.manager()?;
    if let Some(change) = change {
        Box::pin(manager.submit(Request::ImageNames(node.clone(), change))).await?;
    }

    let seen = manager.merged().await?;
    Ok(controlapi::image_names::for_node(&seen.view, &node))
}

#[async_trait]
impl NameStore for ClusterImages {
    async fn exchange(&self, change: Option<NameChange>) -> Result<ImageNames, Error> {
        let stopping = || Error::Unavailable("this board's daemon is stopping".to_owned());
        let backend = self.0.upgrade().ok_or_else(stopping)?;
        let cluster = &backend.cluster;
        let state = *cluster.node.state.borrow();
        if matches!(state, LocalNodeState::Inactive | LocalNodeState::Pending) {
            return Ok(ImageNames::default());
        }

        let mut call = calls::image_names(change.as_ref());
        let here = |_| as_leader(cluster, cluster.node.id().into(), change.clone());
        let answer = timeout(TIMEOUT, cluster.peers().call_leader_or(&mut call, here)).await;

        let answer = answer.unwrap_or_else(|_| Err(cluster.no_leader()));
        answer.map_err(|error| match error.kind() {
            Error::Unavailable(cause) => Error::Unavailable(format!(
                "image names are stored by the managers, and can't be changed now. {}",
                cause.trim_end_matches('.')
            )),
            _ => error,
        })
    }
}
