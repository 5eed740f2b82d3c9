//! Backups as operations, and the steps on their repository.

use crate::places::AcceptedFile;
use crate::{PutBack, Restore, Staging};
use model::{
    AppSnapshot, BackupPlace, Hidden, MountPoint, NodeId, RottenFiles, ServiceId, SharedDisk, SnapshotTag,
};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::{BTreeMap, BTreeSet};

/// The route of the Engine API at which a board works on a repository. Requests to it carry the repository's key.
pub const BACKUP_WORK_ROUTE: &str = "/bramble/board/backup";

/// A backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Backup {
    /// The volumes or apps to save; the plan adds the other volumes of their apps. Without any: all volumes, and the cluster itself.
    pub volumes: Vec<String>,
    /// True if no container is paused.
    pub live: bool,
    /// True if a share of the repository is checked first, and old backups are removed afterwards.
    pub nightly: bool,
    /// The place that gets the backup.
    #[serde(skip_serializing_if = "BackupPlace::is_first")]
    pub place: BackupPlace,
}

/// An app as its backups describe it.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct SavedApp {
    /// Its name.
    pub name: String,
    /// The number of its version.
    pub version: Option<u32>,
    /// Its services and containers, each with its name and image.
    pub members: BTreeMap<ServiceId, (String, String)>,
    /// The volumes that it can't do without.
    pub volumes: Vec<String>,
    /// True if one of these can't be saved now, so that the others don't make a complete backup.
    pub is_partial: bool,
    /// True if its anonymous volumes are saved also on a board that has none of the volumes which the backup names.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub with_anonymous: bool,
}

impl SavedApp {
    /// The tags of its snapshots.
    pub fn tags(&self) -> impl Iterator<Item = String> {
        let runs = self
            .members
            .values()
            .map(|(name, image)| SnapshotTag::Runs.with(format!("{name}={image}")));
        let version = self.version.map(|number| SnapshotTag::Version.with(number));
        [SnapshotTag::App.with(&self.name)]
            .into_iter()
            .chain(version)
            .chain(runs)
    }
}

/// One board's share of a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Save {
    /// The volumes to save; an empty list means all of the board's volumes, and its named images.
    pub volumes: Vec<String>,
    /// The board's volumes whose primary copy is on another board.
    pub twins: Vec<String>,
    /// As in [`Backup`].
    pub live: bool,
    /// The apps on the board. The volumes of each are saved at one moment.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub apps: Vec<SavedApp>,
    /// The volumes that the board has saved already, together with other boards.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub done: Vec<String>,
    /// True if the board joins other boards only for the anonymous volumes that it may have.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub may_be_empty: bool,
    /// The owner's choice of what is saved.
    #[serde(skip_serializing_if = "BackupScope::is_empty")]
    pub scope: BackupScope,
    /// How the board reads the files.
    #[serde(skip_serializing_if = "Reading::is_default")]
    pub reading: Reading,
}

/// How a board reads the files of a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Reading {
    /// True if today's share of the unchanged files is compared with the last backup.
    pub read_back: bool,
    /// The files that never count as rotten.
    pub accepted: Vec<AcceptedFile>,
    /// True if the kernel is not asked for the changed blocks of large files.
    pub is_untraced: bool,
}

impl Reading {
    fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// What a board saves beside its volumes, and what it leaves out.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct BackupScope {
    /// The included folders by their paths, and the included volumes with `device` by their names.
    pub folders: BTreeSet<String>,
    /// The included share that the step saves. Such a step saves nothing else.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub share: Option<String>,
    /// The excluded paths of volumes and folders.
    pub excluded: BTreeMap<String, model::Exclusions>,
}

impl BackupScope {
    fn is_empty(&self) -> bool {
        self.folders.is_empty() && self.share.is_none() && self.excluded.is_empty()
    }
}

/// The repository that a [`BackupStep`] works on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct StepRepository {
    /// Its place, as people write it. A URL may contain a password.
    pub location: Hidden<String>,
    /// Its key.
    pub key: Hidden<String>,
    /// The credentials for its server; null for a disk.
    pub access: Hidden<serde_json::Value>,
    /// The tags of new snapshots.
    pub tags: Vec<String>,
    /// For a restore: the other place, which may have what is damaged here.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub spare: Option<Box<StepRepository>>,
}

/// A step on the backup repository.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum BackupStep {
    /// Saves volumes of the board.
    Save(Save),
    /// Saves apps whose volumes are on several boards, at one moment. The leader keeps the boards in step.
    SaveTogether(Vec<(NodeId, Save)>),
    /// Loads the image of this name from the snapshot with this ID.
    LoadImage(String, String),
    /// Saves the cluster itself.
    SaveCluster,
    /// Reads the repository back, or today's share of it.
    #[serde(rename_all = "PascalCase")]
    Check {
        /// True for the share.
        share: bool,
        /// The repository's place.
        #[serde(default, skip_serializing_if = "BackupPlace::is_first")]
        place: BackupPlace,
    },
    /// Removes old backups by the schedule's retention. A leader of protocol 3 keeps so many days instead.
    Forget(usize),
    /// Restores a volume.
    #[serde(rename_all = "PascalCase")]
    Restore {
        /// What is restored.
        restore: Restore,
        /// True if the files wait beside the volume until [`crate::Action::Settle`]. Else they take its place at once.
        staged: bool,
    },
    /// Takes several volumes one pass towards their swap.
    Stage(Staging),
    /// Restores a file or folder within its volume.
    PutBack(PutBack),
    /// Copies a place's whole repository into a folder of the board.
    #[serde(rename_all = "PascalCase")]
    Relocate {
        /// The place.
        place: BackupPlace,
        /// The folder's path.
        folder: String,
    },
}

/// The result of a [`BackupStep`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct BackupOutput {
    /// The volumes that boards have attempted.
    pub volumes: Vec<SavedVolume>,
    /// The ID of the repository; empty if no board of this release has saved anything.
    pub repository: String,
    /// What was not saved, is damaged, or was not restored.
    pub failures: Vec<String>,
    /// The volumes whose backup has lost files: their last backup for a check, the staged one for a restore.
    pub damaged: Vec<String>,
    /// Of a restore: the volumes whose backup is damaged, and that are whole thanks to the other place.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rescued: Vec<String>,
    /// Of a check: true if it has read only a share of the data.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_share: bool,
    /// Of a check: true if the damage could not be repaired.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_unrepaired: bool,
    /// Of pruning: true if the server refuses to delete.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_append_only: bool,
    /// The rotten files that boards have found, each list with the snapshot that has their good versions.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rotten: Vec<(AppSnapshot, RottenFiles)>,
    /// The name of a board whose kernel has failed to report a traced write.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub missed_write_on: Option<String>,
}

/// A board's attempt to save a volume.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct SavedVolume {
    /// The volume's name.
    pub name: String,
    /// The board.
    pub node: NodeId,
    /// The ID of the snapshot, if that is whole.
    pub snapshot: Option<String>,
    /// The number of its files.
    pub files: u64,
    /// The size of its files.
    pub bytes: u64,
    /// The user of an anonymous volume.
    pub mounted: Option<MountPoint>,
    /// The disk that has both the volume and the repository.
    pub shared_disk: Option<SharedDisk>,
}

/// How far a backup has come.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct BackupStatus {
    /// The boards that were asked, once for each step.
    pub asked: Vec<NodeId>,
    /// The volumes that were saved, or for which there is a failure.
    pub attempted: BTreeSet<String>,
    /// What was not saved, and why.
    pub failures: Vec<String>,
    /// The apps that were saved on several boards together.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub together: BTreeSet<String>,
    /// The volumes that each board has saved in those steps.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub done: BTreeMap<NodeId, Vec<String>>,
}
