//! The board's data disks: finds them, formats them on request, mounts them, and watches their health.
//!
//! ```text
//!  hotplug ── Disks ── Driver (one for each disk that is plugged in) ── rules (pure)
//!               │        ├─ device, content, repositories, smart: what the disk is
//!               │        ├─ format
//!               │        └─ mount
//!               ├─ reading: other disks, whose files users copy
//!               └─ known: the disks that the board has used
//! ```
//! A data disk has a GPT with one ext4 partition. The partition's name has the cluster's id, and the file system's UUID gives the disk's name, so a board
//! recognises a disk without mounting it. A disk that hangs blocks only its own driver.
//!
//! Users of a disk find it through [`fsutil::data_disks`]. This crate must not know volumes, containers or the store.
#![deny(missing_docs)]

mod content;
mod device;
mod driver;
mod failed_requests;
mod format;
mod giving_up;
mod hotplug;
mod known;
mod mount;
mod reading;
mod repositories;
mod rules;
mod smart;

pub use reading::read_file_system;
pub use rules::{conditions, has_moved, known_to_cluster};

use device::Device;
use driver::{Driver, Request};
use fsutil::threads::run_blocking;
use known::Known;
use model::errdefs::Error;
use model::{DataDisk, DiskAction, DiskState};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::timeout;

/// The daemon's start waits so long for disks to be mounted. Tasks wait for a slower disk by themselves.
const START_TIMEOUT: Duration = Duration::from_secs(5);
/// A list waits so long for the disks to be read again.
const LIST_TIMEOUT: Duration = Duration::from_secs(3);
/// A request waits so long for a disk that is busy.
const BUSY_TIMEOUT: Duration = Duration::from_secs(10);

/// The board's folders.
pub struct Config {
    /// The folder that has `sys` and `dev`: `/`, except in tests.
    pub board_root: PathBuf,
    /// The state folder.
    pub state_dir: PathBuf,
    /// The run folder.
    pub run_dir: PathBuf,
    /// Called with the mount point of a disk before the disk is opened.
    pub prepare: fn(&Path) -> std::io::Result<()>,
}

/// The board's disks. Cheap to clone.
#[derive(Clone)]
pub struct Disks(Arc<Shared>);

/// The board's cluster.
#[derive(Clone, Default)]
struct Cluster {
    /// Empty if the board has no cluster.
    id: String,
    /// The names of data disks that boards of the cluster have used.
    disks: BTreeSet<String>,
}

struct Shared {
    config: Config,
    known: Known,
    cluster: watch::Sender<Cluster>,
    /// Notified when the kernel reports a change of a block device.
    hotplug: watch::Sender<()>,
    plugged: watch::Sender<BTreeMap<Device, DataDisk>>,
    drivers: Mutex<BTreeMap<Device, mpsc::Sender<Request>>>,
    /// The names of the disks that drivers have mounted. A disk that is plugged in again waits until its old mount is gone.
    claimed: Mutex<BTreeSet<String>>,
    /// See [`Disks::take_interrupted`].
    interrupted: Mutex<BTreeSet<String>>,
    reading: reading::Mounted,
}

/// Runs work that may block, and fails with a message for the user.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> std::io::Result<T> + Send + 'static,
) -> Result<T, String> {
    let done = run_blocking(work).await.map_err(|error| error.to_string())?;
    done.map_err(|error| error.to_string())
}

impl Disks {
    /// Finds the board's disks, and mounts those that it has used before.
    pub async fn open(config: Config) -> Self {
        let this = Self(Arc::new(Shared {
            known: Known::new(&config.state_dir, &config.run_dir),
            config,
            cluster: watch::Sender::default(),
            hotplug: watch::Sender::default(),
            plugged: watch::Sender::default(),
            drivers: Mutex::default(),
            claimed: Mutex::default(),
            interrupted: Mutex::default(),
            reading: reading::Mounted::default(),
        }));
        let events = hotplug::Events::listen();
        let shared = this.0.clone();
        let recovered =
            run_blocking(move || mount::recover(&shared.known, &Device::all(&shared.config.board_root)));
        let recovered = recovered.await.unwrap_or_default();
        *this.0.interrupted.lock() = recovered.lost;
        this.scan(recovered.mounted).await;
        if this.has_any() {
            let mut plugged = this.0.plugged.subscribe();
            let settled = plugged.wait_for(|all| all.values().all(|disk| disk.state != DiskState::Busy));
            let _ = timeout(START_TIMEOUT, settled).await;
        }
        tokio::spawn(this.clone().follow(events));
        this
    }

    async fn follow(self, events: hotplug::Events) {
        loop {
            events.next().await;
            self.scan(BTreeMap::new()).await;
            self.0.hotplug.send_replace(());
        }
    }

    /// Starts drivers for new devices. `mounted`: the disks that an earlier daemon has left open.
    async fn scan(&self, mut mounted: BTreeMap<Device, String>) {
        let root = self.0.config.board_root.clone();
        let devices = run_blocking(move || Device::all(&root)).await.unwrap_or_default();
        let mut drivers = self.0.drivers.lock();
        drivers.retain(|_, driver| !driver.is_closed());
        for device in devices {
            let name = mounted.remove(&device);
            drivers
                .entry(device.clone())
                .or_insert_with(|| Driver::start(self.0.clone(), device, name));
        }
    }

    /// True if the board knows any data disk.
    pub fn has_any(&self) -> bool {
        self.0.known.any()
    }

    /// Sets the id of the board's cluster, whose disks are mounted when they are plugged in.
    pub fn set_cluster(&self, id: &str) {
        self.0
            .cluster
            .send_if_modified(|known| std::mem::replace(&mut known.id, id.to_owned()) != id);
    }

    /// Names the data disks that the cluster knows. The board mounts those unasked.
    pub fn set_known(&self, disks: BTreeSet<String>) {
        self.0
            .cluster
            .send_if_modified(|known| std::mem::replace(&mut known.disks, disks.clone()) != disks);
    }

    /// Notifies of each change of the disks.
    pub fn changes(&self) -> watch::Receiver<impl Send + Sync + use<>> {
        self.0.plugged.subscribe()
    }

    /// The disks that were closed since the last call, even if they are open again: programs that ran then have lost their files.
    pub fn take_interrupted(&self) -> BTreeSet<String> {
        std::mem::take(&mut self.0.interrupted.lock())
    }

    /// The disks as they were last seen, and those that the board misses. Waits for no disk.
    pub async fn last_seen(&self) -> Vec<DataDisk> {
        let (plugged, shared) = (
            self.0.plugged.borrow().values().cloned().collect(),
            self.0.clone(),
        );
        let listed = run_blocking(move || shared.known.complete(plugged));
        listed.await.unwrap_or_default()
    }

    /// The same after another look at each disk.
    pub async fn list(&self) -> Vec<DataDisk> {
        let drivers: Vec<_> = self.0.drivers.lock().values().cloned().collect();
        let looks = drivers.iter().map(|driver| async {
            let (reply, done) = oneshot::channel();
            if driver.send(Request { action: None, reply }).await.is_ok() {
                let _ = done.await;
            }
        });
        let _ = timeout(LIST_TIMEOUT, futures::future::join_all(looks)).await;
        self.last_seen().await
    }

    /// Carries out a user's request about the disk with this name or device. It goes on if the caller gives up.
    ///
    /// # Errors
    /// If there is no such disk, its state does not allow the action, or the disk fails.
    pub async fn act(&self, id: &str, action: DiskAction) -> Result<(), Error> {
        let all = self.last_seen().await;
        let missing = || Error::NotFound(format!("this board has no disk {id:?}: see bramble disk ls"));
        let disk = all.iter().find(|disk| disk.is_called(id)).ok_or_else(missing)?;
        if action == DiskAction::Forget {
            rules::check(disk, &action).map_err(Error::Conflict)?;
            return self.0.forget(disk.id()).await.map_err(Error::Internal);
        }
        let drivers = self.0.drivers.lock().clone();
        let mut own = drivers
            .iter()
            .filter(|(device, driver)| disk.device.as_ref() == Some(&device.name) && !driver.is_closed());
        let gone = || Error::Conflict(format!("{} is not plugged in", disk.id()));
        let (_, driver) = own.next().ok_or_else(gone)?;
        let (reply, done) = oneshot::channel();
        let busy = || Error::Conflict(format!("{} is busy: see bramble disk ls", disk.id()));
        let place = timeout(BUSY_TIMEOUT, driver.reserve())
            .await
            .map_err(|_| busy())?;
        let action = Some(action);
        place.map_err(|_| gone())?.send(Request { action, reply });
        done.await.map_err(|_| gone())?
    }
}

impl Shared {
    async fn forget(&self, name: &str) -> Result<(), String> {
        let (known, own) = (self.known.clone(), name.to_owned());
        let forgotten = blocking(move || known.forget(&own)).await;
        forgotten.map_err(|error| format!("forgetting {name}: {error}"))?;
        tracing::info!(disk = name, "data disk forgotten");
        self.plugged.send_modify(|_| ());
        Ok(())
    }
}
