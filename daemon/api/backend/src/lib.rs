//! The Engine API's [`server::Backend`] on a board: passes requests on to the node's manager, the runtime and other boards.
//!
//! Work that needs several of these has its steps here: backups, operations, and [`upkeep`]. Its decisions are functions of the crates
//! below. This crate must not know routes or arguments.

mod alerts;
mod backups;
mod cluster_store;
mod conditions;
mod data_disks;
mod diagnostics;
mod discovery;
mod facts;
mod hardware;
mod image_names;
mod images_client;
mod images_server;
mod leader;
mod lines;

mod needed_images;
mod operations;
mod peers;
mod references;
mod registry;
mod replicated_volumes;
mod swarm;
mod updates;
pub mod upkeep;
mod volumes;
mod worker;

pub use backups::{
    CLUSTER as CLUSTER_BACKUP, FORMATS as FORMATS_IN_BACKUP, REPLICATED as REPLICATED_IN_BACKUP,
};
pub use images_server::ImagesService;
pub use peers::{ContainersService, ForwardedRequests};

use async_trait::async_trait;
use controlapi::access::{self, ClientCredentials};
use exec::events::EventLog;
use exec::local::{ContainerList as _, LocalRuntime};
use history::History;
use images_client::ClusterImages;
use model::{Event, LogLine, LogOptions, LogSelector, Timestamp};
use node::Node;
use runtime::Runtime;
use server::Error;
use server::backend::{ContextRequest, DiscoverySource, Distribution, Facts, RegistryAuth, Stream};
use std::sync::Arc;
use tokio::sync::watch;
use tokio::time::Instant;
use worker::CachedClusterInfo;

/// The number of cluster events that are retained.
const MAX_EVENTS: usize = 1_000;

/// Answers the API.
pub struct Backend {
    /// For tasks that outlive the start of a response.
    this: std::sync::Weak<Self>,
    /// The board.
    pub node: Arc<Node>,
    /// The board's containers and images.
    pub runtime: Runtime,
    /// The board's data disks.
    disks: disks::Disks,
    /// The agent's engine, which describes the board.
    engine: exec::Engine,
    /// The last events of the cluster.
    cluster_events: Arc<EventLog>,
    /// The leader's last answer about the cluster, on a worker.
    cluster_info: CachedClusterInfo,
    /// Tells the leader's alerts that a user has tested the targets, and may have mended one.
    alerts_tested: tokio::sync::Notify,
    /// Cached conditions.
    condition_cache: conditions::Cache,
    /// The Engine API's socket, by which jobs of backups reach other boards.
    api_socket: std::path::PathBuf,
    /// The usage of the data partition, in percent, above which unused images are removed; 0 disables that.
    image_cleanup: u8,
    /// Steps of operations that this board performs.
    steps: operations::Steps,
    /// The history on this board's card.
    history: Arc<History>,
    /// Limits the reads of the history, and the checkups, to one each.
    turns: diagnostics::Turns,
    /// Written by the task that feeds the hardware watchdog.
    pub watchdog: watch::Sender<model::WatchdogStatus>,
    /// When the LED stops blinking to identify this board.
    blinking: watch::Sender<Option<Instant>>,
}

impl Backend {
    /// Connects the parts of a board, and cleans up after a backup that a restart of the daemon interrupted.
    pub async fn open(
        config: &node::settings::Config,
        node: Arc<Node>,
        runtime: Runtime,
        engine: exec::Engine,
        history: Arc<History>,
    ) -> Arc<Self> {
        let disks = disks::Disks::open(disks::Config {
            board_root: config.node.board_root.clone(),
            state_dir: config.node.state_dir.clone(),
            run_dir: config.node.run_dir.clone(),
            prepare: ::volumes::prepare_disk,
        })
        .await;
        let backend = Arc::new_cyclic(|this| Self {
            disks,
            this: this.clone(),
            node,
            runtime,
            engine,
            cluster_events: Arc::new(EventLog::with_limit(MAX_EVENTS)),
            cluster_info: CachedClusterInfo::default(),
            alerts_tested: tokio::sync::Notify::new(),
            condition_cache: conditions::Cache::default(),
            api_socket: config.api.clone(),
            image_cleanup: config.image_cleanup,
            steps: operations::Steps::default(),
            history,
            turns: diagnostics::Turns::default(),
            watchdog: watch::Sender::default(),
            blinking: watch::Sender::default(),
        });
        backups::remove_left_copy(&config.node.state_dir).await;
        backups::resume_left_paused(backend.runtime.clone()).await;
        let neighbours = Arc::new(ClusterImages(Arc::downgrade(&backend)));
        backend.runtime.images().set_name_store(neighbours.clone());
        backend.runtime.images().set_neighbours(neighbours);
        backend
    }

    /// When the LED stops blinking to identify this board.
    pub fn blinking(&self) -> watch::Receiver<Option<Instant>> {
        self.blinking.subscribe()
    }

    /// A handle for tasks that outlive the start of a response.
    fn shared(&self) -> Result<Arc<Self>, Error> {
        let closing = || Error::Unavailable("this board's daemon is stopping".to_owned());
        self.this.upgrade().ok_or_else(closing)
    }
}

#[async_trait]
impl server::Backend for Backend {
    fn runtime(&self) -> Arc<dyn LocalRuntime> {
        Arc::new(self.runtime.local())
    }

    async fn facts(&self) -> Facts {
        let mut facts = facts::gather(&self.node, &self.runtime, &self.engine).await;
        facts.image_cleanup = self.image_cleanup;
        if self.is_worker() {
            self.add_cluster(&mut facts).await;
        }
        facts
    }

    async fn service_references(&self) -> Result<spec::ServiceReferences, Error> {
        self.references_of_services().await
    }

    async fn board(&self) -> model::BoardReport {
        self.check_files().await;
        // Not `block_in_place`: that moves async work to another thread each time, whose stack and heap then grow too.
        let node = self.node.clone();
        let report = tokio::task::spawn_blocking(move || node::report::gather(&node));
        report.await.unwrap_or_default()
    }

    fn floating_address(&self) -> model::FloatingStatus {
        self.node.floating.status()
    }

    async fn check_floating_address(&self, address: std::net::Ipv4Addr) -> Result<(), Error> {
        self.node.floating.check(address).await
    }

    async fn takeover_status(&self) -> model::TakeoverStatus {
        self.node.takeover_status().await
    }

    async fn take_over(&self) -> Result<(), Error> {
        let command = |done| node::command::Command::ForceNewCluster {
            advertise: None,
            as_standby: true,
            done,
        };
        self.command(command).await.map(drop)
    }

    fn discovery(&self) -> Vec<DiscoverySource> {
        self.node
            .discovery()
            .into_iter()
            .map(discovery::convert)
            .collect()
    }

    async fn conditions(&self) -> Vec<model::Condition> {
        self.all_conditions().await
    }

    async fn metrics(&self) -> Result<String, Error> {
        let conditions = self.all_conditions().await;
        let containers = self.runtime.local().containers().await.ok();
        let text = node::metrics::gather(&self.node, containers.as_deref(), &conditions);
        text.map_err(|error| Error::Internal(format!("gathering metrics: {error}")))
    }

    async fn resolve_image(&self, name: &str, auth: Option<RegistryAuth>) -> Result<Distribution, Error> {
        self.image_in_registry(name, auth).await
    }

    async fn check_image(&self, service: &model::ServiceId) -> Result<(), Error> {
        let manager = self.manager()?;
        let found = manager.merged().await?.view.service(service).cloned();
        let found = found.ok_or_else(|| Error::not_found(format!("service {service}")))?;
        self.check_tag(&manager, &found).await;
        Ok(())
    }

    async fn test_alerts(&self, target: Option<&str>) -> Result<Vec<model::alert::TestResult>, Error> {
        self.send_test_alerts(target).await
    }

    fn accepts_certificate(&self, certificate: &str) -> Option<bool> {
        let view = self.node.store()?.view();
        view.cluster()?;
        Some(access::stands(&view, certificate))
    }

    async fn create_context(&self, request: ContextRequest) -> Result<ClientCredentials, Error> {
        let given = self
            .manager()?
            .grant_access(&request.name, request.role, request.days)
            .await
            .map_err(Error::with_grpc_prefix)?;
        tracing::info!(id = %given.grant.id, name = %given.grant.name, role = %given.grant.role, "issued a client certificate");
        Ok(given)
    }

    fn volumes(&self) -> &dyn server::backend::volumes::Volumes {
        self
    }

    async fn logs(&self, selector: LogSelector, options: LogOptions) -> Result<Stream<LogLine>, Error> {
        Ok(self.manager()?.logs(selector, options))
    }

    async fn events(&self, since: Option<Timestamp>) -> Result<(Vec<Event>, Stream<Event>), Error> {
        self.manager()?;
        Ok(self.cluster_events.since(since))
    }
}
