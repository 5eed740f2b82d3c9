//! Queries of logs, and lines, as messages of a session.

use crate::proto::{Line, SubscribeLogs};
use model::log::Source;
use model::{LogLine, LogOptions, NodeId, ServiceId, TaskId, Timestamp};

impl SubscribeLogs {
    /// Asks a node for lines of its tasks; `subscription` numbers the query.
    pub fn new(subscription: u64, tasks: &[TaskId], options: &LogOptions) -> Self {
        let text = |time: Option<Timestamp>| time.map(|time| time.to_string()).unwrap_or_default();
        Self {
            subscription,
            tasks: tasks.iter().map(ToString::to_string).collect(),
            stdout: options.stdout,
            stderr: options.stderr,
            follow: options.follow,
            tail: options
                .tail
                .and_then(|tail| i64::try_from(tail).ok())
                .unwrap_or(-1),
            since: text(options.since),
            until: text(options.until),
        }
    }

    /// The lines that are asked for.
    pub fn options(&self) -> LogOptions {
        LogOptions {
            stdout: self.stdout,
            stderr: self.stderr,
            follow: self.follow,
            tail: u64::try_from(self.tail).ok(),
            since: self.since.parse().ok(),
            until: self.until.parse().ok(),
        }
    }
}

impl From<LogLine> for Line {
    fn from(line: LogLine) -> Self {
        Self {
            task: line.task.to_string(),
            stderr: line.source == Source::Stderr,
            at: line.at.to_string(),
            data: line.data,
        }
    }
}

impl Line {
    /// The line as a manager has it from a node; none if its time can't be read.
    pub fn of_node(self, node: &NodeId) -> Option<LogLine> {
        Some(LogLine {
            node: node.clone(),
            service: ServiceId::default(),
            task: self.task.into(),
            source: if self.stderr {
                Source::Stderr
            } else {
                Source::Stdout
            },
            at: self.at.parse().ok()?,
            data: self.data,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use prost::Message as _;

    /// Nodes of two releases ask and answer each other: the bytes are those of the release before.
    #[test]
    fn queries_and_lines_are_written_as_ever() {
        let options = LogOptions {
            stdout: true,
            follow: true,
            since: Some(Timestamp::from_second(1).unwrap()),
            ..LogOptions::default()
        };
        let wanted = SubscribeLogs::new(7, &["t".into()], &options);
        assert_eq!(
            wanted.encode_to_vec(),
            b"\x08\x07\x12\x01t\x18\x01\x28\x01\x30\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01\x3a\x141970-01-01T00:00:01Z"
        );
        assert_eq!(wanted.options(), options);
        let last = LogOptions {
            tail: Some(10),
            ..options
        };
        assert_eq!(SubscribeLogs::new(7, &[], &last).options(), last);

        let line = LogLine {
            node: "n".into(),
            service: ServiceId::default(),
            task: "t".into(),
            source: Source::Stderr,
            at: Timestamp::from_millisecond(1_500).unwrap(),
            data: Bytes::from_static(b"hi\n"),
        };
        let sent = Line::from(line.clone());
        assert_eq!(
            sent.encode_to_vec(),
            b"\x0a\x01t\x10\x01\x1a\x161970-01-01T00:00:01.5Z\x22\x03hi\n"
        );
        assert_eq!(sent.of_node(&"n".into()), Some(line));
    }
}
