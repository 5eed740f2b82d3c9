//! The board's copies of replicated volumes, by the kernel's DRBD: every write is on two boards before it is acknowledged.
//!
//! ```text
//!  leader ── agent ── Replicated ── Driver (one for each copy) ── step (pure)
//!                                     ├─ copy: files on the card or a data disk (place), as devices by loop_device and bypass
//!                                     ├─ drbd: the device, its connection to the other board
//!                                     └─ file_system: mounted where a local volume's folder would be
//! ```
//! The store decides which board may write, and which copies are up to date ([`model::ReplicatedVolume`]). Nothing is decided here:
//! without a leader, no copy is opened. An open copy stays open across restarts of the daemon, and keeps working as long as the other
//! copy is connected.
//!
//! This crate must not know containerd or Raft.
#![deny(missing_docs)]

mod board;
mod bypass;
mod copy;
mod device;
mod drbd;
mod driver;
mod file_system;
mod holders;
mod kept;
mod known;
mod loop_device;
mod mount_point;
mod place;
mod program;
mod removed;
mod report;
mod shared;
mod step;

use async_trait::async_trait;
use driver::Driver;
use exec::{Replication, VolumeLeader, VolumeMounts, VolumeReports};
use fsutil::threads::run_blocking;
use model::{GoneVolume, LastMessage, VolumeAssignment, VolumePeer};
use shared::Shared;
use std::path::Path;
use std::sync::{Arc, Weak};
use std::time::Duration;
use tokio::sync::watch;

/// The polling interval for free space.
const ROOM_CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// The prerequisites are rechecked after this many polls of free space, as a user may install what is missing.
const MISSING: u32 = 6;

/// The board's copies of replicated volumes. Cheap to clone.
#[derive(Clone)]
pub struct Replicated {
    shared: Arc<Shared>,
    problem: Option<String>,
}

impl Replicated {
    /// Finds the copies below a state folder. None is opened, and none is closed.
    ///
    /// # Errors
    /// If the daemon ends meanwhile.
    pub async fn open(state: &Path) -> std::io::Result<Self> {
        let state = state.to_owned();
        let opened = run_blocking(move || {
            let copies = state.join(place::FOLDER);
            match known::read(&copies) {
                Ok(known) => (Shared::new(&state, known), None),
                Err(mut problem) => {
                    let has_devices = place::all(&state).any(|copies| copy::any_attached(&copies));
                    if has_devices {
                        problem += ". Restart the board: until then its kernel keeps the devices of the forgotten volumes";
                    }
                    tracing::error!("{problem}");
                    (Shared::without_list(&state, has_devices), Some(problem))
                }
            }
        });
        let (shared, problem) = opened.await.map_err(std::io::Error::other)?;
        let shared = Arc::new(shared);
        tokio::spawn(watch_board(Arc::downgrade(&shared)));
        Ok(Self { shared, problem })
    }

    /// Explains to the user why this board did not know its copies at startup. Until a manager lists them, containers would get empty
    /// volumes in their place.
    pub fn problem(&self) -> Option<String> {
        self.problem.clone()
    }

    /// The copies on other boards that are not connected to this board's copies, or not in step with them.
    pub fn awaited_peers(&self) -> Vec<VolumePeer> {
        self.shared.awaited_peers()
    }
}

#[async_trait]
impl Replication for Replicated {
    async fn missing(&self) -> Option<String> {
        let mut missing = self.shared.missing.subscribe();
        let known = missing.wait_for(Option::is_some).await.ok()?;
        known.clone().flatten()
    }

    async fn assign(&self, mut volumes: Vec<VolumeAssignment>, gone: Vec<GoneVolume>, confirmed: bool) {
        // They become names of folders.
        volumes.retain(|volume| {
            let id = volume.id.as_str();
            !id.is_empty()
                && id.chars().all(|c| c.is_ascii_alphanumeric())
                && model::check_volume_name(&volume.name).is_ok()
        });
        for (id, known, wanted) in self.shared.assign(volumes, &gone, confirmed).await {
            tokio::spawn(Driver::new(self.shared.clone(), id, known, wanted).run());
        }
    }

    fn only_copies(&self) -> Vec<String> {
        self.shared.only_copies()
    }

    async fn switch_off(&self) {
        self.shared.switch_off().await;
    }

    fn connect(&self, leader: Option<Arc<dyn VolumeLeader>>) {
        *self.shared.leader.lock() = leader;
    }

    fn reports(&self) -> watch::Receiver<VolumeReports> {
        self.shared.reports.subscribe()
    }

    fn mounts(&self) -> watch::Receiver<VolumeMounts> {
        self.shared.mounts.subscribe()
    }
}

/// Tells the user where the files of volumes unknown to the managers are, below a state folder, and what to do with them. Blocks.
pub fn kept_copies(state: &Path) -> Vec<String> {
    place::all(state).flat_map(|copies| kept::list(&copies)).collect()
}

/// The replicated volumes whose copies are on data disks: the name of each disk, and of its volume. Blocks.
pub fn copies_on_disks(state: &Path) -> Vec<(String, String)> {
    let known = known::peek(&state.join(place::FOLDER)).into_iter();
    let on_disks = known.filter_map(|(id, known)| Some((place::disk(state, id.as_str())?.name, known.name)));
    on_disks.collect()
}

/// Periodically checks the board's prerequisites and free space.
async fn watch_board(shared: Weak<Shared>) {
    let (mut looks, mut last_error) = (0, LastMessage::default());
    while let Some(shared) = shared.upgrade() {
        shared.save_again().await;
        let is_complete = matches!(&*shared.missing.borrow(), Some(None));
        if looks % MISSING == 0 && !is_complete {
            let missing = board::missing().await;
            if shared.missing.borrow().as_ref() != Some(&missing) {
                match &missing {
                    Some(reason) => tracing::info!(reason, "this board can't hold replicated volumes"),
                    None => tracing::info!("this board can hold replicated volumes"),
                }
                shared.missing.send_replace(Some(missing));
            }
        }
        looks = looks.wrapping_add(1);
        if matches!(&*shared.missing.borrow(), Some(None)) {
            let state = shared.state.clone();
            let looked = run_blocking(move || {
                place::keep_strays(&state);
                let discarded =
                    place::all(&state).try_for_each(|copies| removed::discard(&copies, removed::RETENTION));
                let rooms = place::all(&state).map(|copies| board::room(&copies));
                (discarded, rooms.max().unwrap_or(0))
            });
            let (discarded, room) = looked.await.unwrap_or((Ok(()), 0));
            match discarded {
                Ok(()) => last_error.clear(),
                Err(error) if last_error.is_news(&error.to_string()) => {
                    tracing::warn!(%error, "discarding removed copies failed, retrying");
                }
                Err(_) => {}
            }
            shared.reports.send_if_modified(|reports| {
                let news = reports.room.abs_diff(room) > reports.room / 10;
                if news {
                    reports.room = room;
                }
                news
            });
        }
        drop(shared);
        tokio::time::sleep(ROOM_CHECK_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_card_that_cannot_be_written_keeps_no_board_from_its_work() {
        let dir = tempfile::tempdir().unwrap();
        // Nothing can be written to a folder that is not there, not even by root.
        let state = dir.path().join("missing");
        Replicated::open(&state).await.unwrap();
        assert!(!state.exists());
    }
}
