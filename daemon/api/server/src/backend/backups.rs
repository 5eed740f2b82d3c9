//! Backups of this board's volumes, and the disk of this board that has backups.

use super::Stream;
use crate::Error;
use async_trait::async_trait;
use bytes::Bytes;
use management::{RestoreClusterPlan, RestoreClusterRequest, SavedApp};
use model::{ClusterMark, Hidden, NodeId, OperationId};
use serde::{Deserialize, Serialize};

/// Work on a backup repository that a board is asked for.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct BackupRequest {
    /// The repository's place, as people write it.
    pub repository: String,
    /// The repository's key.
    pub key: Hidden<String>,
    /// The credentials for the repository's server; null for a disk.
    pub access: Hidden<serde_json::Value>,
    /// The work to do.
    pub action: BackupAction,
    /// Volumes to save; all if there are none.
    pub volumes: Vec<String>,
    /// Those of them whose primary copy is on another board.
    pub twins: Vec<String>,
    /// Pauses containers that use the volume while what has changed is saved.
    pub pause: bool,
    /// Days of which a snapshot is kept.
    pub days: usize,
    /// The same for weeks.
    pub weeks: usize,
    /// The same for months.
    pub months: usize,
    /// Ids of snapshots that are kept whatever their age.
    pub protected: Vec<String>,
    /// Id of the snapshot to read.
    pub snapshot: String,
    /// The snapshot's path to read, such as `/volumes/db`.
    pub path: String,
    /// Name of the volume to write.
    pub volume: String,
    /// Lets it take the place of the volume of that name.
    pub replace: bool,
    /// Lets it do so even if files of the backup are lost.
    pub partial: bool,
    /// A check reads back only today's share of the data.
    pub share: bool,
    /// The operation whose commit a restored volume waits for; without one it takes its place at once.
    pub operation: Option<OperationId>,
    /// Waits for the board's other work on backups, instead of failing.
    pub queue: bool,
    /// The apps on this board. The volumes of each are saved at one moment.
    pub apps: Vec<SavedApp>,
    /// Volumes that are saved already.
    pub done: Vec<String>,
    /// The included folders and the excluded paths.
    pub scope: management::BackupScope,
    /// How the files are read.
    pub reading: management::Reading,
    /// Saves this board's named images too.
    pub images: bool,
    /// Tags for new snapshots.
    pub tags: Vec<String>,
    /// The ID of a moment at which several boards save. Only the volumes of the apps are saved then.
    pub moment: String,
    /// The outcome of a barrier of those boards.
    #[serde(rename = "Meeting")]
    pub barrier: Barrier,
    /// The time zone of the days.
    pub zone: String,
    /// The cluster whose old snapshots are removed.
    pub cluster: Option<ClusterMark>,
    /// IDs of the snapshots to remove.
    pub snapshots: Vec<String>,
    /// The entries of the folder `path` that an inventory covers.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<String>,
}

/// A point at which the boards that save at one moment wait for each other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Barrier {
    /// Its number, from 1.
    pub number: u32,
    /// True if files have changed on a board during its last pass.
    pub has_changed: bool,
    /// True if a board's share of the backup is incomplete.
    pub falls_short: bool,
}

/// Kinds of work on a backup repository.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum BackupAction {
    /// Lists its snapshots.
    #[default]
    List,
    /// Makes it, or opens one that is there.
    Create,
    /// Gets the host key of the repository's server, or checks that the cluster can log in there.
    Access,
    /// Saves volumes of this board.
    Save,
    /// Saves the cluster itself; on a manager.
    Cluster,
    /// Looks for damage, and repairs it.
    Check,
    /// Removes old snapshots.
    Forget,
    /// Restores a volume on this board.
    Restore,
    /// Reads one file.
    File,
    /// Lists one folder.
    Folder,
    /// Lists the files in or below some entries of a folder, one on each line.
    Inventory,
    /// Removes chosen snapshots.
    Remove,
    /// Lets the board pass a barrier. Needs no repository.
    #[serde(rename = "meet")]
    ReleaseBarrier,
}

/// Backups of this board's volumes.
#[async_trait]
pub trait Backups: Send + Sync {
    /// Works on a repository. The answer comes as lines of JSON, or is a file's content.
    async fn work_on_backups(&self, request: BackupRequest) -> Result<Stream<Bytes>, Error>;
    /// Says what [`Self::restore_cluster`] would do.
    async fn plan_cluster_restore(&self, request: RestoreClusterRequest)
    -> Result<RestoreClusterPlan, Error>;
    /// Makes this board the manager of a saved cluster, and restarts its daemon. Returns the operation that restores the rest.
    async fn restore_cluster(&self, request: RestoreClusterRequest) -> Result<OperationId, Error>;
    /// Has this leader take a forgotten app's version and secrets from a backup of the cluster.
    async fn recall_app(&self, wish: management::AppRecall) -> Result<(), Error>;
    /// Has this board give up its cluster, once the restored manager with this ID is there to be joined.
    fn rejoin(&self, manager: NodeId);
    /// Answers a request of restic's REST protocol for the file of a repository that is in a folder of this board.
    async fn serve_repository(
        &self,
        folder: &str,
        file: &str,
        request: http::Request<Stream<Bytes>>,
    ) -> http::Response<Stream<Bytes>>;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_barrier_has_the_wire_names_of_protocol_3() {
        let wire = br#"{"Action":"meet","Meeting":{"Number":2}}"#;
        let request: BackupRequest = model::any_case::from_slice(wire).unwrap();
        let sent = serde_json::to_value(&request).unwrap();
        assert_eq!(sent["Action"], "meet");
        assert_eq!(sent["Meeting"]["Number"], 2);
        let read: BackupRequest = model::any_case::from_slice(sent.to_string().as_bytes()).unwrap();
        assert_eq!(read.barrier, request.barrier);
    }
}
