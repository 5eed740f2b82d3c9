//! Rehearsals: an app is restored beside itself, cut off from everything, has to become healthy, and is removed.

use model::{BackupPlace, MountPoint, NodeId, OperationId, TaskId, Timestamp, VolumeBackup, is_id};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeMap;

const PREFIX: &str = "rehearsal-";
/// The age of an old proof, in days. Rehearsals on schedule are 30 days apart.
const OLD_PROOF_DAYS: i64 = 45;
/// The container label by which `false` leaves an app out of the monthly rehearsals.
pub const REHEARSE_LABEL: &str = "bramble.backup.rehearse";
/// The label of a copy's service, with the name of its original.
pub const REHEARSED_LABEL: &str = "com.bramble.rehearsal.of";

/// The name of a rehearsal's copy of an app, and of its network. Its services and volumes have `_NUMBER` after that.
pub fn rehearsal_name(operation: &OperationId) -> String {
    format!("{PREFIX}{operation}")
}

/// True of the names of a rehearsal's app, services and volumes. They are not listed as an app, saved or warned of.
pub fn is_of_rehearsal(name: &str) -> bool {
    let rest = name.strip_prefix(PREFIX);
    rest.and_then(|rest| rest.split('_').next()).is_some_and(is_id)
}

/// A rehearsal.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Rehearse {
    /// The app's name.
    pub app: String,
    /// The place whose last backup is restored.
    pub place: BackupPlace,
}

/// How far a rehearsal has come.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct RehearsalProgress {
    /// The app's volumes, each with the backup that is restored.
    pub volumes: Vec<(String, VolumeBackup)>,
    /// The boards that were asked for room. The last one has the copy.
    pub asked: Vec<NodeId>,
    /// The number of volumes that are restored.
    pub restored: usize,
    /// The users of the anonymous volumes, by the volumes' names.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub mounted: BTreeMap<String, MountPoint>,
    /// What the app has and the copy lacks, as phrases.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<String>,
    /// True if the copy may fail for lack of one of these.
    pub is_handicapped: bool,
    /// The error of a volume's restore, while the place and the board are examined for its cause.
    pub restore_error: Option<String>,
    /// The task whose log explains the copy's failure.
    pub failed_task: Option<TaskId>,
}

/// The outcome of an app's rehearsals.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Rehearsals {
    /// The end of the last attempt.
    #[cfg_attr(test, schemars(with = "String"))]
    pub tried_at: Timestamp,
    /// The end of the last rehearsal in which the app became healthy.
    #[cfg_attr(test, schemars(with = "Option<String>"))]
    pub proved_at: Option<Timestamp>,
    /// The reason why the last rehearsal failed.
    pub failure: Option<String>,
    /// The reason why the last attempt says nothing about the backup, such as too little room.
    pub obstacle: Option<String>,
    /// What the copy lacked in the last proof, as phrases.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<String>,
}

impl Rehearsals {
    /// True if the last proof is old, and no rehearsal has failed since.
    pub fn is_proof_old(&self, now: Timestamp) -> bool {
        let is_old = |at: Timestamp| now.duration_since(at).as_hours() >= OLD_PROOF_DAYS * 24;
        self.failure.is_none() && self.proved_at.is_some_and(is_old)
    }

    /// The end of a sentence about a copy that lacked these things; empty if it lacked nothing.
    pub fn without(left_out: &[String]) -> String {
        match left_out {
            [] => String::new(),
            phrases => format!(", without {}", phrases.join(", ")),
        }
    }

    /// The outcome as a sentence.
    pub fn summary(this: Option<&Self>, time: &dyn Fn(Timestamp) -> String) -> String {
        let proved = match this.and_then(|this| Some((this.proved_at?, &this.left_out))) {
            Some((at, left_out)) => format!(
                "A rehearsal proved its backup {}{}.",
                time(at),
                Self::without(left_out)
            ),
            None => "No rehearsal has proved its backup yet.".to_owned(),
        };
        match this.map(|this| (&this.failure, &this.obstacle)) {
            Some((Some(failure), _)) => format!("Its last rehearsal failed: {failure}."),
            Some((None, Some(obstacle))) => format!("{proved} The last attempt proved nothing: {obstacle}."),
            _ => proved,
        }
    }
}
