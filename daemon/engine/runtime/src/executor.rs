//! All containers of this board.

use crate::config::Config;
use crate::container::{Container, TASK_LABEL};
use crate::creations::Creations;
use crate::docker_layout;
use crate::engine::Engine;
use crate::exec_store::ExecStore;
use crate::exit_status::ExitStatus;
use crate::facts;
use crate::failing_images::{self, FailingImages};
use crate::hangs::{Hangs, Hung};
use crate::health_status::HealthStatuses;
use crate::holds::Holds;
use crate::local::Local;
use crate::locks::ContainerLocks;
use crate::logs::Logs;
use crate::oci::SysInfo;
use crate::oci_runtime::OciRuntime;
use crate::oom;
use crate::paused::PausedNote;
use crate::recovery::{self, Recovery};
use crate::resolv_confs::ResolvConfs;
use crate::route_hosts::RouteHosts;
use crate::secrets::SecretCache;
use crate::shims::Shims;
use crate::sleep::{self, Sleep};
use crate::standalone::StandaloneController;
use crate::starts::Starts;
use async_trait::async_trait;
use containerd::{Service, lease};
use exec::events::EventLog;
use exec::{Controller, Error, Executor, File, LogStream, Networking, VolumeMounts};
use fsutil::threads::{ThreadPool, run_blocking};
use futures::TryStreamExt as _;
use images::Images;
use model::{FileKey, LogOptions, NodeDescription, Task, TaskId, container_id};
use spec::template::TemplateBoard;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::watch;
use volumes::Volumes;

/// Archives that clients may send or take at the same time.
const TRANSFERS: usize = 16;

/// All containers of this board. Cheap to clone.
#[derive(Clone)]
pub struct Runtime {
    pub(crate) engine: Arc<Engine>,
}

/// Errors of starting the runtime.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// containerd.
    #[error("{0}")]
    Containerd(String),
    /// The board's volumes.
    #[error("volumes: {0}")]
    Volumes(String),
}

impl Runtime {
    /// Connects to containerd, or starts our own. `replicated`: file systems of replicated volumes.
    ///
    /// # Errors
    /// [`OpenError`]
    pub async fn open(
        config: Config,
        network: Arc<dyn Networking>,
        replicated: watch::Receiver<VolumeMounts>,
    ) -> Result<Self, OpenError> {
        let service = connect(&config).await?;
        let client = service.client().clone();
        let sysinfo = read_sysinfo(client.pid().await);
        let platform = facts::platform();
        let board = TemplateBoard {
            hostname: config.hostname.clone(),
            os: platform.os.clone().unwrap_or_default(),
            architecture: platform.architecture.clone().unwrap_or_default(),
        };
        let state = config.state_dir.clone();
        if let Ok(Err(error)) = run_blocking(move || docker_layout::make(&state)).await {
            tracing::warn!(%error, "creating Docker's folder layout failed: cAdvisor won't show container names");
        }
        let reserve = config.reserved_memory;
        if let Ok(Err(error)) = run_blocking(move || crate::memory::limit_containers(reserve)).await {
            tracing::warn!(%error, "limiting the containers' memory failed: they can take the system's reserve too");
        }
        let state = config.state_dir.clone();
        let events = Arc::new(EventLog::default());
        let published = events.clone();
        let volumes = run_blocking(move || Volumes::open_beside(&state, published, replicated)).await;
        let volumes = volumes.map_err(|error| OpenError::Volumes(error.to_string()))?;
        let [run, state] = [&config.run_dir, &config.state_dir].map(|folder| folder.join("containers"));
        let shims = run_blocking(move || Shims::load(&run, &state)).await;
        let transfers = ThreadPool::new("transfers", TRANSFERS);
        let images = Images::new(
            client.clone(),
            platform,
            config.registries.clone(),
            transfers.clone(),
            events.clone(),
        );
        let engine = Engine {
            images,
            failing_images: FailingImages::default(),
            client,
            recovery: Recovery::new(service),
            network,
            logs: Logs::start(ExitStatus::exists),
            events,
            health: HealthStatuses::default(),
            pause_counts: Default::default(),
            execs: ExecStore::default(),
            holds: Holds::default(),
            locks: ContainerLocks::default(),
            paused: PausedNote::new(&config.run_dir),
            resolv_confs: ResolvConfs::default(),
            route_hosts: RouteHosts::default(),
            secrets: SecretCache::default(),
            starts: Starts::default(),
            creations: Creations::default(),
            sleep: Sleep::default(),
            hangs: Hangs::default(),
            given_devices: crate::GivenDevices::new(&config.run_dir),
            shims: shims.unwrap_or_default(),
            oci_runtime: OciRuntime::find().await,
            volumes,
            transfers,
            usage: crate::usage::Meter::default(),
            board,
            sysinfo,
            config,
        };
        let engine = Arc::new(engine);
        tokio::spawn(oom::watch(engine.client.clone(), Arc::downgrade(&engine)));
        tokio::spawn(recovery::follow(engine.clone()));
        tokio::spawn(failing_images::follow(engine.clone()));
        Ok(Self { engine })
    }

    /// Requests of users to this board.
    pub fn local(&self) -> Local {
        Local {
            engine: self.engine.clone(),
        }
    }

    /// The kernel's functions for containers.
    pub fn sysinfo(&self) -> SysInfo {
        self.engine.sysinfo
    }

    /// Follows the containers that hang.
    pub fn hung(&self) -> tokio::sync::watch::Receiver<Hung> {
        self.engine.hangs.subscribe()
    }

    /// The devices that containers were made with.
    pub fn given_devices(&self) -> &crate::GivenDevices {
        &self.engine.given_devices
    }

    /// The board's volumes.
    pub fn volumes(&self) -> &Volumes {
        &self.engine.volumes
    }

    /// Checks a share that is in use. Returns the containers that have to restart: see [`Volumes::check_share`].
    pub async fn check_share(&self, name: &str) -> Vec<String> {
        self.engine
            .volumes
            .check_share(name, crate::exit_status::ExitStatus::exists)
            .await
    }

    /// The note of containers that are paused for a backup.
    pub fn paused_for_backup(&self) -> &PausedNote {
        &self.engine.paused
    }

    /// The board's images.
    pub fn images(&self) -> &Images {
        &self.engine.images
    }
}

/// Connects to containerd, or starts our own.
async fn connect(config: &Config) -> Result<Service, OpenError> {
    let containers = config.state_dir.join("containers");
    let has_containers = move || std::fs::read_dir(containers).is_ok_and(|mut all| all.next().is_some());
    let places = containerd::Config {
        socket: config.containerd.clone(),
        own: config.own.clone(),
        root: config.state_dir.join("containerd"),
        root_on_image: config.containerd_root.clone(),
        search_path: None,
        record: config.state_dir.join("containerd.json"),
        has_containers: run_blocking(has_containers).await.unwrap_or(false),
    };
    let service = containerd::connect(&places).await;
    let service = service.map_err(OpenError::Containerd)?;
    tokio::spawn(lease::limit_ages(service.client().clone()));
    Ok(service)
}

/// Reads what the kernel can do for containers, and warns if it can't limit or watch their memory.
fn read_sysinfo(containerd: Option<i32>) -> SysInfo {
    let sysinfo = SysInfo::read(containerd);
    if !sysinfo.limits_memory {
        tracing::warn!(
            "this board's kernel has no memory controller, so containers' memory limits have no effect: add cgroup_enable=memory \
             to the kernel command line (/boot/firmware/cmdline.txt) and restart the board"
        );
    }
    if crate::memory::lacks_pressure_readings() {
        tracing::warn!(
            "this board's kernel does not measure memory pressure, so the condition memory-pressure is never \
             reported: add psi=1 to the kernel command line (/boot/firmware/cmdline.txt) and restart the board"
        );
    }
    sysinfo
}

#[async_trait]
impl Executor for Runtime {
    async fn describe(&self) -> Result<NodeDescription, Error> {
        let (config, volumes) = (self.engine.config.clone(), self.engine.volumes.clone());
        run_blocking(move || facts::describe(&config, &volumes)).await
    }

    async fn inventory(&self) -> model::VolumeInventory {
        let volumes = self.engine.volumes.clone();
        run_blocking(move || volumes.inventory())
            .await
            .unwrap_or_default()
    }

    async fn expect_marks(&self, expected: model::ExpectedMarks) {
        let volumes = self.engine.volumes.clone();
        volumes.set_expected_marks(expected);

        // A disk that hangs must not stall the session. Each mount checks its own volume anyway.
        let checked = run_blocking(move || volumes.check_marks());
        let _ = tokio::time::timeout(std::time::Duration::from_secs(1), checked).await;
    }

    fn set_shares(&self, shares: Vec<model::Share>) {
        self.engine.volumes.set_shares(shares);
    }

    async fn usage(&self, tasks: Vec<Task>) -> Option<model::usage::BoardUsage> {
        crate::usage::find_layers(&self.engine, &tasks).await;

        let (engine, now) = (self.engine.clone(), tokio::time::Instant::now());
        // An empty report makes the leader forget figures from before a change of the kernel.
        let measure = move || crate::usage::measure(&engine, &tasks, now).unwrap_or_default();
        run_blocking(measure).await.ok()
    }

    async fn usage_changed(&self) {
        self.engine.usage.wait_for_change().await;
    }

    async fn description_changed(&self) {
        self.engine.volumes.changed().await;
    }

    async fn ready(&self) -> Result<(), Error> {
        self.engine.recovery.wait_until_usable().await?;
        self.engine.client.check().await
    }

    fn controller(&self, task: &Task) -> Arc<dyn Controller> {
        let (engine, task) = (self.engine.clone(), task.clone());
        match task.is_standalone() {
            true => Arc::new(StandaloneController::new(engine, task)),
            false => Arc::new(Container::new(engine, task)),
        }
    }

    fn track(&self, task: &Task) {
        sleep::track(&self.engine, task);
    }

    async fn leftovers(&self) -> Result<Vec<TaskId>, Error> {
        let mut found: Vec<TaskId> = Vec::new();
        let mut records = self.engine.client.records().await?;
        while let Some(record) = records.try_next().await? {
            found.extend(record.labels.get(TASK_LABEL).map(|task| task.as_str().into()));
        }
        found.extend(self.engine.network.attached().await);
        found.sort();
        found.dedup();
        Ok(found)
    }

    async fn remove_leftover(&self, task: &TaskId) -> Result<(), Error> {
        let task = Task {
            id: task.clone(),
            ..Task::default()
        };
        Container::new(self.engine.clone(), task).remove().await
    }

    fn add_file(&self, key: FileKey, file: Option<File>) {
        self.engine.secrets.insert(key, file);
    }

    fn retain_files(&self, keys: &BTreeSet<FileKey>) {
        self.engine.secrets.retain(keys);
    }

    fn logs(&self, tasks: Vec<TaskId>, options: LogOptions) -> LogStream {
        let containers = tasks.into_iter().map(|task| {
            let id = container_id(&task);
            let folder = self.engine.folder(&id);
            (task, id, folder)
        });
        self.engine.logs.read(options, containers.collect())
    }
}
