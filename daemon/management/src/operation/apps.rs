//! Operations on a whole app. Each consists of operations on volumes, its parts, which run one after another.

use crate::OperationSpec;
use model::{NodeId, OperationId, ServiceId};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeMap;

/// The move of an app to a board or disk.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct MoveApp {
    /// The app's name.
    pub app: String,
    /// The board that gets it.
    pub to: NodeId,
    /// As in [`crate::Move`].
    pub disk: Option<String>,
    /// As in [`crate::Move`].
    pub same_folders: bool,
}

impl MoveApp {
    /// A move to the place that a board has for new volumes.
    pub fn to_board(app: &str, to: NodeId) -> Self {
        Self {
            app: app.to_owned(),
            to,
            ..Self::default()
        }
    }
}

/// The replication of all volumes of an app.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ProtectApp {
    /// The app's name.
    pub app: String,
    /// [`crate::Replicate::size`], by the volumes' names.
    pub sizes: BTreeMap<String, String>,
}

/// An app continues on another board, with the last backups of its lost volumes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct RecoverApp {
    /// The app's name.
    pub app: String,
    /// The board that gets the lost volumes.
    pub to: NodeId,
    /// [`crate::RecoveryOffer::snapshots`]: the user's consent is for these backups. They also choose the place.
    pub snapshots: Vec<String>,
    /// As in [`crate::RestoreApp`].
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub passed_over: Vec<model::AppSnapshot>,
    /// Snapshots of one moment that stand in for those backups, if one of those is damaged or missing.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub substitutes: Vec<model::AppSnapshot>,
}

/// The removal of an app, a stack or a project of `docker compose`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct RemoveApp {
    /// The app's name.
    pub app: String,
    /// True if its versions and secrets are removed too.
    pub forget: bool,
    /// The volumes that are deleted afterwards, with their files. No other app may use them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<String>,
}

/// The parts of an operation that have not ended.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct OperationParts {
    /// The part that is under way.
    pub current: Option<OperationId>,
    /// The parts that follow, in order.
    pub remaining: Vec<OperationSpec>,
    /// Of a protection: the constraints for a board that it has taken from each service. Its undo gives them back.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub unpinned: BTreeMap<ServiceId, Vec<String>>,
}
