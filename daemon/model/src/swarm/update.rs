//! Updates and rollbacks of services.

use crate::errdefs::Reason;
use crate::{Ratio, Timestamp};
use serde::{Deserialize, Serialize};
use serde_with::skip_serializing_none;

/// The rules of an update or rollback. Durations are nanoseconds.
#[serde_with::apply(_ => #[serde(deserialize_with = "crate::null_is_default")])]
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct UpdateConfig {
    /// Slots at once; 0: all.
    pub parallelism: u64,
    /// Pause after each slot.
    pub delay: Option<i64>,
    /// The reaction to a failure; `pause` if absent.
    pub failure_action: Option<FailureAction>,
    /// The time for which a new task is watched; 5 s if absent.
    pub monitor: Option<i64>,
    /// Failures beyond this share count as the update's failure.
    pub max_failure_ratio: Ratio,
    /// The order of stop and start; `stop-first` if absent.
    pub order: Option<UpdateOrder>,
}

/// The reaction to a failure.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum FailureAction {
    /// The update stops where it is.
    #[default]
    #[serde(alias = "")]
    Pause,
    /// It goes on.
    Continue,
    /// The service goes back to its previous spec.
    Rollback,
}

/// The order of stop and start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum UpdateOrder {
    /// The old task stops before the new one starts.
    #[default]
    #[serde(alias = "")]
    StopFirst,
    /// The new task runs before the old one stops.
    StartFirst,
}

/// The status of the last update.
#[skip_serializing_none]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct UpdateStatus {
    /// Its state.
    pub state: UpdateState,
    /// The time at which it began.
    pub started_at: Option<Timestamp>,
    /// The time at which it ended.
    pub completed_at: Option<Timestamp>,
    /// In words.
    pub message: String,
    /// Why a rollback that is in progress began by itself.
    #[serde(rename = "BrambleReason")]
    pub reason: Option<Reason>,
}

/// The state of an update.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UpdateState {
    /// Going on.
    #[default]
    Updating,
    /// Stopped by a failure.
    Paused,
    /// Done.
    Completed,
    /// Going back.
    RollbackStarted,
    /// Going back was stopped by a failure.
    RollbackPaused,
    /// Gone back.
    RollbackCompleted,
}
