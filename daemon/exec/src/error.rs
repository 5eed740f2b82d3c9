//! Errors of running a task.

use model::errdefs::{self, Reason};

/// A failed effect. The task machine needs to know whether to retry, and the container's exit code.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The step is retried after a pause, and the task keeps its state (registry unreachable, containerd restarting).
    #[error("{0}")]
    Temporary(String),
    /// The task is rejected (before it started) or failed.
    #[error("{0}")]
    Fatal(String),
    /// Fatal, with a reason for the task's status.
    #[error("{1}")]
    Because(Reason, String),
    /// There is no such container: success for a removal, failure otherwise.
    #[error("no such container: {0}")]
    NotFound(String),
    /// The container ran and exited with a code other than 0.
    #[error("task: non-zero exit ({code}){}", cause.as_ref().map(|(_, text)| format!(": {text}")).unwrap_or_default())]
    Exit {
        /// The code; 128 + signal if the container was killed.
        code: i64,
        /// Why the program was killed or stopped, and the details for the message.
        cause: Option<(Reason, String)>,
    },
    /// The agent is stopping, or the task's desired state has changed.
    #[error("cancelled")]
    Cancelled,
}

impl Error {
    /// True if a retry may succeed.
    pub fn is_temporary(&self) -> bool {
        matches!(self, Self::Temporary(_))
    }

    /// The reason for programs, if the error has one.
    pub fn reason(&self) -> Option<Reason> {
        match self {
            Self::Because(reason, _) => Some(*reason),
            Self::Exit { cause, .. } => {
                Some(cause.as_ref().map_or(Reason::NonZeroExit, |(reason, _)| *reason))
            }
            _ => None,
        }
    }
}

/// For users' requests: the daemon responds at once, and retrying is up to the client.
impl From<Error> for errdefs::Error {
    fn from(error: Error) -> Self {
        match error {
            Error::NotFound(text) => Self::NotFound(text),
            Error::Temporary(text) => Self::Unavailable(text),
            error => Self::internal(&error).because(error.reason()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_learn_whether_to_retry_and_the_reason() {
        let sent = |error: Error| {
            let error = errdefs::Error::from(error);
            (error.status(), error.reason())
        };
        assert_eq!(sent(Error::Temporary(String::new())), (503, None));
        assert_eq!(sent(Error::Fatal(String::new())), (500, None));
        let reason = Reason::MissingBindSource;
        assert_eq!(sent(Error::Because(reason, String::new())), (500, Some(reason)));
    }
}
