//! The permission for an app to sleep. The leader grants it, and the app's board decides when to use it.

use crate::{ServiceId, Timestamp};
use serde::{Deserialize, Serialize};
use std::net::SocketAddr;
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
    /// The bytes that the whole app needs while it is awake, if the leader knows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory: Option<u64>,
    /// The windows in which the app stays awake.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub awake_hours: Vec<String>,
}

/// What a board knows of an app's sleep. Each of the app's tasks reports the same.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct SleepReport {
    /// What last kept the app awake, and the start of that minute.
    pub last_use: Option<(SleepUse, Timestamp)>,
    /// The app for whose memory this app was last ended early, and when.
    pub early_end: Option<(String, Timestamp)>,
    /// True from an early end until the next wake.
    pub has_yielded: bool,
}

/// What keeps an app awake.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SleepUse {
    /// Its hours, by the label `com.bramble.awake`.
    Hours,
    /// A start, a pause, a job or a command.
    Upkeep,
    /// A client that holds a connection open.
    Connection,
    /// A client's packets.
    Request,
    /// Its own calls, with the server if it has called no other.
    OwnTraffic(Option<SocketAddr>),
    /// Its use of the processor.
    Processor,
    /// Its use of the disk.
    Disk,
}

impl std::fmt::Display for SleepUse {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str(match self {
            Self::Hours => "its hours of being awake",
            Self::Upkeep => "a start, a backup, a job or a command",
            Self::Connection => "a client's open connection",
            Self::Request => "a request",
            Self::OwnTraffic(Some(server)) => return write!(out, "its own traffic with {server}"),
            Self::OwnTraffic(None) => "its own traffic with other servers",
            Self::Processor => "its own work on the processor",
            Self::Disk => "its own work on the disk",
        })
    }
}

impl SleepPolicy {
    /// The time without requests, connections or work after which the app sleeps.
    pub fn idle_time(&self) -> Duration {
        Duration::from_secs(self.idle_seconds.into())
    }
}
