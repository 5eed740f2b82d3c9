//! A version of an app, as a client submits it to the leader.

use model::{ConfigSpec, SecretSpec, ServiceId, ServiceSpec, Version};
use serde::{Deserialize, Serialize};

/// The changes that make a version of an app. The leader commits all of them, or none.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct Deployment {
    /// The config that stores the version. Its name has the version's number, so only one deployment can follow a version.
    /// A deployment that only changes existing services, as an owner's settings do, may leave it out.
    pub version: ConfigSpec,
    /// New secrets.
    pub secrets: Vec<SecretSpec>,
    /// New configs.
    pub configs: Vec<ConfigSpec>,
    /// New networks, as bodies of `POST /networks/create`.
    pub networks: Vec<serde_json::Value>,
    /// The services to remove.
    pub removed: Vec<ServiceRevision>,
    /// New and changed services. They refer to secrets and configs by name.
    pub services: Vec<DeployedService>,
    /// The number of the stored version that the client has started from, as in a rollback or an edit on the page.
    pub based_on: Option<u32>,
    /// The [keys](crate::Consequence::key) of the questions that the user has agreed to. Absent from clients of earlier releases, which
    /// ask their own questions.
    pub agreed: Option<Vec<String>>,
    /// True if new images may meet the app's data without a backup.
    pub skips_backup: bool,
    /// True if the app is stopped in the same transaction, so that no new task starts. A leader of an earlier release ignores this.
    pub stops_app: bool,
    /// True if an app gets another commit of a Git repository. The change runs as an update even without a new image, and new access is a question.
    pub is_new_commit: bool,
}

/// A service as a plan has seen it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ServiceRevision {
    /// Its ID.
    #[serde(rename = "ID")]
    pub id: ServiceId,
    /// Its version.
    pub version: Version,
}

/// A new or changed service.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct DeployedService {
    /// The service that gets the spec; none for a new one.
    pub replaces: Option<ServiceRevision>,
    /// Its spec.
    pub spec: ServiceSpec,
}

/// The leader's verdict on a deployment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct DeploymentReview {
    /// The reason why the deployment would be refused.
    pub refusal: Option<DeploymentRemark>,
    /// For clients of earlier releases: the services that newly get access to their board, each with the setting that gives it.
    pub board_access: Vec<DeploymentRemark>,
    /// The consequences. Absent from a leader of an earlier release.
    pub consequences: Option<Vec<crate::Consequence>>,
    /// Where a new app would run. Absent if a task would find no board, or its board has not reported its use of memory.
    pub fit: Option<AppFit>,
}

/// The boards that a new app would get now.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppFit {
    /// The boards, by name.
    pub boards: Vec<BoardFit>,
    /// True if a service reserves no memory, so that a default stands for its size.
    pub is_guess: bool,
}

/// A board's part of a new app.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct BoardFit {
    /// The board's host name.
    pub board: String,
    /// The bytes of memory that the app is expected to need there.
    pub memory: u64,
    /// The bytes of memory that the board has left without the app.
    pub room: u64,
    /// False if the board would be overfull. Apps that may sleep share memory, and so can fit into less room.
    pub fits: bool,
}

/// A part of a [`DeploymentReview`].
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct DeploymentRemark {
    /// The name of the service that it concerns.
    pub service: Option<String>,
    /// A phrase for the user.
    pub text: String,
}
