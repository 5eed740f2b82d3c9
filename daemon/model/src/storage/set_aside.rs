//! Files that an action has replaced or deleted, and that their board keeps for an undo.

use crate::{OperationId, Timestamp};
use serde::{Deserialize, Serialize};

/// The days for which a board keeps such files, while it has room. Days on which it is off don't count.
pub const SET_ASIDE_DAYS: u64 = 7;
/// The most entries of one board.
pub const MAX_SET_ASIDE: usize = 200;

/// The files that one action has taken out of one volume.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct SetAside {
    /// The ID of the action, which is that of its operation if it has one.
    #[serde(rename = "ID")]
    pub id: OperationId,
    /// The volume or included folder.
    pub volume: String,
    /// The action.
    pub cause: AsideCause,
    /// The time of the action.
    pub time: Timestamp,
    /// The amount, once the board has measured it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<AsideSize>,
}

/// An action that sets files aside.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "Kind", rename_all = "kebab-case", rename_all_fields = "PascalCase")]
pub enum AsideCause {
    /// A snapshot has replaced all files. Only the files that differ from the snapshot are kept.
    Restore {
        /// The snapshot's ID.
        snapshot: String,
        /// The volume's name in the snapshot.
        source: String,
    },
    /// The volume was removed with its app.
    Removal {
        /// The app.
        app: String,
    },
    /// Files or folders were deleted.
    Deletion {
        /// The first of their paths, for people.
        path: String,
    },
    /// Files were replaced by earlier versions.
    Replacement {
        /// The file or folder that was put back.
        path: String,
    },
    /// An action of a later release.
    #[serde(other)]
    Other,
}

/// An amount of files.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct AsideSize {
    /// Their number.
    pub files: u64,
    /// The room that they take.
    pub bytes: u64,
}

/// An action that a user is about to agree to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub enum IntendedAction {
    /// The restore of a backup from this time.
    Restore(#[cfg_attr(feature = "schema", schemars(with = "String"))] Timestamp),
    /// The removal of whole volumes.
    Removal,
    /// The deletion or replacement of single files, which the client counts.
    FileChange,
}

/// What an [`IntendedAction`] would do to a volume, as its board sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct VolumeOutlook {
    /// The files that would go.
    pub files: u64,
    /// True if the board has stopped counting.
    pub has_more: bool,
    /// The reason why the files can't be set aside, as a clause.
    pub obstacle: Option<String>,
}

impl SetAside {
    /// The entry of an action that happens now.
    pub fn new(id: &OperationId, volume: &str, cause: AsideCause, time: Timestamp) -> Self {
        Self {
            id: id.clone(),
            volume: volume.to_owned(),
            cause,
            time,
            size: None,
        }
    }

    /// The snapshot that an undo needs.
    pub fn snapshot(&self) -> Option<&str> {
        match &self.cause {
            AsideCause::Restore { snapshot, .. } => Some(snapshot),
            _ => None,
        }
    }
}
