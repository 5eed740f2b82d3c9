//! One run of Compose's loader, which a board performs for a client that has no Compose.

use model::Hidden;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeMap;

/// The input of `docker compose config`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub struct ComposeInput {
    /// All files that the loader sees, by their relative paths, in base 64.
    pub files: BTreeMap<String, Hidden<String>>,
    /// The loader's options.
    pub options: ComposeOptions,
}

/// The options of `docker compose config`.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub struct ComposeOptions {
    /// The project's name.
    pub project: String,
    /// The path of the compose file, and those of the files that are merged over it.
    pub compose_files: Vec<String>,
    /// The path of the file with the variables.
    pub env_file: Option<String>,
    /// The active profiles.
    pub profiles: Vec<String>,
    /// True to print the names of all profiles in place of the project.
    pub lists_profiles: bool,
}

/// The output of `docker compose config`, with relative paths.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ComposeOutput {
    /// The standard output, if the loader has succeeded.
    pub printed: Option<String>,
    /// Its errors and warnings.
    pub errors: String,
}
