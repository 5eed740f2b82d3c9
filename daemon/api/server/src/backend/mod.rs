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
pub use requests::{ContextRequest, InitRequest, JoinRequest, NewContext, Swarm, UnlockRequest};

use crate::Error;
use crate::peers::Peers;
use async_trait::async_trait;
use backups::Backups;
use exec::local::LocalRuntime;
use hardware::Hardware;
use model::{BoardReport, Condition, Event, Hidden, LogLine, LogOptions, LogSelector, Timestamp};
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

/// Everything that the Engine API needs from the rest of the daemon. The store is read and changed through [`containers::Cluster`].
#[async_trait]
pub trait Backend: Peers + containers::Cluster + Swarm + Hardware + Updates + Backups + Operations {
    /// This board's containers and images.
    fn runtime(&self) -> Arc<dyn LocalRuntime>;
    /// This board and its part in the cluster.
    async fn facts(&self) -> Facts;
    /// The report that this board's console shows.
    async fn board(&self) -> BoardReport;
    /// The conditions of this board and, as far as a leader answers, of the whole cluster; the most serious first.
    async fn conditions(&self) -> Vec<Condition>;
    /// Metrics of this board, its daemon and the cluster, in OpenMetrics format.
    async fn metrics(&self) -> Result<String, Error>;
    /// True unless the client certificate with this id is revoked; none until the store is open.
    fn accepts_certificate(&self, certificate: &str) -> Option<bool>;
    /// An image as a registry has it; `auth` is shown to the registry.
    async fn resolve_image(&self, name: &str, auth: Option<RegistryAuth>) -> Result<Distribution, Error>;
    /// Notes that users remove an image.
    async fn note_removed_image(&self, image: RemovedImage);
    /// Images that users removed lately.
    async fn removed_images(&self) -> Vec<RemovedImage>;
    /// The images and volumes that the cluster's services refer to; an error unless the leader confirms them.
    async fn service_references(&self) -> Result<spec::ServiceReferences, Error>;

    /// This board's volumes.
    fn volumes(&self) -> &dyn Volumes;

    /// Issues a client certificate. Only the leader does.
    async fn create_context(&self, request: ContextRequest) -> Result<NewContext, Error>;
    /// Reads the logs of tasks. Only the leader does.
    async fn logs(&self, selector: LogSelector, options: LogOptions) -> Result<Stream<LogLine>, Error>;
    /// The cluster's retained events since a time, and a stream of new events. Only managers have them.
    async fn events(&self, since: Option<Timestamp>) -> Result<(Vec<Event>, Stream<Event>), Error>;
}
