//! A client's wish to bring data back, and the leader's plan for that wish. `plan::restores` makes the plan.
//!
//! A plan changes nothing. The client shows the notices, and agrees by starting the plan's operations. Those
//! name their snapshots, so a backup that is made in between does not change what the user has agreed to.

use crate::OperationSpec;
use model::{BackupPlace, Mention, NodeId, Notice, Snapshot};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// What a user wants back.
#[skip_serializing_none]
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct RestoreWish {
    /// The data.
    pub subject: RestoreSubject,
    /// A snapshot's ID, or a prefix of the ID. By default, the leader chooses the last complete backup.
    #[serde(default)]
    pub snapshot: Option<String>,
    /// The place to ask. If the first place is away or lacks the backup, the second place is asked too.
    #[serde(default)]
    pub place: BackupPlace,
    /// Of an app: volumes that stay as they are.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without: Vec<String>,
}

impl From<RestoreSubject> for RestoreWish {
    fn from(subject: RestoreSubject) -> Self {
        Self {
            subject,
            snapshot: None,
            place: BackupPlace::First,
            without: Vec::new(),
        }
    }
}

/// The data of a [`RestoreWish`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum RestoreSubject {
    /// A volume or an included folder.
    Volume(VolumeWish),
    /// Single files of this volume. The plan has the snapshot, and no operation.
    Files(String),
    /// All volumes of this app.
    App(String),
    /// The replicated volumes whose copies are all lost.
    Lost(LostWish),
    /// The local volumes of an app whose board is lost.
    Continue(ContinueWish),
    /// The files that a restore has replaced.
    Undo(crate::UndoWish),
}

/// The restore of one volume.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct VolumeWish {
    /// The volume that was saved.
    pub volume: String,
    /// The name of the restored volume, if that differs.
    pub new_name: Option<String>,
    /// True if the restore may replace an existing volume.
    pub replace: bool,
    /// True if even a damaged backup may replace the volume.
    pub partial: bool,
    /// The board to restore on. By default, the board that has or had the volume.
    pub board: Option<String>,
    /// The board to use if the volume's board has left the cluster. By default, the board that is asked.
    pub fallback_board: Option<String>,
}

impl VolumeWish {
    /// The name of the restored volume.
    pub fn name(&self) -> &str {
        self.new_name.as_deref().unwrap_or(&self.volume)
    }
}

/// The restore of replicated volumes whose copies are all lost.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct LostWish {
    /// Restores only this volume, and the other lost volumes of its app.
    pub volume: Option<String>,
    /// The volumes to skip, for example because no board has room for them.
    pub without: Vec<String>,
}

/// An app that continues on another board.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ContinueWish {
    /// The app's name.
    pub app: String,
    /// The node that gets the lost volumes.
    pub to: NodeId,
    /// The IDs of the backups that the user has chosen from the app's status.
    pub snapshots: Option<Vec<String>>,
}

/// The leader's answer to a [`RestoreWish`].
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct RestorePlan {
    /// The chosen snapshots.
    pub snapshots: Vec<Snapshot>,
    /// The place that has the first of these snapshots.
    pub place: BackupPlace,
    /// The name of the board that gets a single volume.
    pub board: Option<String>,
    /// The operations to start.
    pub operations: Vec<OperationSpec>,
    /// For an app that the cluster has forgotten: the request that has to precede the operations.
    pub recall: Option<AppRecall>,
    /// The name of a removed app whose current version is to be deployed after the operations.
    pub redeploy: Option<String>,
    /// True if an app's data will be of two moments: a volume keeps today's files, or another app shares a
    /// restored volume.
    pub is_partial: bool,
    /// The volumes of an app that other apps mount too. The user may want to leave those as they are.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub shared_volumes: Vec<String>,
    /// What the user has to know before agreeing.
    pub notices: Vec<RestoreNotice>,
}

/// The request for an app's compose file and secrets, from a backup of the whole cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppRecall {
    /// The app's name.
    pub app: String,
    /// The time of the backup of its data. The version that ran then comes back.
    #[cfg_attr(test, schemars(with = "String"))]
    pub time: model::Timestamp,
    /// The place that has the snapshots.
    pub place: BackupPlace,
    /// The IDs of the cluster's snapshots, in the order in which they are tried.
    pub states: Vec<String>,
}

impl AppRecall {
    /// The most snapshots that are tried.
    pub const MAX_STATES: usize = 3;
}

impl RestorePlan {
    /// True if the plan has a notice of this kind.
    pub fn has(&self, kind: RestoreNoticeKind) -> bool {
        self.notices.iter().any(|notice| notice.kind == kind)
    }

    /// The sentences of all notices.
    pub fn sentences(&self) -> Vec<String> {
        self.notices.iter().map(|notice| notice.text.clone()).collect()
    }
}

/// A fact about a [`RestorePlan`]. Clients decide by the kind, and only show the text.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct RestoreNotice {
    /// Its kind.
    pub kind: RestoreNoticeKind,
    /// The volume, if the notice concerns a single volume.
    pub volume: Option<String>,
    /// The fact and its remedy, as sentences.
    pub text: String,
    /// The objects that the text names.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub mentions: Vec<Mention>,
}

impl RestoreNotice {
    /// A notice about the whole plan.
    pub fn new(kind: RestoreNoticeKind, text: impl Into<Notice>) -> Self {
        let Notice { text, mentions } = text.into();
        Self {
            kind,
            volume: None,
            text,
            mentions,
        }
    }

    /// A notice about one volume.
    pub fn about(volume: &str, kind: RestoreNoticeKind, text: impl Into<Notice>) -> Self {
        Self {
            volume: Some(volume.to_owned()),
            ..Self::new(kind, text)
        }
    }

    /// The text with its mentions.
    pub fn notice(&self) -> Notice {
        Notice::new(&self.text, &self.mentions)
    }
}

/// A kind of [`RestoreNotice`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum RestoreNoticeKind {
    /// The repository has a snapshot that can't be read.
    Unreadable,
    /// The backup is from the second place, or that place has a newer backup.
    OtherPlace,
    /// A chosen snapshot is incomplete, damaged or missing.
    Defect,
    /// A newer snapshot is not used.
    PassedOver,
    /// A volume had lost much of its files before the chosen backup.
    AfterLoss,
    /// Data of the app is not restored.
    NotRestored,
    /// The volumes of an app will not be of one moment.
    Mismatch,
    /// A board that does not answer may have newer files.
    NewerFiles,
    /// The changes that the restore discards.
    Discarded,
    /// The app had other secrets at the time of the backup.
    OtherSecrets,
    /// The number of files that go.
    FilesGo,
    /// The replaced files are set aside, so the action can be undone.
    SetAside,
    /// No undo is possible.
    NoUndo,
    /// A kind of a later release.
    #[default]
    #[serde(other)]
    Other,
}
