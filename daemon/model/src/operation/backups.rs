//! Backups and restores as operations, and the cluster's backup settings.

use crate::NodeId;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeSet;

/// The route of the Engine API at which a board works on a repository. Requests to it carry the repository's key.
pub const BACKUP_WORK_ROUTE: &str = "/bramble/board/backup";

/// The secret with the key of the backup repository. Its labels have the settings, and the state of the schedule.
pub mod backup_secret {
    /// Its name.
    pub const NAME: &str = "bramble-backup";
    /// The repository's place.
    pub const REPOSITORY: &str = "bramble.backup.repository";
    /// The schedule, as cron has it.
    pub const SCHEDULE: &str = "bramble.backup.schedule";
    /// The number of days that are kept.
    pub const KEEP: &str = "bramble.backup.keep";
    /// The time at which the last scheduled backup began.
    pub const LAST: &str = "bramble.backup.last";
    /// Present from the beginning of a scheduled backup to its end.
    pub const UNFINISHED: &str = "bramble.backup.unfinished";
    /// The reason why the last scheduled backup failed.
    pub const FAILED: &str = "bramble.backup.failed";
    /// The number of its attempts that have failed.
    pub const FAILURES: &str = "bramble.backup.failures";
    /// The damage that the last check has found.
    pub const DAMAGED: &str = "bramble.backup.damaged";
}

/// A backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Backup {
    /// The volumes to save. Without any: all of them, and the cluster itself.
    pub volumes: Vec<String>,
    /// True if no container is paused.
    pub live: bool,
    /// True if a share of the repository is checked first, and old backups are removed afterwards.
    pub nightly: bool,
}

/// The restore of a volume.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Restore {
    /// The snapshot's id.
    pub snapshot: String,
    /// The name that the volume has in the snapshot.
    pub source: String,
    /// The name that it gets.
    pub volume: String,
    /// The board that gets it.
    pub node: NodeId,
    /// The board whose copy it stands for; by default that of the primary copy.
    pub instead_of: Option<NodeId>,
    /// True if it may take the place of files that exist.
    pub replace: bool,
    /// True if it may do so even though the snapshot has lost files.
    pub partial: bool,
}

/// A step on the backup repository. The leader asks the board by its route for backups, which boards of earlier releases have too.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum BackupStep {
    /// Saves volumes of the board.
    #[serde(rename_all = "PascalCase")]
    Save {
        /// The volumes to save; an empty list means all of the board's volumes.
        volumes: Vec<String>,
        /// The board's volumes whose primary copy is on another board.
        twins: Vec<String>,
        /// As in [`Backup`].
        live: bool,
    },
    /// Saves the cluster itself.
    SaveCluster,
    /// Reads the repository back, or today's share of it.
    #[serde(rename_all = "PascalCase")]
    Check {
        /// True for the share.
        share: bool,
    },
    /// Removes backups but those of so many days.
    Forget(usize),
    /// Restores a volume.
    #[serde(rename_all = "PascalCase")]
    Restore {
        /// What is restored.
        restore: Restore,
        /// True if the files wait beside the volume until [`crate::Action::Settle`]. Else they take its place at once.
        staged: bool,
    },
}

/// The result of a [`BackupStep`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct BackupOutput {
    /// The volumes that the board has attempted, each with the id of its snapshot if that is whole.
    pub volumes: Vec<(String, Option<String>)>,
    /// What was not saved, is damaged, or was not restored.
    pub failures: Vec<String>,
    /// Of a check: the volumes whose last backup has lost files.
    pub damaged: Vec<String>,
}

/// How far a backup has come.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct BackupStatus {
    /// The boards that were asked, once for each step.
    pub asked: Vec<NodeId>,
    /// The volumes that were saved, or for which there is a failure.
    pub attempted: BTreeSet<String>,
    /// What was not saved, and why.
    pub failures: Vec<String>,
}
