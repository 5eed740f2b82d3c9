//! The newest map of the cluster's networks, saved twice.
//!
//! - On a file system that a power cut empties: always the newest, for a daemon that is started again in the same boot. It costs
//!   no wear.
//! - On the card, for a board that wakes up with no manager in reach: its tasks need their networks. Who is in them changes with
//!   every task of the cluster, and the leader sends it again, so that is written seldom; networks that come and go are written soon.

use crate::worker_state::WorkerState;
use model::household::Availability;
use model::network_map::{NetworkMap, Overlay};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

/// Between two writes to the card if networks come and go, and if only those in them do.
const NETWORKS_INTERVAL: Duration = Duration::from_secs(2);
const MEMBERS_INTERVAL: Duration = Duration::from_secs(60);

/// The file of the newest map, which lasts for as long as the board is on.
#[derive(Clone)]
pub(crate) struct NetworkMapFile(PathBuf);

impl NetworkMapFile {
    pub fn new(run: &Path) -> Self {
        Self(run.join("networks.json"))
    }

    /// None if there is none, or none that can be read: the leader sends it again.
    pub fn read(&self) -> Option<NetworkMap> {
        let text = std::fs::read(&self.0).ok()?;
        serde_json::from_slice(&text).ok()
    }

    /// Without it a new daemon begins with what is on the card, and gets the rest from the leader: no reason to stop.
    pub async fn write(&self, network_map: Arc<NetworkMap>) {
        let file = self.0.clone();
        let write = move || {
            // Strings, numbers and lists always serialize.
            let text = serde_json::to_vec(&*network_map).unwrap_or_default();
            atomicfile::write_unsynced(&file, &text, atomicfile::PRIVATE)
        };
        let written = tokio::task::spawn_blocking(write).await;
        if let Err(error) = written.unwrap_or_else(|error| Err(std::io::Error::other(error))) {
            tracing::warn!(%error, "saving the cluster's networks failed");
        }
    }

    /// This board leaves the cluster. None there is as good.
    pub async fn remove(&self) {
        let _ = tokio::fs::remove_file(&self.0).await;
    }
}

/// Writes to the card.
pub(crate) struct NetworkMapWriter {
    worker: Arc<WorkerState>,
    /// The map that is on it.
    kept: Option<Arc<NetworkMap>>,
}

impl NetworkMapWriter {
    /// `kept`: what was found there.
    pub fn new(worker: Arc<WorkerState>, kept: Option<Arc<NetworkMap>>) -> Self {
        Self { worker, kept }
    }

    /// Writes until the board closes, then what is not written yet.
    pub async fn run(mut self) {
        let mut target = self.worker.networks.target();
        loop {
            // Never cancelled: the card would get the map all the same, and `kept` would be wrong.
            let has_written = self.write().await;
            let next = async {
                if !has_written {
                    // It can't close: the sender is the worker's.
                    return drop(target.changed().await);
                }
                // A comparison costs the size of the map, so a burst of maps shares one.
                let other = async {
                    loop {
                        tokio::time::sleep(NETWORKS_INTERVAL).await;
                        if self.is_other(target.borrow_and_update().received()) {
                            break;
                        }
                        drop(target.changed().await);
                        if self.is_other(target.borrow().received()) {
                            break;
                        }
                    }
                };
                drop(tokio::time::timeout(MEMBERS_INTERVAL, other).await);
            };
            if self.worker.stopping.run_until_cancelled(next).await.is_none() {
                break;
            }
        }
        self.write().await;
    }

    /// True if a map has other networks than the saved one, whoever is in them.
    fn is_other(&self, newest: Option<&Arc<NetworkMap>>) -> bool {
        let of = |network_map: Option<&Arc<NetworkMap>>| -> Vec<Overlay> {
            let networks = network_map
                .into_iter()
                .flat_map(|network_map| &network_map.networks);
            networks.map(alone).collect()
        };
        of(newest) != of(self.kept.as_ref())
    }

    /// True if there was something to write.
    async fn write(&mut self) -> bool {
        let Some(newest) = self.worker.networks.target().borrow().received().cloned() else {
            return false;
        };
        let newest = without_availability(newest);
        // Numbers are of no interest on the card: another leader counts anew.
        let same = |kept: &Arc<NetworkMap>| {
            NetworkMap {
                number: kept.number,
                ..(*newest).clone()
            } == **kept
        };
        if self.kept.as_ref().is_some_and(same) {
            return false;
        }
        match self.worker.keep_network_map(newest.clone()).await {
            Ok(()) => self.kept = Some(newest),
            // Tried again: the disk may be well by then.
            Err(error) => tracing::debug!(%error, "saving the cluster's networks on the card failed"),
        }
        true
    }
}

/// The apps' availability is outdated after a power cut, and each change of it would write all routes and certificates again.
fn without_availability(mut network_map: Arc<NetworkMap>) -> Arc<NetworkMap> {
    if network_map
        .routing
        .apps
        .iter()
        .any(|app| app.availability != Availability::default())
    {
        let routing = Arc::make_mut(&mut Arc::make_mut(&mut network_map).routing);
        for app in &mut routing.apps {
            app.availability = Availability::default();
        }
    }
    network_map
}

/// A network without those in it.
fn alone(overlay: &Overlay) -> Overlay {
    Overlay {
        peers: Vec::new(),
        endpoints: Vec::new(),
        services: Vec::new(),
        ..overlay.clone()
    }
}
