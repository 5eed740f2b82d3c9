//! Updates of the boards' systems.

use model::{NodeId, Protocol, ServiceId, Timestamp, url_without_secrets};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::{BTreeMap, BTreeSet};

/// The minutes that each step may take on one board, unless a user says otherwise.
pub const UPDATE_STEP_MINUTES: u64 = 30;

/// An update of all boards that run Bramble's image.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct UpdateSystem {
    /// The bundle to install.
    pub bundle: BundlePlaces,
    /// The minutes that each step may take on one board.
    pub minutes: u64,
    /// True if the bundle is a step on the way to the latest release, with which the managers then continue.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub to_latest: bool,
}

/// A bundle, and where a board gets it.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct BundlePlaces {
    /// Its version. A board refuses any other.
    pub version: String,
    /// The boards that have it as a file. They are asked first.
    pub holders: Vec<NodeId>,
    /// Its URL.
    pub url: Option<String>,
}

impl BundlePlaces {
    /// Removes the login and the query from the URL.
    pub fn redact(&mut self) {
        self.url = self.url.as_deref().map(url_without_secrets);
    }
}

/// A board's part in an update.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum SystemStep {
    /// Gets the bundle, and writes it to the idle slot. [`super::StepOutput::bytes`] is 0 unless the board keeps the file.
    Write(BundlePlaces),
    /// Restarts into a trial of the slot that has this version, once.
    Restart(String),
    /// Removes the bundle's file.
    Discard,
}

/// How far an update has come.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct SystemProgress {
    /// The boards whose idle slots have the new system.
    pub written: BTreeSet<NodeId>,
    /// The boards that have the bundle as a file.
    pub holders: Vec<NodeId>,
    /// The services that already lacked tasks at the start.
    pub lacking_before: BTreeSet<ServiceId>,
    /// The restarts.
    pub rollout: RolloutProgress,
    /// What is being done or waited for.
    pub activity: Option<UpdateActivity>,
}

/// What an update is doing or waiting for.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct UpdateActivity {
    /// The board concerned, if it is one.
    pub node: Option<NodeId>,
    /// In words, such as `draining`.
    pub text: String,
    /// Its start.
    #[cfg_attr(test, schemars(with = "String"))]
    pub since: Timestamp,
}

/// The boards that were told to restart, by their IDs. The web page of 97078229 leaves this in a file, so the fields keep their names.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub struct RolloutProgress {
    /// Boards that were told, or are about to be, with the earlier failure that each reported at that time.
    pub sent: BTreeMap<String, Option<String>>,
    /// The board that failed, and why.
    pub failed: Option<(String, String)>,
    /// Boards that have been offline since they were told.
    pub away: BTreeSet<String>,
    /// Boards that were, or will be, told a second time.
    pub again: BTreeSet<String>,
}

/// A bundle's manifest.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase")]
pub struct BundleManifest {
    /// The boards that it is for.
    pub compatible: String,
    /// Its version.
    #[serialize_always]
    pub version: Option<String>,
    /// The protocol version of its daemon; absent before version 2.
    pub protocol: Option<Protocol>,
}

/// The last look for a new release. Never stored.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReleaseCheck {
    /// The URL of the latest release.
    pub url: String,
    /// The URL of `found`, if that is a release on the way to the latest one.
    pub via: Option<String>,
    /// The time of the answer.
    pub at: Timestamp,
    /// The bundle there, whose signature a board has verified; or why there is none.
    pub found: Result<BundleManifest, String>,
}
