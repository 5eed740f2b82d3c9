//! The operation that tries the settings that can cut a board off. The settings themselves are in [`model::board_settings`], because every
//! role may read an operation.

use model::{NodeId, ServiceId};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;
use std::collections::BTreeSet;

/// Brings boards to the cluster's settings, one board at a time.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct ApplySettings {
    /// The board; absent for all boards that lack a setting.
    pub node: Option<NodeId>,
}

/// A board's own part in that operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum SettingsStep {
    /// Checks that the board has the overlays and modules, and changes nothing.
    Check,
    /// Writes the boot settings to the idle slot. A board on which the settings change nothing takes them at once.
    Prepare,
    /// Restarts into the trial.
    #[serde(rename_all = "PascalCase")]
    Try {
        /// True if other boards are up, so that one of them has to reach this board afterwards.
        has_peers: bool,
    },
}

/// How far that operation has come.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "PascalCase", default)]
pub struct SettingsProgress {
    /// The boards that have passed their check.
    pub checked: BTreeSet<NodeId>,
    /// The board whose turn it is.
    pub current: Option<NodeId>,
    /// The services that lacked tasks before. No board waits for them.
    pub lacking_before: BTreeSet<ServiceId>,
}
