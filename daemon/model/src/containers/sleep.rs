//! The permission for an app to sleep. The leader grants it, and the app's board decides when to use it.

use crate::ServiceId;
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The service label that lets the service's whole app sleep: `true`, or the idle time.
pub const SLEEP_LABEL: &str = "bramble.sleep";

/// A task's permission to sleep, together with the other tasks of its app.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct SleepPolicy {
    /// The app's name.
    pub app: String,
    /// See [`Self::idle_time`].
    pub idle_seconds: u32,
    /// The app's services that start before the task and stop after it, including indirect dependencies. There are no cycles.
    pub dependencies: Vec<ServiceId>,
}

impl SleepPolicy {
    /// The time without requests, connections or work after which the app sleeps.
    pub fn idle_time(&self) -> Duration {
        Duration::from_secs(self.idle_seconds.into())
    }
}
