//! Updates of apps: services that follow their image's tag, by the label `bramble.update`.
//!
//! The leader polls the registries, and keeps the answers in memory ([`ImageCheck`]). `plan` stores only news, in the service
//! ([`AppUpdates`]), and carries an update out as an operation.

use crate::{BackupPlace, NodeId, Reference, ServiceSpec, Timestamp};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeSet;

/// The label of a service that switches its updates on. The labels with their settings begin like it.
pub const UPDATE_LABEL: &str = "bramble.update";

/// The reaction to a newer image.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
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
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ImageCheck {
    /// The service's image at that time. The answer says nothing about an image that was deployed later.
    pub image: String,
    /// The time of the answer.
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub at: Timestamp,
    /// The tag's digest; absent after a failure.
    pub digest: Option<String>,
    /// The paths that the tag's image declares as volumes, and the service's image does not; absent if they were not looked up.
    pub new_volumes: Option<Vec<String>>,
    /// The reason for a failure.
    pub error: Option<String>,
    /// The number of consecutive failures.
    pub failures: u32,
}

/// The stored state of a service's updates.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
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
    #[cfg_attr(feature = "schema", schemars(with = "Option<String>"))]
    pub updated_at: Option<Timestamp>,
}

/// An image that could replace a service's.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct NewerImage {
    /// Its digest.
    pub digest: String,
    /// The service's image that it was compared with.
    pub replaces: String,
    /// The time at which it was first seen. An image's own creation time is arbitrary in reproducible builds.
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub since: Timestamp,
}

/// Attempts that failed in the pull or the backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppPostponement {
    /// The end of the last attempt.
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub at: Timestamp,
    /// Its error.
    pub error: String,
    /// The number of attempts.
    pub attempts: u32,
}

/// An update that was rolled back.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppFailure {
    /// The digest that failed, or the name of an image without a digest.
    pub digest: String,
    /// The start of the rollback.
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub at: Timestamp,
    /// Its cause.
    pub error: String,
    /// The objects that the cause names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub mentions: Vec<crate::Mention>,
    /// The data from before the update. These snapshots are not pruned.
    pub snapshots: Vec<AppSnapshot>,
}

impl AppFailure {
    /// The cause with its mentions.
    pub fn notice(&self) -> crate::Notice {
        crate::Notice::new(&self.error, &self.mentions)
    }

    /// A sentence, with a leading space, that names the other apps whose files a restore replaces; empty if there are none.
    pub fn sharing_note(&self, app: &str, services: &[crate::Service]) -> String {
        let users = services.iter().filter(|service| {
            let containers = service.spec.task_template.container_spec.iter();
            let mounts = containers.flat_map(|container| container.mounts.iter().flatten());
            // Monitors mount the whole board, and have no files in it.
            let mut sources = mounts
                .filter_map(|mount| mount.source.as_deref())
                .filter(|source| *source != "/");
            service.app() != app
                && sources.any(|source| {
                    self.snapshots
                        .iter()
                        .any(|one| crate::data_overlaps(source, &one.volume))
                })
        });
        let mut others: Vec<String> = users.map(|service| service.app().to_owned()).collect();
        others.sort();
        others.dedup();
        match others.is_empty() {
            true => String::new(),
            false => format!(
                " The restore also replaces the files that {app} shares with {}.",
                crate::first_names(&others)
            ),
        }
    }

    /// The names of the volumes that have snapshots, sorted.
    pub fn volumes(&self) -> Vec<String> {
        let names: BTreeSet<&String> = self.snapshots.iter().map(|one| &one.volume).collect();
        names.into_iter().cloned().collect()
    }
}

/// The backup of one board's volume.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct AppSnapshot {
    /// The volume's name.
    pub volume: String,
    /// The board that saved it.
    pub node: NodeId,
    /// The snapshot's id.
    pub snapshot: String,
    /// The end of the backup.
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub time: Timestamp,
    /// The name in the snapshot, if the volume was anonymous and has another name now.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<String>,
    /// The user of that anonymous volume, if that is a service: it mounts the restored volume there.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub mounted: Option<crate::MountPoint>,
}

impl AppSnapshot {
    /// The command that restores the snapshot beside its volume.
    pub fn restore_command(&self, place: BackupPlace) -> String {
        self.restore_command_as(place, "newer")
    }

    /// The same, with this suffix for the new volume's name.
    pub fn restore_command_as(&self, place: BackupPlace, suffix: &str) -> String {
        // A folder comes back as a volume, whose name can't be a path.
        let stem = self.volume.replace(
            |letter: char| !letter.is_ascii_alphanumeric() && !"_.".contains(letter),
            "-",
        );
        let stem = stem.trim_start_matches(['-', '_', '.']);
        format!(
            "bramble restore{} --volume {} --snapshot {} --as {}-{suffix}",
            if place.is_first() { "" } else { " --second" },
            shell_words::quote(self.source.as_ref().unwrap_or(&self.volume)),
            self.snapshot.get(..8).unwrap_or(&self.snapshot),
            if stem.is_empty() { "folder" } else { stem }
        )
    }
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

/// The first 12 digits of a digest or a snapshot's id. The name of an image without a digest stays whole.
pub fn short_digest(digest: &str) -> &str {
    let digits = digest.strip_prefix("sha256:").unwrap_or(digest);
    digits
        .get(..12)
        .filter(|_| !digits.contains([':', '/']))
        .unwrap_or(digits)
}
