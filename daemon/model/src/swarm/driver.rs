//! Drivers, by their names and options: of networks, volumes, logs, secrets and templates.

use crate::Labels;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// A driver and its options.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Driver {
    /// Its name.
    pub name: Option<String>,
    /// Its options.
    pub options: Option<Labels>,
}
