//! Deployments of compose files by the API: the project that a client sends, and the plan that it gets back.

mod loading;
mod problem;
mod steps;

pub use loading::{ComposeInput, ComposeOptions, ComposeOutput};
pub use problem::{Field, Problem, Severity};
pub use steps::{Action, Change, Kind, Step};

use model::Hidden;
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::{BTreeMap, BTreeSet};

/// A compose file with its side files: at most 200 files and 640 KiB in all.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
// A misspelled field would otherwise deploy an app without its variables or files.
#[serde(rename_all = "PascalCase", default, deny_unknown_fields)]
pub struct ComposeProject {
    /// The compose file's text.
    pub file: String,
    /// Text files by their relative paths, such as `.env` or `conf/nginx.conf`. A file that begins with `#!` is
    /// executable.
    pub files: BTreeMap<String, Hidden<String>>,
    /// Other files, in base 64.
    pub binary_files: BTreeMap<String, Hidden<String>>,
    /// Relative paths that are folders, though their names look like those of files.
    pub folders: BTreeSet<String>,
    /// The values of variables. They are secret if they look so, or are secret in the current version.
    pub variables: BTreeMap<String, Hidden<String>>,
    /// Variables that are secret whatever their names. A secret of the current version that is left out is kept.
    pub secrets: BTreeMap<String, Hidden<String>>,
    /// The active profiles.
    pub profiles: BTreeSet<String>,
    /// True if a volume with files stays in use where the file would put a new volume.
    pub keeps_volumes: bool,
    /// True if new images may meet the app's data without a backup.
    pub skips_backup: bool,
    /// The fingerprint of the plan that the user has agreed to. The deployment is refused if its plan differs.
    pub agreed: Option<String>,
}

/// What the deployment of a project does.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ComposePlan {
    /// True if the project can be deployed. Otherwise the problems say why not.
    pub is_ready: bool,
    /// True if the deployment would store a new version.
    pub changes_anything: bool,
    /// True if the plan has a question or removes a service, so that the deployment needs `Agreed`.
    pub needs_agreement: bool,
    /// Stands for the app's version, these steps and the risks among these problems.
    pub fingerprint: String,
    /// What happens to each object.
    pub steps: Vec<Step>,
    /// The problems, errors first.
    pub problems: Vec<Problem>,
    /// After a deployment: the number of the app's version. Its tasks may not have started yet.
    pub version: Option<u32>,
}
