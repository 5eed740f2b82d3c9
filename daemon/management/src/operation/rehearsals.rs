//! Rehearsals: an app is restored beside itself, cut off from everything, has to become healthy, and is removed.

use model::{BackupPlace, NodeId, OperationId, Timestamp, VolumeBackup, is_id};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

const PREFIX: &str = "rehearsal-";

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
    /// The reason why the last attempt restored nothing, such as too little room.
    pub obstacle: Option<String>,
}

impl Rehearsals {
    /// The outcome as a sentence.
    pub fn summary(this: Option<&Self>, time: &dyn Fn(Timestamp) -> String) -> String {
        let proved = match this.and_then(|this| this.proved_at) {
            Some(at) => format!("A rehearsal proved its backup {}.", time(at)),
            None => "No rehearsal has proved its backup yet.".to_owned(),
        };
        match this.map(|this| (&this.failure, &this.obstacle)) {
            Some((Some(failure), _)) => format!("Its last rehearsal failed: {failure}."),
            Some((None, Some(obstacle))) => format!("{proved} The last attempt was skipped: {obstacle}."),
            _ => proved,
        }
    }
}
