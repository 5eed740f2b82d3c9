//! The rest of the daemon, as the Engine API needs it.

pub mod backups;
mod distribution;
mod facts;
pub mod hardware;
pub mod operations;
mod requests;
pub mod updates;
pub mod volumes;

pub use containers::Stream;
pub use distribution::{Distribution, Fallback};
pub use facts::{Facts, KernelLimits};
pub use requests::{ContextRequest, InitRequest, JoinRequest, NewContext, Rotate, UnlockRequest};

use crate::Error;
use crate::peers::Peers;
use async_trait::async_trait;
use backups::Backups;
use exec::local::LocalRuntime;
use hardware::Hardware;
use model::{
    BoardReport, Cluster, ClusterSpec, Condition, Config, ConfigSpec, Event, Grant, Hidden, LogLine,
    LogOptions, LogSelector, NetworkId, Node, NodeId, NodeSpec, Secret, SecretSpec, ServiceId, ServiceSpec,
    Timestamp, Version,
};
use operations::Operations;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use updates::Updates;
use volumes::Volumes;

/// Credentials for a registry: `X-Registry-Auth` as the docker command sends it.
pub type RegistryAuth = Hidden<String>;

/// An image that users removed from all boards that were up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct RemovedImage {
    /// The name by which they did: one with a tag, as people write it; or the image's id.
    pub name: String,
    /// The image's id: a board that joins may have another image by that name. Empty if a board of an earlier release has noted it.
    #[serde(default)]
    pub id: String,
    /// The time at which it was removed.
    pub at: Timestamp,
}

/// Everything that the Engine API asks of the rest of the daemon. Only the leader answers the methods below `ensure_store`.
#[async_trait]
pub trait Backend: Peers + containers::Cluster {
    /// This board's containers and images.
    fn runtime(&self) -> Arc<dyn LocalRuntime>;
    /// This board and its part in the cluster.
    async fn facts(&self) -> Facts;
    /// The report of this board for whoever stands before it.
    async fn board(&self) -> BoardReport;
    /// The conditions of this board and, as far as a leader answers, of the whole cluster; the most serious first.
    async fn conditions(&self) -> Vec<Condition>;
    /// Numbers of this board, its daemon and what that knows of the cluster, as OpenMetrics text.
    async fn metrics(&self) -> Result<String, Error>;
    /// Makes a cluster of this board alone; its node id.
    async fn init(&self, request: InitRequest) -> Result<String, Error>;
    /// Joins a cluster.
    async fn join(&self, request: JoinRequest) -> Result<(), Error>;
    /// Leaves the cluster.
    async fn leave(&self, force: bool) -> Result<(), Error>;
    /// True if the client certificate with this id has not been revoked; none while this board does not know that yet.
    fn accepts_certificate(&self, certificate: &str) -> Option<bool>;
    /// Unlocks this manager.
    async fn unlock(&self, key: Hidden<String>) -> Result<(), Error>;
    /// An image as a registry has it; `auth` is shown to the registry.
    async fn resolve_image(&self, name: &str, auth: Option<RegistryAuth>) -> Result<Distribution, Error>;
    /// Notes that users remove an image.
    async fn note_removed_image(&self, image: RemovedImage);
    /// Images that users removed lately.
    async fn removed_images(&self) -> Vec<RemovedImage>;
    /// The images and volumes that the cluster's services refer to; an error unless the leader confirms them.
    async fn service_references(&self) -> Result<spec::ServiceReferences, Error>;

    /// Installing images on boards.
    fn updates(&self) -> &dyn Updates;

    /// This board as a piece of hardware.
    fn hardware(&self) -> &dyn Hardware;

    /// Backups of this board's volumes.
    fn backups(&self) -> &dyn Backups;

    /// This board's volumes.
    fn volumes(&self) -> &dyn Volumes;

    /// Operations, and this board's steps in them.
    fn operations(&self) -> &dyn Operations;

    /// Checks that this board may be asked about a swarm: a board outside of one has a store for its containers only.
    ///
    /// # Errors
    /// 503 in Swarm's words.
    fn in_swarm(&self) -> Result<(), Error>;
    /// Sees that a board outside of a swarm can have containers and networks. Others can anyway, or say themselves why not.
    async fn ensure_store(&self) -> Result<(), Error>;

    /// The cluster, with its join tokens.
    async fn cluster(&self) -> Result<Cluster, Error>;
    /// Gives out a client certificate.
    async fn create_context(&self, request: ContextRequest) -> Result<NewContext, Error>;
    /// Client certificates that are out.
    async fn contexts(&self) -> Result<Vec<Grant>, Error>;
    /// Takes a client certificate back.
    async fn revoke_context(&self, id: &str) -> Result<(), Error>;
    /// The key that opens locked managers; empty while they are not locked.
    async fn unlock_key(&self) -> Result<String, Error>;
    /// The cluster's keys, and the nodes that lack them.
    async fn key_status(&self) -> Result<model::KeyStatus, Error>;
    /// Replaces the join key, or `all` keys that let somebody in.
    async fn rotate_keys(&self, all: bool) -> Result<(), Error>;
    /// Changes the cluster.
    async fn update_cluster(&self, version: Version, spec: ClusterSpec, rotate: Rotate) -> Result<(), Error>;
    /// All nodes, with state and part in the quorum.
    async fn nodes(&self) -> Result<Vec<Node>, Error>;
    /// Changes a node.
    async fn update_node(&self, id: &NodeId, version: Version, spec: NodeSpec) -> Result<(), Error>;
    /// Removes a node.
    async fn remove_node(&self, id: &NodeId, force: bool) -> Result<(), Error>;
    /// Makes a service with this id, unless it is there already.
    async fn create_service(
        &self,
        id: ServiceId,
        spec: ServiceSpec,
        auth: Option<RegistryAuth>,
    ) -> Result<ServiceId, Error>;
    /// Changes a service; `spec` absent: back to the previous one.
    async fn update_service(
        &self,
        id: &ServiceId,
        version: Version,
        spec: Option<ServiceSpec>,
        auth: Option<RegistryAuth>,
    ) -> Result<(), Error>;
    /// Removes a service.
    async fn remove_service(&self, id: &ServiceId) -> Result<(), Error>;
    /// Removes a network that no service is in.
    async fn remove_network(&self, id: &NetworkId) -> Result<(), Error>;
    /// All secrets, without their payloads.
    async fn secrets(&self) -> Result<Vec<Arc<Secret>>, Error>;
    /// Keeps a secret with this id, unless it is there already.
    async fn create_secret(&self, id: String, spec: SecretSpec) -> Result<String, Error>;
    /// Changes a secret's labels.
    async fn update_secret(&self, id: &str, version: Version, spec: SecretSpec) -> Result<(), Error>;
    /// Removes a secret that no service uses.
    async fn remove_secret(&self, id: &str) -> Result<(), Error>;
    /// All configs.
    async fn configs(&self) -> Result<Vec<Arc<Config>>, Error>;
    /// Keeps a config with this id, unless it is there already.
    async fn create_config(&self, id: String, spec: ConfigSpec) -> Result<String, Error>;
    /// Changes a config's labels.
    async fn update_config(&self, id: &str, version: Version, spec: ConfigSpec) -> Result<(), Error>;
    /// Removes a config that no service uses.
    async fn remove_config(&self, id: &str) -> Result<(), Error>;
    /// Lines that tasks wrote.
    async fn logs(&self, selector: LogSelector, options: LogOptions) -> Result<Stream<LogLine>, Error>;
    /// Events of the cluster from `since` on, as far as they are known, and new ones.
    async fn events(&self, since: Option<Timestamp>) -> Result<(Vec<Event>, Stream<Event>), Error>;
}
