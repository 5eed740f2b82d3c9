//! A board's controllers: work that needs several of the node, the runtime, storage and other boards.
//!
//! | module | work |
//! |---|---|
//! | [`upkeep`], [`loops`] | the loops that run without a request, and what wakes them |
//! | `alerts`, `conditions` | collect what is wrong, and tell the owner, with a leader or without |
//! | [`adoption`] | asks a cluster to adopt this board, and adopts other boards |
//! | [`ups`] | watches the cluster's UPS, and stops the board's tasks for a low battery |
//! | `operations` | performs the steps that the leader's plan names |
//! | `transfers`, `backups` | the steps that move volumes, and those that save and restore them |
//! | `room` | frees room on the board's disks, for those steps and for running programs |
//! | `volume_users` | stops and pauses the containers of volumes, for those steps |
//! | [`image_sharing`] | exchanges images and their names with other boards |
//! | [`access`] | reaches the store, other boards and volumes, for all of these and for the crate `adapter` |
//!
//! Each controller is a struct with only the parts that it uses, and [`Backend`] connects them. `transfers`
//! and `volume_users` reach containerd and other boards through traits, so their tests need neither.
//!
//! This crate must not know routes or arguments.

pub mod access;
pub mod adoption;
mod alerts;
mod backups;
mod conditions;
pub mod image_sharing;
mod lines;
pub mod loops;
mod operations;
mod own_board;
mod room;
mod transfers;
pub mod upkeep;
pub mod ups;
mod volume_users;

pub use access::{ClusterAccess, NOT_A_MANAGER, NoManager, VolumeAccess, updates};
pub use alerts::Alerts;
pub use backups::{Backups, ClusterRestore};
pub use conditions::Conditions;
pub use operations::{BoardSteps, SystemMove};
pub use own_board::OwnBoard;
pub use room::{Need, Room};
pub use transfers::Transfers;

use exec::events::EventLog;
use executor::BackupSlot;
use history::History;
use image_sharing::ClusterImages;
use node::Node;
use node::settings::Config;
use operations::Effects;
use runtime::Runtime;
use std::sync::Arc;
use tokio::sync::watch;
use tokio::time::Instant;
use upkeep::app_stores::AppStores;
use volume_users::Users;

/// The number of cluster events that are retained.
const MAX_EVENTS: usize = 1_000;

/// The parts and the controllers of a board, as its loops and the Engine API share them.
pub struct Backend {
    /// The board.
    pub node: Arc<Node>,
    /// The board's containers and images.
    pub runtime: Runtime,
    /// The board's data disks.
    pub disks: disks::Disks,
    /// The history on this board's card.
    pub history: Arc<History>,
    /// The store, the leader and the other boards.
    pub cluster: ClusterAccess,
    /// Work on the board's volumes.
    pub volumes: VolumeAccess,
    /// The room on the board's disks.
    pub room: Room,

    /// The conditions of the board and of its cluster.
    pub conditions: Conditions,
    /// This board, while it asks to be adopted.
    pub newcomer: Arc<adoption::Newcomer>,
    /// Adopts other boards.
    pub adopter: adoption::Adopter,
    /// The leader's alerts.
    pub alerts: Alerts,
    /// This board's copies and fetches of app stores.
    pub app_stores: Arc<AppStores>,
    /// The steps of operations that this board performs.
    pub steps: BoardSteps,
    /// Volumes that come to this board, or leave it.
    pub transfers: Arc<Transfers>,
    /// This board's backup jobs.
    pub backups: Arc<Backups>,
    /// The restore of a whole cluster on this board.
    pub cluster_restore: ClusterRestore,

    /// The last events of the cluster.
    pub cluster_events: Arc<EventLog>,
    /// Volumes of disks whose names are taken on this board, each after the name of its disk.
    disk_conflicts: watch::Sender<Vec<(String, String)>>,
    /// Written by the task that feeds the hardware watchdog.
    pub watchdog: watch::Sender<model::WatchdogStatus>,
    /// This board's last poll of the cluster's UPS.
    pub ups: watch::Sender<Option<ups::LastPoll>>,
    /// When the LED stops blinking to identify this board.
    pub blinking: watch::Sender<Option<Instant>>,

    /// The usage of the data partition, in percent, above which unused images are removed; 0 disables that.
    pub image_cleanup: u8,
    /// The name servers for the time in which the cluster's own is down.
    fallback_dns: Vec<std::net::IpAddr>,
}

impl Backend {
    /// Connects the parts of a board, and cleans up after a backup that a restart of the daemon interrupted.
    pub async fn open(
        config: &Config,
        node: Arc<Node>,
        runtime: Runtime,
        history: Arc<History>,
    ) -> Arc<Self> {
        resolver::last_known::keep_in(config.node.state_dir.join("last-addresses.json"));
        let disks = disks::Disks::open(disks::Config {
            board_root: config.node.board_root.clone(),
            state_dir: config.node.state_dir.clone(),
            run_dir: config.node.run_dir.clone(),
            prepare: volumes::prepare_disk,
        })
        .await;

        let backend = Arc::new(Self::connect(config, node, runtime, disks, history));
        backend.backups.clean_up().await;

        let neighbours = Arc::new(ClusterImages(Arc::downgrade(&backend)));
        backend.runtime.images().set_name_store(neighbours.clone());
        backend.runtime.images().set_neighbours(neighbours);
        backend
    }

    fn connect(
        config: &Config,
        node: Arc<Node>,
        runtime: Runtime,
        disks: disks::Disks,
        history: Arc<History>,
    ) -> Self {
        let cluster = ClusterAccess::new(node.clone(), runtime.volumes().clone());
        let volumes = VolumeAccess::new(runtime.volumes().clone());
        let users = Users::new(
            Arc::new(runtime.local()),
            runtime.volumes().clone(),
            runtime.paused_for_backup().clone(),
        );

        let images = (config.image_cleanup > 0).then(|| room::CardImages {
            cluster: cluster.clone(),
            runtime: runtime.clone(),
        });
        let room = Room::new(volumes.clone(), node.config.state_dir.clone(), images);

        // Steps, clients' jobs and a cluster's restore all compete for the same slot.
        let slot = BackupSlot::default();
        let places = backups::Places::new(
            cluster.clone(),
            config.api.clone(),
            runtime.volumes().clone(),
            &config.node.state_dir,
        );
        let cluster_restore =
            ClusterRestore::new(cluster.clone(), places.clone(), volumes.clone(), slot.clone());
        let backups = Backups::new(
            cluster.clone(),
            places,
            runtime.clone(),
            users.clone(),
            room.clone(),
            slot.clone(),
        );
        let backups = Arc::new(backups);

        let hostname = node.config.hostname.clone();
        let transfers = Transfers::new(
            hostname,
            Box::new(cluster.clone()),
            volumes.clone(),
            users,
            room.clone(),
        );
        let transfers = Arc::new(transfers);
        let effects = Effects {
            cluster: cluster.clone(),
            runtime: runtime.clone(),
            disks: disks.clone(),
            volumes: volumes.clone(),
            transfers: transfers.clone(),
            backups: backups.clone(),
        };

        Self {
            conditions: Conditions::new(
                cluster.clone(),
                runtime.volumes().clone(),
                config.interface.clone(),
            ),
            newcomer: Arc::new(adoption::Newcomer::new(node.clone(), runtime.volumes().clone())),
            adopter: adoption::Adopter::new(node.clone(), config.api.clone()),
            alerts: Alerts::new(cluster.clone()),
            app_stores: Arc::new(AppStores::new(node.clone())),
            steps: BoardSteps::new(effects, slot),
            transfers,
            backups,
            cluster_restore,
            node,
            runtime,
            disks,
            history,
            cluster,
            volumes,
            room,
            cluster_events: Arc::new(EventLog::with_limit(MAX_EVENTS)),
            disk_conflicts: watch::Sender::default(),
            watchdog: watch::Sender::default(),
            ups: watch::Sender::default(),
            blinking: watch::Sender::default(),
            image_cleanup: config.image_cleanup,
            fallback_dns: config.fallback_dns.clone(),
        }
    }
}
