//! Logs of containers, from the Engine API down to the runtime: which lines are asked for, and the lines.

use crate::{NodeId, ServiceId, TaskId, Timestamp};
use bytes::Bytes;

/// Tasks whose logs are asked for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogSelector {
    /// All tasks of a service; those that are made later as well, if its logs are followed.
    Service(ServiceId),
    /// One task.
    Task(TaskId),
}

/// Lines of a log that are asked for: the parameters of the Engine API's `logs`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogOptions {
    /// Standard output.
    pub stdout: bool,
    /// Standard error.
    pub stderr: bool,
    /// New lines as well, until the reader goes or the task is gone.
    pub follow: bool,
    /// Only the last so many of each task.
    pub tail: Option<u64>,
    /// Only from this time on.
    pub since: Option<Timestamp>,
    /// Only up to this time.
    pub until: Option<Timestamp>,
}

/// One line, its end included; long lines come in pieces of at most 16 KiB.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogLine {
    /// The node that has the log. Managers fill it in: it is empty on the node itself.
    pub node: NodeId,
    /// The task's service. Managers fill it in as well.
    pub service: ServiceId,
    /// The task that wrote the line.
    pub task: TaskId,
    /// The stream that it came from.
    pub source: Source,
    /// The time at which it was read from the container.
    pub at: Timestamp,
    /// The bytes.
    pub data: Bytes,
}

/// One of the two streams that a process writes to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// Standard output.
    Stdout,
    /// Standard error.
    Stderr,
}
