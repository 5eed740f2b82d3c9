//! The images and volumes that services refer to, as the leader knows them. A follower's store may be behind.

use super::Backend;
use controlapi::node_images::references;
use manager::Manager;
use model::Node;
use node::LocalNodeState;
use rpc::proto::ReferencesCall;
use rpc::proto::images_client::ImagesClient;
use server::peers::{Target, calls};
use server::{Error, Place};
use spec::ServiceReferences;
use std::time::Duration;

/// For an election, and the leader's answer.
const TIMEOUT: Duration = Duration::from_secs(20);

impl Backend {
    /// # Errors
    /// 503 if no leader answers.
    pub(crate) async fn references_of_services(&self) -> Result<ServiceReferences, Error> {
        let state = *self.node.state.borrow();
        if matches!(state, LocalNodeState::Inactive | LocalNodeState::Standalone) {
            return Ok(ServiceReferences::default());
        }
        let found = tokio::time::timeout(TIMEOUT, self.find_references()).await;
        let found =
            found.unwrap_or_else(|_| Err(Error::Unavailable("the leader does not answer".to_owned())));
        found.map_err(|error| {
            Error::Unavailable(format!(
                "can't tell which images and volumes the cluster's services need: try again later, or remove them by name with \
                 docker rmi or docker volume rm. Cause: {error}"
            ))
        })
    }

    async fn find_references(&self) -> Result<ServiceReferences, Error> {
        if self.is_untrusted().await {
            return self.references_for_untrusted_worker().await;
        }
        if self.find_leader().await == Place::Here {
            return of_leader(&self.manager()?).await;
        }
        let services = self.peers().call(Target::Leader, calls::services()).await?;
        let nodes = self.peers().call(Target::Leader, calls::nodes()).await?;
        let nodes: Vec<&Node> = nodes.iter().collect();
        Ok(ServiceReferences::of(&services, &nodes))
    }

    /// The leader's Engine API is closed to such a worker. It may only use the protocol that distributes images.
    async fn references_for_untrusted_worker(&self) -> Result<ServiceReferences, Error> {
        let leader = self.node.leader().ok_or_else(|| self.no_leader())?;
        let mut client = ImagesClient::new(self.channel("the leader", &leader).await?);
        let reply = client.references(ReferencesCall {}).await;
        let reply = reply.map_err(|status| Error::Unavailable(status.message().to_owned()))?;
        let reply = reply.into_inner();
        Ok(ServiceReferences {
            images: reply.images.into_iter().collect(),
            volumes: reply.volumes.into_iter().collect(),
        })
    }
}

/// # Errors
/// 503 unless the manager leads a quorum.
pub(super) async fn of_leader(manager: &Manager) -> Result<ServiceReferences, Error> {
    let merged = manager.merged().await?;
    Ok(references(&merged.view))
}
