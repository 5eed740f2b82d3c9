//! The error of an operation's rule.

use management::{FailureKind, OperationStatus};
use model::{Mention, Notice};
use std::fmt;

/// An error with its kind. A plain message is a check that has failed.
#[derive(Clone, Debug)]
pub(super) struct Failure {
    pub kind: FailureKind,
    pub message: String,
    mentions: Vec<Mention>,
}

impl Failure {
    pub fn new(kind: FailureKind, message: impl Into<Notice>) -> Self {
        let Notice { text, mentions } = message.into();
        Self {
            kind,
            message: text,
            mentions,
        }
    }

    pub fn timeout(message: impl Into<Notice>) -> Self {
        Self::new(FailureKind::Timeout, message)
    }

    /// Makes this the operation's error. An operation that commits with an error ends as incomplete.
    pub fn record(self, status: &mut OperationStatus) {
        let error = Notice {
            text: self.message,
            mentions: self.mentions,
        };
        status.error = Some(status.mentions.record(error));
        status.error_kind = Some(self.kind);
    }
}

impl From<String> for Failure {
    fn from(message: String) -> Self {
        Self::new(FailureKind::Precondition, message)
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message.fmt(out)
    }
}
