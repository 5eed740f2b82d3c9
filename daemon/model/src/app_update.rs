//! Updates of apps: services that follow their image's tag, by the label `bramble.update`.
//!
//! The leader polls the registries, and keeps the answers in memory ([`ImageCheck`]). `plan` stores only news, in the service
//! ([`AppUpdates`]), and carries an update out as an operation ([`UpdateApp`]).

use crate::{NodeId, OperationId, Reference, ServiceId, ServiceSpec, Timestamp, Version};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeSet;

/// The label of a service that switches its updates on. The labels with their settings begin like it.
pub const UPDATE_LABEL: &str = "bramble.update";

/// The reaction to a newer image.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum AppUpdateMode {
    /// None: the registry is not polled.
    #[default]
    Off,
    /// The owner is told.
    Notify,
    /// The service is updated.
    Auto,
}

impl AppUpdateMode {
    /// The values of a label, for messages.
    pub const ALLOWED: &str = "auto, notify or off";

    /// Parses the value of a label.
    pub fn parse(text: &str) -> Option<Self> {
        match text {
            "auto" => Some(Self::Auto),
            "notify" => Some(Self::Notify),
            "off" => Some(Self::Off),
            _ => None,
        }
    }
}

impl std::fmt::Display for AppUpdateMode {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str(match self {
            Self::Auto => "auto",
            Self::Notify => "notify",
            Self::Off => "off",
        })
    }
}

/// A registry's last answer about the tag of a service. Never stored.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ImageCheck {
    /// The service's image at that time. The answer says nothing about an image that was deployed later.
    pub image: String,
    /// The time of the answer.
    #[cfg_attr(test, schemars(with = "String"))]
    pub at: Timestamp,
    /// The tag's digest; absent after a failure.
    pub digest: Option<String>,
    /// The reason for a failure.
    pub error: Option<String>,
    /// The number of consecutive failures.
    pub failures: u32,
}

/// The stored state of a service's updates.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppUpdates {
    /// The image that the tag names now, if the service has another.
    pub newer: Option<NewerImage>,
    /// The last attempt, if it failed before it changed the service.
    pub postponed: Option<AppPostponement>,
    /// The last update that was rolled back, until a user dismisses it or restores the data.
    pub failure: Option<AppFailure>,
    /// The last digests that were installed or cancelled. None of them is installed automatically again.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tried: Vec<String>,
    /// The end of the last successful update.
    #[cfg_attr(test, schemars(with = "Option<String>"))]
    pub updated_at: Option<Timestamp>,
}

/// An image that could replace a service's.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct NewerImage {
    /// Its digest.
    pub digest: String,
    /// The service's image that it was compared with.
    pub replaces: String,
    /// The time at which it was first seen. An image's own creation time is arbitrary in reproducible builds.
    #[cfg_attr(test, schemars(with = "String"))]
    pub since: Timestamp,
}

/// Attempts that failed in the pull or the backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppPostponement {
    /// The end of the last attempt.
    #[cfg_attr(test, schemars(with = "String"))]
    pub at: Timestamp,
    /// Its error.
    pub error: String,
    /// The number of attempts.
    pub attempts: u32,
}

/// An update that was rolled back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppFailure {
    /// The digest that failed.
    pub digest: String,
    /// The start of the rollback.
    #[cfg_attr(test, schemars(with = "String"))]
    pub at: Timestamp,
    /// Its cause.
    pub error: String,
    /// The data from before the update. These snapshots are not pruned.
    pub snapshots: Vec<AppSnapshot>,
}

impl AppFailure {
    /// The names of the volumes that have snapshots, sorted.
    pub fn volumes(&self) -> Vec<String> {
        let names: BTreeSet<&String> = self.snapshots.iter().map(|one| &one.volume).collect();
        names.into_iter().cloned().collect()
    }
}

/// The backup of one board's volume.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppSnapshot {
    /// The volume's name.
    pub volume: String,
    /// The board that saved it.
    pub node: NodeId,
    /// The snapshot's id.
    pub snapshot: String,
    /// The end of the backup.
    #[cfg_attr(test, schemars(with = "String"))]
    pub time: Timestamp,
}

/// The update of a service to another digest of its tag.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct UpdateApp {
    /// The service.
    pub service: ServiceId,
    /// The new digest.
    pub digest: String,
    /// True if the app's other services get their newer images too. An automatic update takes those that are due.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_of_whole_app: bool,
}

/// The return to the data from before a failed update.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct RestoreApp {
    /// The service.
    pub service: ServiceId,
    /// [`AppFailure::digest`]: the user's consent is for one failure.
    pub digest: String,
    /// [`AppFailure::volumes`], or the volumes of the snapshots.
    pub volumes: Vec<String>,
    /// The snapshots that a user chose; empty for those of the failed update.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub snapshots: Vec<AppSnapshot>,
    /// The place that has them.
    #[serde(default, skip_serializing_if = "crate::BackupPlace::is_first")]
    pub place: crate::BackupPlace,
}

/// How far an [`UpdateApp`] or a [`RestoreApp`] has come.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppProgress {
    /// As in [`ServiceUpdate`], of the service that the operation names.
    pub previous_image: String,
    /// The same.
    pub spec_version: Option<Version>,
    /// The same.
    pub pulled: Vec<NodeId>,
    /// The app's other services that are updated.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub others: Vec<ServiceUpdate>,
    /// The snapshots that an update has made, or that a restore has yet to restore.
    pub snapshots: Vec<AppSnapshot>,
    /// Set while an update keeps the app stopped, so that all its volumes are saved at one moment.
    pub stop: Option<AppStop>,
}

/// One service's share in an update.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ServiceUpdate {
    /// The service.
    pub service: ServiceId,
    /// Its new digest.
    pub digest: String,
    /// Its image at the start.
    pub previous_image: String,
    /// The version of its spec that the operation expects. Any other is a user's update.
    pub spec_version: Option<Version>,
    /// The boards that were asked to pull the image.
    pub pulled: Vec<NodeId>,
}

/// The stop of an app for the last pass of its backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppStop {
    /// The volumes to which no task may write.
    pub volumes: Vec<String>,
    /// Its beginning.
    #[cfg_attr(test, schemars(with = "String"))]
    pub since: Timestamp,
}

impl AppProgress {
    /// All services of an update, beginning with the service that it names.
    pub fn services(&self, spec: &UpdateApp) -> Vec<ServiceUpdate> {
        let first = ServiceUpdate {
            service: spec.service.clone(),
            digest: spec.digest.clone(),
            previous_image: self.previous_image.clone(),
            spec_version: self.spec_version,
            pulled: self.pulled.clone(),
        };
        std::iter::once(first)
            .chain(self.others.iter().cloned())
            .collect()
    }

    /// The inverse of [`Self::services`].
    pub fn set_services(&mut self, all: Vec<ServiceUpdate>) {
        let mut all = all.into_iter();
        let first = all.next().unwrap_or_default();
        (self.previous_image, self.spec_version, self.pulled) =
            (first.previous_image, first.spec_version, first.pulled);
        self.others = all.collect();
    }
}

/// A service with the label, or with a failed update.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ImageUpdateStatus {
    /// The service's id.
    #[serde(rename = "ID")]
    pub id: ServiceId,
    /// The service's name.
    pub name: String,
    /// Its image.
    pub image: String,
    /// The value of its label.
    pub mode: AppUpdateMode,
    /// Its state.
    pub state: ImageUpdateState,
    /// The reason for the states `waiting`, `blocked` and `skipped`.
    pub reason: Option<String>,
    /// The operation of the state `updating`.
    pub operation: Option<OperationId>,
    /// The last check under this leader.
    pub check: Option<ImageCheck>,
    /// The stored state.
    pub updates: AppUpdates,
}

/// The state of a service's updates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum ImageUpdateState {
    /// The registry has not answered yet, or is not polled.
    #[default]
    Unknown,
    /// The service has the tag's image.
    Current,
    /// There is a newer image, which a user may install.
    Available,
    /// There is a newer image, and its update will begin later.
    Waiting,
    /// The newer image has been tried.
    Skipped,
    /// No update is possible until a user changes something.
    Blocked,
    /// An update or a restore is under way.
    Updating,
}

impl ServiceSpec {
    /// The image of its container; empty without a container.
    pub fn image(&self) -> &str {
        let container = self.task_template.container_spec.as_ref();
        let image = container.and_then(|container| container.image.as_deref());
        image.unwrap_or_default()
    }
}

/// The tagged name and the digest of `nginx:1@sha256:…`; none unless the image has both.
pub fn tag_and_digest(image: &str) -> Option<(&str, &str)> {
    let (name, digest) = image.split_once('@')?;
    Reference::lenient(name).tag.map(|_| (name, digest))
}

/// The first 12 digits of a digest or a snapshot's id.
pub fn short_digest(digest: &str) -> &str {
    let digits = digest.strip_prefix("sha256:").unwrap_or(digest);
    digits.get(..12).unwrap_or(digits)
}
