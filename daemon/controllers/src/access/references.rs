//! The images and volumes that services refer to, as the leader knows them. A follower's store may be behind.

use crate::Backend;
use controlapi::node_images::references;
use node::LocalNodeState;
use server::Error;
use server::peers::calls;
use spec::ServiceReferences;
use std::time::Duration;

/// For an election, and the leader's answer.
const TIMEOUT: Duration = Duration::from_secs(20);

impl Backend {
    /// Asks the leader for the references.
    ///
    /// # Errors
    /// 503 if no leader answers.
    pub async fn references_of_services(&self) -> Result<ServiceReferences, Error> {
        let state = *self.node.state.borrow();
        if matches!(state, LocalNodeState::Inactive | LocalNodeState::Standalone) {
            return Ok(ServiceReferences::default());
        }
        let (mut call, here) = (calls::references(), |_| self.references_as_leader());
        let found = tokio::time::timeout(TIMEOUT, self.peers().call_leader_or(&mut call, here)).await;
        found.unwrap_or_else(|_| Err(self.no_leader())).map_err(|error| {
            Error::Unavailable(format!(
                "can't tell which images and volumes the cluster's services need: try again later, or remove them by name with \
                 docker rmi or docker volume rm. Cause: {error}"
            ))
        })
    }

    /// The leader's answer.
    ///
    /// # Errors
    /// 503 unless this node leads a quorum.
    pub async fn references_as_leader(&self) -> Result<ServiceReferences, Error> {
        Ok(references(&self.manager()?.merged().await?.view))
    }
}
