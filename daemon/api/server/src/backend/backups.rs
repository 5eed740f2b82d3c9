//! Backups of this board's volumes, and the disk of this board that has backups.

use super::Stream;
use crate::Error;
use async_trait::async_trait;
use bytes::Bytes;
use model::{Hidden, OperationId};
use serde::Deserialize;

/// Work on a backup repository that a board is asked for.
#[derive(Clone, Debug, Default, Deserialize)]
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
}

/// Kinds of work on a backup repository.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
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
}

/// Backups of this board's volumes.
#[async_trait]
pub trait Backups: Send + Sync {
    /// Works on a repository. The answer comes as lines of JSON, or is a file's content.
    async fn work_on_backups(&self, request: BackupRequest) -> Result<Stream<Bytes>, Error>;
    /// Answers a request of restic's REST protocol for the file of a repository that is in a folder of this board.
    async fn serve_repository(
        &self,
        folder: &str,
        file: &str,
        request: http::Request<Stream<Bytes>>,
    ) -> http::Response<Stream<Bytes>>;
}
