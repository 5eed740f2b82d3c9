//! The cluster as a manager knows it without a quorum.

use crate::https::RouteStatus;
use serde::{Deserialize, Serialize};

/// The managers that are missing, and the apps in a manager's own store. Other managers may have newer changes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct LastKnown {
    /// The host names of the managers that do not answer.
    pub missing: Vec<String>,
    /// How many of them the quorum needs.
    pub needed: usize,
    /// The apps, by name.
    pub apps: Vec<KnownApp>,
}

/// An app, with the ways to open it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct KnownApp {
    /// Its name.
    pub name: String,
    /// The host names of the boards that its tasks were on.
    pub boards: Vec<String>,
    /// Its routes.
    pub routes: Vec<RouteStatus>,
    /// The TCP ports that every board publishes for it, each with the container's port.
    pub ports: Vec<(u16, u16)>,
}
