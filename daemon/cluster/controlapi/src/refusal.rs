//! Refusals of requests.

/// The reason why a request is not carried out, in Swarm's words where users know them. The kinds are gRPC's, which Docker's
/// engine prints and turns into HTTP codes.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// No such object (404).
    #[error("{0} not found")]
    NotFound(String),
    /// The request can't be right (400).
    #[error("rpc error: code = InvalidArgument desc = {0}")]
    Invalid(String),
    /// Something has the name already (409).
    #[error("rpc error: code = AlreadyExists desc = {0}")]
    Exists(String),
    /// Of standalone containers, in the words of Docker's engine itself (409).
    #[error("{0}")]
    Conflict(String),
    /// Not allowed, in the words of Docker's engine itself (403).
    #[error("{0}")]
    Forbidden(String),
    /// Right, but not as things are (400).
    #[error("rpc error: code = FailedPrecondition desc = {0}")]
    Precondition(String),
    /// Made from a version that is not the newest (500, as Docker answers).
    #[error("rpc error: code = Unknown desc = update out of sequence")]
    OutOfSequence,
    /// Not built, or not on this board (501).
    #[error("rpc error: code = Unimplemented desc = {0}")]
    Unimplemented(String),
    /// Not now (503).
    #[error("{0}")]
    Unavailable(String),
    /// A fault of ours (500).
    #[error("{0}")]
    Internal(String),
}

impl Refusal {
    /// The request can't be right.
    pub fn invalid(text: impl Into<String>) -> Self {
        Self::Invalid(text.into())
    }

    /// The spec of a container can't be right.
    pub(crate) fn container_spec(text: impl std::fmt::Display) -> Self {
        Self::Invalid(format!("ContainerSpec: {text}"))
    }

    /// A fault of ours.
    pub(crate) fn internal(error: impl std::fmt::Display) -> Self {
        Self::Internal(error.to_string())
    }

    /// The text without the words that clients expect before it.
    pub fn text(self) -> String {
        match self {
            Self::Invalid(text) | Self::Precondition(text) | Self::Exists(text) => text,
            other => other.to_string(),
        }
    }

    /// Right, but not as things are.
    pub fn precondition(text: impl Into<String>) -> Self {
        Self::Precondition(text.into())
    }
}

impl From<state::Conflict> for Refusal {
    fn from(conflict: state::Conflict) -> Self {
        match conflict {
            state::Conflict::Stale(_) => Self::OutOfSequence,
            state::Conflict::Missing(key) => Self::NotFound(key.to_string()),
            conflict @ (state::Conflict::Exists(_) | state::Conflict::NameTaken(_)) => {
                Self::Exists(conflict.to_string())
            }
        }
    }
}
