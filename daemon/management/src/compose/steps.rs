//! What a deployment does to each object of an app.

use serde::{Deserialize, Serialize};
use std::fmt;

/// What happens to one object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "ComposeStep"))]
#[serde(rename_all = "PascalCase")]
pub struct Step {
    /// The object's kind.
    pub kind: Kind,
    /// The object's name.
    pub name: String,
    /// What happens.
    pub action: Action,
    /// The settings of a service that change; all of a new service.
    pub changes: Vec<Change>,
}

/// A kind of object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "ComposeObjectKind"))]
#[serde(rename_all = "lowercase")]
#[allow(missing_docs)]
pub enum Kind {
    Service,
    Volume,
    Network,
    Config,
    Secret,
}

/// What happens to an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "ComposeAction"))]
#[serde(rename_all = "lowercase")]
pub enum Action {
    /// It is new.
    Create,
    /// It is changed.
    Update,
    /// The file no longer has it.
    Remove,
    /// It stays as it is.
    Keep,
}

impl fmt::Display for Kind {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.pad(match self {
            Self::Service => "service",
            Self::Volume => "volume",
            Self::Network => "network",
            Self::Config => "config",
            Self::Secret => "secret",
        })
    }
}

impl fmt::Display for Action {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.pad(match self {
            Self::Create => "create",
            Self::Update => "update",
            Self::Remove => "remove",
            Self::Keep => "unchanged",
        })
    }
}

/// A setting of a service that is added, changed or removed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "ComposeChange"))]
#[serde(rename_all = "PascalCase")]
pub struct Change {
    /// The setting, such as `image`, `variable TZ` or `mount /data`.
    pub what: String,
    /// Its current value.
    pub old: Option<String>,
    /// Its wanted value.
    pub new: Option<String>,
}
