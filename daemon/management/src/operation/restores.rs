//! Restores as operations: of volumes, which are staged and then swapped, and of a file or folder within a volume.

use model::{AppSnapshot, BackupPlace, Exclusions, MountPoint, NodeId, OperationId, VolumeId};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// The replacement of a replicated volume whose copies are all lost by a new one with its backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct RestoreLost {
    /// Its name.
    pub volume: String,
    /// Its ID: the user's consent is for this volume.
    pub lost: VolumeId,
    /// The snapshot's ID.
    pub snapshot: String,
    /// The place that has the snapshot.
    pub place: BackupPlace,
    /// The board that fills the new volume; the plan chooses one if it is empty.
    pub node: NodeId,
    /// As in [`crate::RestoreApp`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub passed_over: Vec<AppSnapshot>,
    /// The other lost volumes of its app. All volumes take their names in one commit, or none does.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub others: Vec<RestoreLost>,
}

impl RestoreLost {
    /// This volume's restore, and those of the other volumes.
    pub fn all(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(&self.others)
    }
}

/// The restore of a volume.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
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
    /// The place that has the snapshot.
    #[serde(skip_serializing_if = "BackupPlace::is_first")]
    pub place: BackupPlace,
    /// Of a service's anonymous volume: the service mounts the restored volume there from now on.
    pub mounted: Option<MountPoint>,
    /// In a step: the paths that today's labels exclude from backups. Their files stay as they are.
    #[serde(skip_serializing_if = "Exclusions::is_empty")]
    pub excluded: Exclusions,
    /// As in [`crate::RestoreApp`].
    pub undoes: Option<OperationId>,
    /// As in [`crate::RestoreApp`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub passed_over: Vec<AppSnapshot>,
}

/// One board's share of the restore of several volumes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct Staging {
    /// The board's volumes.
    pub volumes: Vec<Restore>,
    /// How far they are taken.
    pub pass: StagingPass,
}

/// A pass over the volumes of a [`Staging`]. Each pass also does what the passes before it have left undone, so any pass can be repeated.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum StagingPass {
    /// Fails if a snapshot is missing, or the files that have changed don't fit. Writes nothing.
    Measure,
    /// Writes the files beside the volumes, while programs use those. Unchanged files are shared with the volumes.
    Fetch,
    /// Stops the standalone containers that use the volumes, and fetches the shared files that have changed since. Until
    /// [`crate::Action::Settle`] no container uses the local volumes, also after a power cut.
    Seal,
    /// Puts the files of replicated volumes in place. They can't wait for `Settle`, as another board may have opened the volumes by then.
    Swap,
}

/// The restore of a file or folder into a volume that stays in use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct PutBack {
    /// The snapshot's ID.
    pub snapshot: String,
    /// The place that has the snapshot.
    pub place: BackupPlace,
    /// The volume.
    pub volume: String,
    /// The board that has the volume.
    pub node: NodeId,
    /// The path of the file or folder in the volume's snapshot.
    pub from: String,
    /// The path that it gets in the volume.
    pub to: String,
    /// True if its files replace today's files of the same names. Other files stay in any case.
    pub replace: bool,
    /// True for the repair of a rotten file, which keeps today's owner and mode. A file that was changed or
    /// removed since the snapshot is left alone.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_repair: bool,
}

/// The repair of a volume's rotten files, from the snapshots that are held for them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct RepairFiles {
    /// The volume.
    pub volume: String,
    /// The place from which the current file is fetched. The leader sets this field.
    pub place: BackupPlace,
}

impl RepairFiles {
    /// The request for a volume.
    pub fn of(volume: &str) -> Self {
        Self {
            volume: volume.to_owned(),
            ..Self::default()
        }
    }
}
