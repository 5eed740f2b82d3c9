//! The error of an operation's rule.

use management::{FailureKind, OperationStatus};
use std::fmt;

/// An error with its kind. A plain message is a check that has failed.
#[derive(Clone, Debug)]
pub(super) struct Failure {
    pub kind: FailureKind,
    pub message: String,
}

impl Failure {
    pub fn new(kind: FailureKind, message: impl Into<String>) -> Self {
        let message = message.into();
        Self { kind, message }
    }

    pub fn timeout(message: impl Into<String>) -> Self {
        Self::new(FailureKind::Timeout, message)
    }

    /// Makes this the operation's error. An operation that commits with an error ends as incomplete.
    pub fn record(self, status: &mut OperationStatus) {
        (status.error, status.error_kind) = (Some(self.message), Some(self.kind));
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
