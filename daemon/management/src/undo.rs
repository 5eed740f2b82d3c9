//! The actions that a user can undo, as their boards have set the replaced files aside.

use crate::RestoreNotice;
use model::{AsideSize, IntendedAction, Mention, Notice, OperationId, Timestamp};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// A restore, a put-back, a deletion of files or the removal of an app.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Undoable {
    /// The action's ID, which is that of its operation if it has one.
    #[serde(rename = "ID")]
    pub id: OperationId,
    /// The time of the action.
    #[cfg_attr(test, schemars(with = "String"))]
    pub time: Timestamp,
    /// The action for people: `restore of shop_db`.
    pub title: String,
    /// The objects that the title names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub mentions: Vec<Mention>,
    /// The volumes whose files are set aside.
    pub volumes: Vec<String>,
    /// The amount of those files; absent until the boards have measured it.
    pub size: Option<AsideSize>,
    /// What an undo would do, or why none is possible now.
    pub notices: Vec<RestoreNotice>,
}

impl Undoable {
    /// The title with its mentions.
    pub fn notice(&self) -> Notice {
        Notice::new(&self.title, &self.mentions)
    }
}

/// The wish to undo an action, or to delete its files for good.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct UndoWish {
    /// The action's ID, or a prefix of the ID.
    #[serde(rename = "ID")]
    pub id: String,
    /// The volumes; empty for all of the action's volumes.
    pub volumes: Vec<String>,
}

/// An undo that is done, or has begun.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct UndoOutcome {
    /// The operations that undo a restore. Without any, the undo is done.
    pub operations: Vec<OperationId>,
    /// A removed app whose volumes are back, and that can be deployed again.
    pub removed_app: Option<String>,
}

/// The question what an action would take out of volumes, and whether it could be undone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct OutlookWish {
    /// The action.
    pub action: IntendedAction,
    /// The volumes.
    pub volumes: Vec<String>,
}
