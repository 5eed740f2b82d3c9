//! The rest of the daemon, as the Engine API needs it.

pub mod app_stores;
pub mod backups;
pub mod diagnostics;
mod facts;
pub mod files;
pub mod hardware;
pub mod operations;
mod requests;
pub mod updates;
pub mod volumes;

pub use containers::Stream;
pub use facts::{Facts, KernelLimits};
use model::{ContextRequest, DiscoverySource};
pub use requests::{InitRequest, JoinRequest, Swarm, UnlockRequest};

use crate::Error;
use crate::peers::Member;
use async_trait::async_trait;
use backups::Backups;
use diagnostics::Diagnostics;
use exec::local::LocalRuntime;
use hardware::Hardware;
use model::ClientCredentials;
use model::distribution::Distribution;
use model::{BoardReport, Condition, Event, Hidden, LogLine, LogOptions, LogSelector, Timestamp};
use operations::Operations;
use std::sync::Arc;
use updates::Updates;
use volumes::Volumes;

/// Credentials for a registry: `X-Registry-Auth` as the docker command sends it.
pub type RegistryAuth = Hidden<String>;

/// Everything that the Engine API needs from the rest of the daemon. The store is read and changed through [`containers::Cluster`].
#[async_trait]
pub trait Backend:
    Member
    + Swarm
    + Diagnostics
    + Hardware
    + Updates
    + Backups
    + Operations
    + files::Files
    + app_stores::AppStores
{
    /// This board's containers and images.
    fn runtime(&self) -> Arc<dyn LocalRuntime>;
    /// This board and its part in the cluster.
    async fn facts(&self) -> Facts;
    /// The report that this board's console shows.
    async fn board(&self) -> BoardReport;
    /// What each of this board's discovery sources sees.
    fn discovery(&self) -> Vec<DiscoverySource>;
    /// The floating address as this board sees it.
    fn floating_address(&self) -> model::FloatingStatus;

    /// On a manager, the devices' contacts with the holder of the floating address; empty if that board does not answer.
    async fn device_contacts(&self) -> model::remote::Contacts;
    /// Refuses a floating address that is in use, or in no subnet of this board.
    async fn check_floating_address(&self, address: std::net::Ipv4Addr) -> Result<(), Error>;
    /// What a takeover by this board would do now.
    async fn takeover_status(&self) -> model::TakeoverStatus;
    /// Makes this standby the only manager.
    async fn take_over(&self) -> Result<(), Error>;
    /// The conditions of this board and, as far as a leader answers, of the whole cluster; the most serious first.
    async fn conditions(&self) -> Vec<Condition>;
    /// Metrics of this board, its daemon and the cluster, in OpenMetrics format.
    async fn metrics(&self) -> Result<String, Error>;
    /// True unless the client certificate with this id is revoked; none until the store is open.
    fn accepts_certificate(&self, certificate: &str) -> Option<bool>;
    /// An image as a registry has it; `auth` is shown to the registry.
    async fn resolve_image(&self, name: &str, auth: Option<RegistryAuth>) -> Result<Distribution, Error>;
    /// The paths that an image declares as volumes. Its name has a digest.
    async fn image_volumes(&self, name: &str, auth: Option<RegistryAuth>) -> Result<Vec<String>, Error>;
    /// Asks a service's registry for the digest of its tag now, and notes the answer or the registry's error. Only the leader does.
    async fn check_image(&self, service: &model::ServiceId) -> Result<(), Error>;
    /// Fetches the newest commit of a branch, with the app's token unless the settings have one. Only the leader does.
    async fn fetch_commit(
        &self,
        app: &str,
        settings: management::GitSettings,
    ) -> Result<management::GitCommit, Error>;
    /// Sends a test to the alerts' target with this name, or to all targets and the ping's server. Only the leader does.
    async fn test_alerts(&self, target: Option<&str>) -> Result<Vec<model::alert::TestResult>, Error>;
    /// Tries a NUT server from this board, and returns the address with the UPS's name.
    async fn try_ups(&self, request: &model::ups::UpsRequest) -> Result<model::ups::UpsAddress, Error>;
    /// The result of this board's last poll of the UPS at this address; none before the first.
    fn last_ups_poll(&self, address: &str) -> Option<Result<model::ups::UpsReading, String>>;
    /// The images and volumes that the cluster's services refer to; an error unless the leader confirms them.
    async fn service_references(&self) -> Result<spec::ServiceReferences, Error>;

    /// This board's volumes.
    fn volumes(&self) -> &dyn Volumes;

    /// Issues a client certificate. Only the leader does.
    async fn create_context(&self, request: ContextRequest) -> Result<ClientCredentials, Error>;
    /// Reads the logs of tasks. Only the leader does.
    async fn logs(&self, selector: LogSelector, options: LogOptions) -> Result<Stream<LogLine>, Error>;
    /// The cluster's retained events since a time, and a stream of new events. Only managers have them.
    async fn events(&self, since: Option<Timestamp>) -> Result<(Vec<Event>, Stream<Event>), Error>;
}
