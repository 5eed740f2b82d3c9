//! Configs: files that tasks may read, not secret.

use crate::{ConfigId, Labels, Meta};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// A config.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Config {
    /// Its identifier.
    #[serde(rename = "ID")]
    pub id: ConfigId,
    /// Version and times.
    #[serde(flatten)]
    pub meta: Meta,
    /// The user's specification.
    pub spec: ConfigSpec,
}

/// The user's specification.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default")])]
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ConfigSpec {
    /// Its name, unique among configs.
    pub name: String,
    /// Labels.
    pub labels: Option<Labels>,
    /// The payload in base 64.
    pub data: Option<String>,
    /// The template driver of the payload.
    pub templating: Option<crate::Driver>,
}
