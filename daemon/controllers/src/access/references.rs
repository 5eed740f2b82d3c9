//! The images and volumes that services refer to, as the leader knows them. A follower's store may be behind.

use super::ClusterAccess;
use controlapi::node_images::references;
use node::LocalNodeState;
use server::Error;
use server::peers::calls;
use spec::ServiceReferences;
use std::time::Duration;

/// For an election, and the leader's answer.
const TIMEOUT: Duration = Duration::from_secs(20);

/// Asks the leader for the references.
///
/// # Errors
/// 503 if no leader answers.
pub async fn of_services(cluster: &ClusterAccess) -> Result<ServiceReferences, Error> {
    let state = *cluster.node.state.borrow();
    if matches!(state, LocalNodeState::Inactive | LocalNodeState::Standalone) {
        return Ok(ServiceReferences::default());
    }

    let mut call = calls::references();
    let here = |_| as_leader(cluster);
    let answer = tokio::time::timeout(TIMEOUT, cluster.peers().call_leader_or(&mut call, here)).await;

    let answer = answer.unwrap_or_else(|_| Err(cluster.no_leader()));
    answer.map_err(|error| {
        Error::Unavailable(format!(
            "can't tell which images and volumes the cluster's services need: try again later, or remove \
             them by name with docker rmi or docker volume rm. Cause: {error}"
        ))
    })
}

/// The leader's answer.
///
/// # Errors
/// 503 unless this node leads a quorum.
pub async fn as_leader(cluster: &ClusterAccess) -> Result<ServiceReferences, Error> {
    Ok(references(&cluster.manager()?.merged().await?.view))
}
