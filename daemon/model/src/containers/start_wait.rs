//! The normal waits of a task's start. Conditions, the history and the web page tell them from failures by this one rule.

use crate::errdefs::Reason;
use crate::{Notice, Task, TaskState, TaskStatus, Timestamp, notice};
use std::fmt;

/// The time without progress after which a download or a network has stalled, in seconds.
const STALLED_AFTER: i64 = 5 * 60;
/// The same for the wait for another service, which may download and migrate first. Its failure is a condition of its own.
const DEPENDENCY_STALLED_AFTER: i64 = 30 * 60;
/// A program without a health check runs within so many seconds.
const LAUNCH_TIME: i64 = 10;
/// The last words of the usual names of databases.
const DATABASES: [&str; 8] = [
    "db",
    "database",
    "postgres",
    "postgresql",
    "mariadb",
    "mysql",
    "mongo",
    "mongodb",
];

/// What a starting task waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StartWait<'a> {
    /// The service or job with this name.
    Service(&'a str),
    /// A service that a leader of the previous release has not named.
    UnnamedService,
    /// A network that its board is setting up.
    Network,
    /// A volume that moves, or whose board restarts for an update. Only the leader knows that this wait ends: its `waits-for-data` is a hint then.
    Volume,
    /// Its image's download.
    Image,
    /// Its first health check. The task fails if no check succeeds.
    HealthCheck,
}

impl<'a> StartWait<'a> {
    /// The wait of a task with its newest status; none once the task runs, has failed or has stalled.
    pub fn of(task: &Task, status: &'a TaskStatus, now: Timestamp) -> Option<Self> {
        if !task.is_wanted() || status.state >= TaskState::Running {
            return None;
        }
        let age = now.as_second() - status.timestamp.as_second();
        let text = status.err.as_deref().unwrap_or_default();
        match (status.reason, status.state) {
            (Some(Reason::WaitsForService), _) if age < DEPENDENCY_STALLED_AFTER => Some(
                status
                    .awaited
                    .as_deref()
                    .map_or(Self::UnnamedService, Self::Service),
            ),
            (Some(Reason::WaitsForNetwork), _) if age < STALLED_AFTER => Some(Self::Network),
            (Some(Reason::Pulling), _) if age < STALLED_AFTER => Some(Self::Image),
            _ if !text.is_empty() || age < LAUNCH_TIME => None,
            (_, TaskState::Starting) => Some(Self::HealthCheck),
            _ => None,
        }
    }
}

fn is_database(service: &str) -> bool {
    service
        .rsplit(['_', '-'])
        .next()
        .is_some_and(|word| DATABASES.contains(&word))
}

impl StartWait<'_> {
    /// The wait for people, such as `waits for its network`.
    pub fn notice(self) -> Notice {
        let awaited = match self {
            Self::Service(name) if is_database(name) => "database",
            Self::Service(name) => return notice!["waits for ", Notice::member(name).with_noun("service")],
            Self::UnnamedService => return "waits for another service".into(),
            Self::Network => "network",
            Self::Volume => "volume",
            Self::Image => "download",
            Self::HealthCheck => "health check",
        };
        format!("waits for its {awaited}").into()
    }
}

impl fmt::Display for StartWait<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.notice().text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use TaskState::{Pending, Preparing, Rejected, Running, Starting};

    #[test]
    fn a_wait_is_normal_until_it_fails_or_stalls() {
        let (service, network) = (Some(Reason::WaitsForService), Some(Reason::WaitsForNetwork));
        let (db, job) = ("a_db", "a_init");
        let task = Task {
            desired_state: Running,
            ..Task::default()
        };
        for (state, reason, text, second, expected) in [
            (Pending, service, db, 900, Some("its database")),
            (Pending, service, db, 1800, None),
            (Pending, service, job, 0, Some("service a_init")),
            (Pending, service, "", 0, Some("another service")),
            (Pending, None, "db does not exist", 20, None),
            (Preparing, network, "not yet", 20, Some("its network")),
            (Preparing, network, "not yet", 300, None),
            (Rejected, network, "not yet", 20, None),
            (Preparing, None, "", 20, None),
            (Preparing, None, "no copy", 20, None),
            (Starting, None, "", 1, None),
            (Starting, None, "", 900, Some("its health check")),
            (Running, None, "", 20, None),
        ] {
            let status = TaskStatus {
                state,
                reason,
                err: Some(text.to_owned()),
                awaited: (reason == service && !text.is_empty()).then(|| text.to_owned()),
                ..TaskStatus::default()
            };
            let found = StartWait::of(&task, &status, Timestamp::from_second(second).unwrap());
            let expected = expected.map(|what| format!("waits for {what}"));
            assert_eq!(
                found.map(|wait| wait.to_string()),
                expected,
                "{status:?} at {second}"
            );
        }
    }
}
