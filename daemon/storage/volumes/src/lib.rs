//! Volumes of this board: Docker's local driver. This crate must not know containerd.
//!
//! ```text
//!  STATE/volumes/NAME/_data          the files
//!                     volume.json    creation time, labels, options, and whether it was filled
//!                     mark.json      the identity and generation of the files
//!                     leftover.json  the removed task whose anonymous volume it was
//!  STATE/transfers/OPERATION         the journal of a move or restore that is not settled
//!  STATE/containers/ID/volumes.json  the volumes that a container uses
//! ```
//! For a volume on a data disk, `STATE/volumes/NAME` is a link.
//!
//! The file system of a replicated volume is mounted at `STATE/volumes/NAME` and has the same in it, but the volume is the cluster's.
//!
//! Those of a volume that went to another board stay for a day in `STATE/moved-volumes/NAME`.
//!
//! A volume is made in a folder of another name and then renamed, and renamed before it is removed. So a power cut leaves a whole volume, or
//! a part of one that is removed at the next start. Which containers use a volume is read from the containers' folders. If one of these
//! files can't be read, any volume may be in use, and none is removed.
//!
//! ```text
//!  Volumes ── create, remove (what users ask for)
//!          ├─ uses (which containers use which volumes), leftovers (anonymous volumes of removed tasks)
//!          ├─ restore, transfers, moved (volumes that come, and that go), move_decisions
//!          ├─ staging (restored files beside a volume in use), staged_restore (those files until the commit)
//!          ├─ folders, folder_swap (saved folders of the board), excluded (paths that backups leave out)
//!          ├─ inventory (what the leader knows of them), sizes
//!          ├─ places (the card, and data disks)
//!          ├─ files (for users who browse them), put_back (restored folders on their way in)
//!          ├─ held (names that containers wait for), marks (the check at the mount)
//!          ├─ set_aside (replaced and deleted files, for an undo)
//!          ├─ shares (the cluster's volumes on servers)
//!          └─ mount (for a container: device, fill)
//! ```

mod create;
mod device;
mod excluded;
mod files;
mod fill;
mod folder_swap;
mod folders;
mod held;
mod inventory;
pub mod leftovers;
mod marks;
mod metadata;
mod mount;
pub mod move_decisions;
mod moved;
mod pinned;
mod places;
mod put_back;
mod remove;
mod replicated;
mod restore;
mod set_aside;
mod shares;
mod sizes;
mod staged_restore;
mod staging;
mod transfers;
mod uses;

pub use create::NewVolume;
pub use excluded::{EXCLUSIONS_FILE, note_exclusions};
pub use files::VolumeFiles;
pub use folder_swap::KEPT_IN_PLACE;
pub use folders::FolderView;
pub use places::prepare_disk;
pub use set_aside::RestoreOrigin;
pub use shares::OpenShare;
pub use staging::StagingArea;
pub use transfers::{Journal, Side};
pub use uses::{TASK_FILE, Use, anonymous_id};

use exec::events::EventLog;
use exec::{Error, VolumeMounts};
use fsutil::threads::ThreadPool;
use held::HeldNames;
use model::{Event, Labels, Timestamp, Volume, VolumeStatus, VolumeUsage};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::sync::{Mutex as AsyncMutex, Notify, watch};

/// Volumes on servers that are mounted at the same time.
const MOUNTS: usize = 8;
/// Volumes that are filled at the same time.
const FILLS: usize = 4;

/// Requests of users that work on files at the same time.
const FILE_REQUESTS: usize = 8;
/// The most folders that are packed, unpacked or listed whole at once.
const FOLDER_TRANSFERS: usize = 4;

/// Errors of getting, creating or removing a volume.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum VolumeError {
    /// The request is invalid.
    #[error("{0}")]
    Invalid(String),
    /// There is none.
    #[error("get {0}: no such volume")]
    NotFound(String),
    /// Containers use it.
    #[error("remove {name}: volume is in use - [{}]", users.join(", "))]
    InUse {
        /// The volume.
        name: String,
        /// Their ids.
        users: Vec<String>,
    },
    /// The file that says which volumes a container uses can't be read.
    #[error("remove {name}: volume may be in use: {reason}")]
    MayBeInUse {
        /// The volume.
        name: String,
        /// The file, and what to do.
        reason: String,
    },
    /// The disk, or a mount.
    #[error("{0}")]
    Failed(String),
}

impl From<VolumeError> for Error {
    fn from(error: VolumeError) -> Self {
        match error {
            VolumeError::Failed(text) => Self::Temporary(text),
            other => Self::Fatal(other.to_string()),
        }
    }
}

/// All volumes of this board. Cheap to clone. Functions that are not async block as long as the disk does.
#[derive(Clone)]
pub struct Volumes {
    shared: Arc<Shared>,
    /// File systems of replicated volumes, which are no volumes of this board.
    replicated: watch::Receiver<VolumeMounts>,
}

struct Shared {
    state: PathBuf,
    volumes: PathBuf,
    containers: PathBuf,
    /// The id of the state folder.
    disk: String,
    events: Arc<EventLog>,
    /// Held while volumes are made or removed, or containers begin or cease to use them.
    lock: Mutex<()>,
    /// Names that no container begins to use.
    held: watch::Sender<HeldNames>,
    marks: marks::Marks,
    set_aside: set_aside::Records,
    shares: shares::Shares,
    /// The data disks that were open when the links were last updated.
    linked: Mutex<BTreeSet<String>>,
    /// Held while a volume is mounted or filled, by name.
    mount_locks: Mutex<BTreeMap<String, Arc<AsyncMutex<()>>>>,
    /// Ids of containers that have acquired volumes since their last end.
    acquired: Mutex<BTreeSet<String>>,
    /// For volumes on servers: one that is gone may hold a thread for ever.
    remote_threads: ThreadPool,
    /// For filling the others.
    local_threads: ThreadPool,
    /// For the files that users browse: a disk or a server may hang.
    file_threads: ThreadPool,
    /// For whole folders, which take as long as their clients do.
    folder_threads: ThreadPool,
    /// Notified when a volume is made or removed.
    changed: Notify,
    /// Notified when a removed task leaves an anonymous volume.
    left: Notify,
}

impl Volumes {
    /// Opens the volumes below a state folder, and removes what a power cut left half made or half removed.
    pub fn open(state: &Path, events: Arc<EventLog>) -> Self {
        Self::open_beside(state, events, watch::channel(VolumeMounts::default()).1)
    }

    /// The same beside file systems of replicated volumes. Unless their names are known from the beginning, containers wait for all volumes but
    /// the local ones that are here: see [`Volumes::release_held`].
    pub fn open_beside(
        state: &Path,
        events: Arc<EventLog>,
        replicated: watch::Receiver<VolumeMounts>,
    ) -> Self {
        let (volumes, containers) = (state.join(places::FOLDER), state.join("containers"));
        // Some containers mount the folder of volumes itself.
        for folder in [&volumes, &containers] {
            if let Err(error) = std::fs::create_dir_all(folder) {
                tracing::warn!(%error, folder = %folder.display(), "creating a folder failed");
            }
        }
        remove::remove_unfinished(&volumes);
        folders::close_views(state);
        let journals = transfers::read(state);
        let undecided = moved::recover(&volumes, &replicated.borrow(), &journals);
        let is_partial = replicated.borrow().is_partial;
        let local = is_partial.then(|| held::surely_local(&volumes));
        let this = Self {
            shared: Arc::new(Shared {
                state: state.to_owned(),
                volumes,
                containers,
                disk: inventory::disk_id(state),
                events,
                lock: Mutex::default(),
                held: watch::Sender::new(HeldNames {
                    journals,
                    undecided,
                    local,
                    ..HeldNames::default()
                }),
                marks: marks::Marks::open(state),
                set_aside: set_aside::Records::open(state),
                shares: shares::Shares::default(),
                linked: Mutex::default(),
                mount_locks: Mutex::default(),
                acquired: Mutex::default(),
                remote_threads: ThreadPool::new("volume mounts", MOUNTS),
                local_threads: ThreadPool::new("volume initializations", FILLS),
                file_threads: ThreadPool::new("file requests", FILE_REQUESTS),
                folder_threads: ThreadPool::new("folder transfers", FOLDER_TRANSFERS),
                changed: Notify::new(),
                left: Notify::new(),
            }),
            replicated,
        };
        this.hold_offline();
        this.check_marks();
        this
    }

    /// Waits until a volume is made or removed, or was since the last call.
    pub async fn changed(&self) {
        self.shared.changed.notified().await;
    }

    fn folder(&self, name: &str) -> PathBuf {
        self.home(name).join(name)
    }

    /// The folder of a volume's files.
    fn data(&self, name: &str) -> PathBuf {
        self.folder(name).join("_data")
    }

    /// Lists all of them, by name.
    pub fn list(&self) -> Vec<Volume> {
        let mut all = self.without_status();
        // `None` if that is unknown: any volume may then be in use.
        let used = self.used().ok();
        for volume in &mut all {
            // A server's files are not looked at.
            let here = volume.options.is_none();
            let wrong_data = self.shared.held.borrow().unexpected.contains_key(&volume.name);
            volume.status = Some(VolumeStatus {
                empty: here && !wrong_data && is_empty(&self.data(&volume.name)),
                in_use: used.as_ref().is_none_or(|used| used.contains(&volume.name)),
                disk: self.disk_of(&volume.name),
                disk_missing: self.is_offline(&volume.name),
                wrong_data,
                ..VolumeStatus::default()
            });
        }
        self.list_shares(&mut all);
        all
    }

    /// The same, with the volumes that are held because they are gone. Otherwise a container would get a new,
    /// empty volume of that name on another board.
    pub fn list_with_lost(&self) -> Vec<Volume> {
        let mut all = self.list();
        let mut lost = self.unexpected();
        lost.retain(|name| {
            !name.starts_with('/') && !self.is_replicated(name) && all.iter().all(|one| one.name != *name)
        });

        all.extend(lost.iter().map(|name| Volume {
            status: Some(VolumeStatus {
                wrong_data: true,
                ..VolumeStatus::default()
            }),
            ..self.describe(name)
        }));
        all.sort_by(|a, b| a.name.cmp(&b.name));
        all
    }

    /// Lists them without a look at all containers.
    fn without_status(&self) -> Vec<Volume> {
        let names = folder_names(&self.shared.volumes);
        let mut all: Vec<Volume> = names.filter_map(|name| self.find(&name)).collect();
        all.sort_by(|a, b| a.name.cmp(&b.name));
        all
    }

    /// Lists the names of those that are not anonymous, for managers.
    pub fn names(&self) -> Vec<String> {
        let named = self.without_status().into_iter();
        let named = named.filter(|volume| !volume.is_anonymous());
        // The leader takes a name in this list for files, while the board is away.
        let named = named.filter(|volume| volume.options.is_none() || !self.is_share_copy(&volume.name));
        named
            .map(|volume| volume.name)
            .take(model::MAX_DESCRIBED_VOLUMES)
            .collect()
    }

    fn find(&self, name: &str) -> Option<Volume> {
        // An invalid name could point to another folder.
        model::check_volume_name(name).ok()?;
        // Don't access its file system: the kernel may block until the other copy's board responds.
        if self.is_replicated(name) {
            return None;
        }
        if !self.is_offline(name) && !std::fs::symlink_metadata(self.folder(name)).ok()?.is_dir() {
            return None;
        }
        Some(self.describe(name))
    }

    fn describe(&self, name: &str) -> Volume {
        let metadata = self.known_metadata(name);
        Volume {
            created_at: metadata.created_at,
            driver: "local".to_owned(),
            labels: metadata.labels,
            mountpoint: self.entry(name).join("_data").display().to_string(),
            name: name.to_owned(),
            options: metadata.options,
            scope: "local".to_owned(),
            status: None,
            usage_data: None,
        }
    }

    /// Lists all of them with their sizes and how many containers use them. It takes as long as there are files.
    pub fn usage(&self) -> Vec<Volume> {
        let mut all = self.list();
        for volume in &mut all {
            volume.status = None;
            let users = self.users(&volume.name).ok();
            volume.usage_data = Some(VolumeUsage {
                size: self.size(volume),
                // Docker's number for "not known".
                ref_count: users.map_or(-1, |users| i64::try_from(users.len()).unwrap_or(i64::MAX)),
            });
        }
        all
    }

    /// The size of its files in bytes; 0 if they are on a server.
    fn size(&self, volume: &Volume) -> i64 {
        match volume.options {
            None => i64::try_from(sizes::size(&self.data(&volume.name))).unwrap_or(i64::MAX),
            Some(_) => 0,
        }
    }

    fn publish(&self, action: &str, name: &str) {
        self.shared.events.publish(Event {
            kind: "volume",
            action: action.to_owned(),
            id: name.to_owned(),
            attributes: Labels::from([("driver".to_owned(), "local".to_owned())]),
            at: Timestamp::now(),
            only_here: false,
        });
    }
}

/// Names of all that is in the folder of volumes.
fn folder_names(volumes: &Path) -> impl Iterator<Item = String> {
    let entries = std::fs::read_dir(volumes).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().into_string().ok())
}

fn is_empty(folder: &Path) -> bool {
    std::fs::read_dir(folder).is_ok_and(|mut entries| entries.next().is_none())
}

/// Syncs a folder, so that renames in it survive a power cut.
fn sync(folder: &Path) -> std::io::Result<()> {
    std::fs::File::open(folder)?.sync_all()
}

#[cfg(test)]
mod tests;
