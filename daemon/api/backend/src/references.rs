//! The images and volumes that services refer to, as the leader knows them. A follower's store may be behind.

use super::Backend;
use containers::Cluster as _;
use controlapi::node_images::references;
use manager::Manager;
use model::{Node, Service};
use node::LocalNodeState;
use rpc::proto::ReferencesCall;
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
        match self.find_leader().await {
            Place::Here => of_leader(&self.manager()?).await,
            Place::Elsewhere => match self.ask_for_references().await {
                Ok(references) => Ok(references),
                // A leader of an earlier release lacks the call.
                Err(_) => {
                    let services: Vec<Service> = self.get_from_leader("/services").await?;
                    let nodes = self.members().await?;
                    let nodes: Vec<&Node> = nodes.iter().collect();
                    Ok(ServiceReferences::of(&services, &nodes))
                }
            },
            // The leader's Engine API is closed to a worker that is not trusted.
            Place::Nobody(_) if self.is_worker() => self.ask_for_references().await,
            Place::Nobody(error) => Err(error),
        }
    }

    async fn ask_for_references(&self) -> Result<ServiceReferences, Error> {
        let leader = self.image_leader();
        let leader = leader.ok_or_else(|| Error::Unavailable("no manager is known".to_owned()))?;
        let client = self.images_of(&leader).await;
        let mut client = client.map_err(|error| Error::Unavailable(error.to_string()))?;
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
