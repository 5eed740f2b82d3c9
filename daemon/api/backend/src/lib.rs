//! The Engine API's [`server::Backend`] on a board: passes requests on to the node's manager, the runtime and other boards.
//!
//! Work that needs several of these has its steps here: backups, operations, and [`upkeep`]. Its decisions are functions of the crates
//! below. This crate must not know routes or arguments.

mod backups;
mod cluster_store;
mod conditions;
mod facts;
mod hardware;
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
mod services;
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
use controlapi::services::{ServiceRequest, SpecSource};
use controlapi::{access, cluster};
use exec::events::EventLog;
use exec::local::{ContainerList as _, LocalRuntime};
use images_client::ClusterImages;
use leader::NOT_IN_SWARM;
use model::{
    Cluster, ClusterSpec, Config, ConfigSpec, Event, Grant, Hidden, LogLine, LogOptions, LogSelector,
    NetworkId, Node as Member, NodeId, NodeSpec, Secret, SecretSpec, ServiceId, ServiceSpec, Timestamp,
    Version,
};
use node::LocalNodeState;
use node::Node;
use node::command::Command;
use runtime::Runtime;
use server::Error;
use server::backend::{
    ContextRequest, Distribution, Facts, InitRequest, JoinRequest, NewContext, RegistryAuth, Rotate, Stream,
};
use services::asked;
use std::sync::Arc;
use tokio::sync::watch;
use tokio::time::Instant;
use worker::CachedClusterInfo;

/// Events of the cluster that are kept.
const MAX_EVENTS: usize = 1_000;

/// Answers the API.
pub struct Backend {
    /// Itself, for work that goes on after its answer has begun.
    this: std::sync::Weak<Self>,
    /// The board.
    pub node: Arc<Node>,
    /// Its containers.
    pub runtime: Runtime,
    /// Its agent's engine, which describes the board to managers too.
    engine: exec::Engine,
    /// The last events of the cluster.
    cluster_events: Arc<EventLog>,
    /// The leader's last answer about the cluster, on a worker.
    cluster_info: CachedClusterInfo,
    /// What is kept between two looks at the conditions.
    condition_cache: conditions::Cache,
    /// The Engine API's socket, by which jobs of backups reach other boards.
    api_socket: std::path::PathBuf,
    /// The part of the data partition, in percent, from which on unused images go by themselves; 0: they don't.
    image_cleanup: u8,
    /// Steps of operations that this board performs.
    steps: operations::Steps,
    /// Images that users removed lately.
    removed_images: server::RemovedImages,
    /// The time until which the LED blinks for somebody who looks for this board.
    blinking: watch::Sender<Option<Instant>>,
}

impl Backend {
    /// Joins the parts of a board, and undoes what a backup has left that ended with the daemon before this one.
    pub async fn open(
        config: &node::settings::Config,
        node: Arc<Node>,
        runtime: Runtime,
        engine: exec::Engine,
    ) -> Arc<Self> {
        let backend = Arc::new_cyclic(|this| Self {
            this: this.clone(),
            node,
            runtime,
            engine,
            cluster_events: Arc::new(EventLog::with_limit(MAX_EVENTS)),
            cluster_info: CachedClusterInfo::default(),
            condition_cache: conditions::Cache::default(),
            api_socket: config.api.clone(),
            image_cleanup: config.image_cleanup,
            steps: operations::Steps::default(),
            removed_images: server::RemovedImages::open(&config.node.state_dir),
            blinking: watch::Sender::default(),
        });
        backups::remove_left_copy(&config.node.state_dir).await;
        backups::resume_left_paused(backend.runtime.clone()).await;
        let neighbours = ClusterImages(Arc::downgrade(&backend));
        backend.runtime.images().set_neighbours(Arc::new(neighbours));
        backend
    }

    /// The time until which the LED blinks for somebody who looks for this board.
    pub fn blinking(&self) -> watch::Receiver<Option<Instant>> {
        self.blinking.subscribe()
    }

    /// This, for work that goes on after its answer has begun.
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

    async fn note_removed_image(&self, image: server::backend::RemovedImage) {
        self.removed_images.note(image).await;
    }

    async fn service_references(&self) -> Result<spec::ServiceReferences, Error> {
        self.references_of_services().await
    }

    async fn removed_images(&self) -> Vec<server::backend::RemovedImage> {
        self.removed_images.all()
    }

    async fn board(&self) -> model::BoardReport {
        self.check_files().await;
        // Not `block_in_place`: that moves async work to another thread each time, whose stack and heap then grow too.
        let node = self.node.clone();
        let report = tokio::task::spawn_blocking(move || node::report::gather(&node));
        report.await.unwrap_or_default()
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

    async fn init(&self, request: InitRequest) -> Result<String, Error> {
        self.init_swarm(request).await
    }

    async fn join(&self, request: JoinRequest) -> Result<(), Error> {
        self.join_swarm(request).await
    }

    async fn leave(&self, force: bool) -> Result<(), Error> {
        self.command(|done| Command::Leave { force, done }).await
    }

    async fn unlock(&self, key: Hidden<String>) -> Result<(), Error> {
        self.unlock_store(key).await
    }

    async fn resolve_image(&self, name: &str, auth: Option<RegistryAuth>) -> Result<Distribution, Error> {
        self.image_in_registry(name, auth).await
    }

    fn accepts_certificate(&self, certificate: &str) -> Option<bool> {
        let view = self.node.store()?.view();
        view.cluster()?;
        Some(access::stands(&view, certificate))
    }

    async fn create_context(&self, request: ContextRequest) -> Result<NewContext, Error> {
        let given = self
            .manager()?
            .grant_access(&request.name, request.role, request.days)
            .await
            .map_err(Error::with_grpc_prefix)?;
        tracing::info!(id = %given.grant.id, name = %given.grant.name, role = %given.grant.role, "a client certificate was made");
        Ok(NewContext {
            grant: given.grant,
            root: given.root,
            certificate: given.issued.certificate,
            key: given.issued.key,
        })
    }

    async fn contexts(&self) -> Result<Vec<Grant>, Error> {
        self.manager()?
            .access_grants()
            .await
            .map_err(Error::with_grpc_prefix)
    }

    async fn revoke_context(&self, id: &str) -> Result<(), Error> {
        self.manager()?
            .revoke_access(id)
            .await
            .map_err(Error::with_grpc_prefix)
    }

    fn updates(&self) -> &dyn server::backend::updates::Updates {
        self
    }

    fn hardware(&self) -> &dyn server::backend::hardware::Hardware {
        self
    }

    fn backups(&self) -> &dyn server::backend::backups::Backups {
        self
    }

    fn volumes(&self) -> &dyn server::backend::volumes::Volumes {
        self
    }

    fn operations(&self) -> &dyn server::backend::operations::Operations {
        self
    }

    fn in_swarm(&self) -> Result<(), Error> {
        match *self.node.state.borrow() {
            LocalNodeState::Standalone => Err(Error::Unavailable(NOT_IN_SWARM.to_owned())),
            _ => Ok(()),
        }
    }

    async fn ensure_store(&self) -> Result<(), Error> {
        self.ensure_local_store().await
    }

    async fn cluster(&self) -> Result<Cluster, Error> {
        self.manager()?.cluster().await.map_err(Error::with_grpc_prefix)
    }

    async fn key_status(&self) -> Result<model::KeyStatus, Error> {
        self.manager()?
            .key_status()
            .await
            .map_err(Error::with_grpc_prefix)
    }

    async fn rotate_keys(&self, all: bool) -> Result<(), Error> {
        use controlapi::key_rotation::Keys;
        let which = if all { Keys::All } else { Keys::JoinKey };
        self.manager()?
            .rotate_keys(which)
            .await
            .map_err(Error::with_grpc_prefix)
    }

    async fn unlock_key(&self) -> Result<String, Error> {
        self.manager()?
            .unlock_key()
            .await
            .map_err(Error::with_grpc_prefix)
    }

    async fn update_cluster(&self, version: Version, spec: ClusterSpec, rotate: Rotate) -> Result<(), Error> {
        let rotate = cluster::Rotate {
            worker: rotate.worker,
            manager: rotate.manager,
            unlock_key: rotate.unlock_key,
        };
        self.manager()?
            .update_cluster(version, spec, rotate)
            .await
            .map_err(Error::with_grpc_prefix)
    }

    async fn nodes(&self) -> Result<Vec<Member>, Error> {
        let merged = self.manager()?.merged().await?;
        let mut nodes: Vec<Member> = merged.view.nodes().map(|node| merged.node(node)).collect();
        let conditions = merged.board_conditions(&self.wrong_clocks());
        for node in &mut nodes {
            node.show_conditions(&conditions);
        }
        Ok(nodes)
    }

    async fn update_node(&self, id: &NodeId, version: Version, spec: NodeSpec) -> Result<(), Error> {
        self.manager()?
            .update_node(id, version, spec)
            .await
            .map_err(Error::with_grpc_prefix)
    }

    async fn remove_node(&self, id: &NodeId, force: bool) -> Result<(), Error> {
        self.manager()?
            .remove_node(id, force)
            .await
            .map_err(Error::with_grpc_prefix)
    }

    async fn create_service(
        &self,
        id: ServiceId,
        spec: ServiceSpec,
        auth: Option<RegistryAuth>,
    ) -> Result<ServiceId, Error> {
        let asked = ServiceRequest {
            id: Some(id),
            ..asked(spec, auth)?
        };
        self.manager()?
            .create_service(asked)
            .await
            .map_err(Error::with_grpc_prefix)
    }

    async fn update_service(
        &self,
        id: &ServiceId,
        version: Version,
        spec: Option<ServiceSpec>,
        auth: Option<RegistryAuth>,
    ) -> Result<(), Error> {
        let (spec, wanted) = match spec {
            Some(spec) => (spec, SpecSource::Given),
            None => (ServiceSpec::default(), SpecSource::Previous),
        };
        self.manager()?
            .update_service(id, version, asked(spec, auth)?, wanted)
            .await
            .map_err(Error::with_grpc_prefix)
    }

    async fn remove_service(&self, id: &ServiceId) -> Result<(), Error> {
        self.manager()?
            .remove_service(id)
            .await
            .map_err(Error::with_grpc_prefix)
    }

    async fn remove_network(&self, id: &NetworkId) -> Result<(), Error> {
        self.manager()?
            .remove_network(id)
            .await
            .map_err(Error::with_grpc_prefix)
    }

    async fn secrets(&self) -> Result<Vec<Arc<Secret>>, Error> {
        let merged = self.manager()?.merged().await?;
        Ok(merged
            .view
            .secrets()
            .map(|secret| Arc::new(secret.public()))
            .collect())
    }

    async fn create_secret(&self, id: String, spec: SecretSpec) -> Result<String, Error> {
        self.manager()?
            .create_secret_or_config::<Secret>(id, spec)
            .await
            .map_err(Error::with_grpc_prefix)
    }

    async fn update_secret(&self, id: &str, version: Version, spec: SecretSpec) -> Result<(), Error> {
        self.manager()?
            .update_secret_or_config::<Secret>(id, version, &spec)
            .await
            .map_err(Error::with_grpc_prefix)
    }

    async fn remove_secret(&self, id: &str) -> Result<(), Error> {
        self.manager()?
            .remove_secret_or_config::<Secret>(id)
            .await
            .map_err(Error::with_grpc_prefix)
    }

    async fn configs(&self) -> Result<Vec<Arc<Config>>, Error> {
        let merged = self.manager()?.merged().await?;
        Ok(merged.view.configs().cloned().collect())
    }

    async fn create_config(&self, id: String, spec: ConfigSpec) -> Result<String, Error> {
        self.manager()?
            .create_secret_or_config::<Config>(id, spec)
            .await
            .map_err(Error::with_grpc_prefix)
    }

    async fn update_config(&self, id: &str, version: Version, spec: ConfigSpec) -> Result<(), Error> {
        self.manager()?
            .update_secret_or_config::<Config>(id, version, &spec)
            .await
            .map_err(Error::with_grpc_prefix)
    }

    async fn remove_config(&self, id: &str) -> Result<(), Error> {
        self.manager()?
            .remove_secret_or_config::<Config>(id)
            .await
            .map_err(Error::with_grpc_prefix)
    }

    async fn logs(&self, selector: LogSelector, options: LogOptions) -> Result<Stream<LogLine>, Error> {
        Ok(self.manager()?.logs(selector, options))
    }

    async fn events(&self, since: Option<Timestamp>) -> Result<(Vec<Event>, Stream<Event>), Error> {
        self.manager()?;
        Ok(self.cluster_events.since(since))
    }
}
