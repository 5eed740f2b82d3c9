//! The snapshots that a repository has, as one cluster sees them.

use model::{CLUSTER_PATH, ClusterMark, Snapshot};
use std::collections::BTreeSet;
use std::time::Duration;

/// The contents of a repository.
#[derive(Clone, Debug, Default)]
pub struct BackupListing {
    /// The snapshots of clusters, volumes and images, the oldest first.
    pub snapshots: Vec<Snapshot>,
    /// The IDs of snapshots that cannot be read.
    pub unreadable: Vec<String>,
    /// The cluster that has listed them.
    pub cluster: Option<ClusterMark>,
}

impl BackupListing {
    /// The timeout for listing a repository. That is the first read, and a hung disk never responds.
    pub const TIMEOUT: Duration = Duration::from_secs(600);
    /// The error after that timeout.
    pub const TIMED_OUT: &str = "the disk or the server with the backups did not respond within ten minutes";

    /// Sorts out all snapshots of a repository.
    pub fn new(mut snapshots: Vec<Snapshot>, cluster: Option<ClusterMark>) -> Self {
        let unreadable = snapshots.iter().filter(|snapshot| snapshot.unreadable);
        let unreadable = unreadable.map(|snapshot| snapshot.id.clone()).collect();

        // Users may back up other computers to the same repository.
        snapshots.retain(|snapshot| {
            snapshot.path == CLUSTER_PATH || snapshot.volume().or(snapshot.image()).is_some()
        });

        Self {
            snapshots,
            unreadable,
            cluster,
        }
    }

    /// True unless another cluster made the snapshot.
    pub fn is_own(&self, snapshot: &Snapshot) -> bool {
        self.cluster.as_ref().is_none_or(|cluster| cluster.made(snapshot))
    }

    /// The snapshots that a restore chooses from. Those of another cluster count only for volumes that this
    /// cluster has not saved.
    pub fn candidates(&self) -> Vec<Snapshot> {
        let own = self.snapshots.iter().filter(|snapshot| self.is_own(snapshot));
        let own_paths: BTreeSet<&str> = own.map(|snapshot| snapshot.path.as_str()).collect();

        let counts = |snapshot: &&Snapshot| self.is_own(snapshot) || !own_paths.contains(&*snapshot.path);
        self.snapshots.iter().filter(counts).cloned().collect()
    }

    /// The last backup of another cluster, if this cluster has never saved itself here.
    pub fn stranger(&self) -> Option<&Snapshot> {
        let mut states = self.snapshots.iter().filter(|one| one.path == CLUSTER_PATH);
        if states.clone().any(|state| self.is_own(state)) {
            return None;
        }
        states.next_back()
    }
}
