//! Errors that users get, as in moby's package of that name.
//!
//! An error has a kind, which is its HTTP status, a message for people, and optionally a [`Reason`] for programs. All three survive the way
//! from where the error happens to the client. Callers decide by kind and reason, never by the message.

use serde::de::value::{self, StrDeserializer};
use serde::{Deserialize, Serialize};
use std::fmt::{self, Display};

/// The HTTP response header that carries the [`Reason`]. The body stays as Docker's clients know it.
pub const REASON_HEADER: &str = "bramble-reason";

/// Docker's message for an unknown route.
const PAGE_NOT_FOUND: &str = "page not found";
/// Docker's message for an update of a stale version. Swarm clients match it to retry.
const OUT_OF_SEQUENCE: &str = "rpc error: code = Unknown desc = update out of sequence";
/// The parts before and after the code in Go's rendering of a gRPC error.
const GRPC_PREFIX: (&str, &str) = ("rpc error: code = ", " desc = ");

/// An error, by its kind.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The request is invalid (400).
    #[error("{0}")]
    Invalid(String),
    /// The caller is not authenticated (401).
    #[error("{0}")]
    Unauthorized(String),
    /// The request is not permitted (403).
    #[error("{0}")]
    Forbidden(String),
    /// There is no such object (404).
    #[error("{0}")]
    NotFound(String),
    /// The object's state does not allow the request (409).
    #[error("{0}")]
    Conflict(String),
    /// The request is larger than allowed (413).
    #[error("{0}")]
    TooLarge(String),
    /// The request failed (500).
    #[error("{0}")]
    Internal(String),
    /// Bramble does not have this function (501).
    #[error("{0}")]
    Unimplemented(String),
    /// A retry may succeed (503).
    #[error("{0}")]
    Unavailable(String),
    /// An error of another variant, with a reason. To match a kind whatever its reason, use [`Self::kind`] or [`Self::status`].
    #[error("{1}")]
    Because(Reason, Box<Self>),
}

/// Why a request, a task or an update failed, for programs. The names are sent and stored: never change one.
///
/// State that earlier releases stored has no reasons, so a missing reason must lead to the harmless choice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    /// The daemon has no such route. This says nothing about the object in the path.
    UnknownRoute,
    /// Another object has the name or the ID.
    AlreadyExists,
    /// The request is valid, but the cluster's state does not allow it.
    FailedPrecondition,
    /// A service or a container uses the volume.
    VolumeInUse,
    /// The update is based on a stale version of the object.
    OutOfSequence,
    /// The name of the object is invalid.
    InvalidName,
    /// The server's URL is invalid.
    InvalidUrl,
    /// The user name is invalid, or missing.
    InvalidUser,
    /// The password, token or key is invalid, or missing.
    InvalidSecret,
    /// A mail address is invalid, or missing.
    InvalidMailAddress,
    /// The domain is invalid.
    InvalidDomain,
    /// The certificates to trust are invalid.
    InvalidRoot,
    /// The path in a Git repository is invalid, or has no compose file.
    InvalidPath,
    /// The Git repository has no such branch.
    UnknownBranch,
    /// The country of a Wi-Fi network is invalid, or missing.
    InvalidCountry,
    /// A server outside the cluster has refused the password or token.
    LoginRefused,
    /// A mount is invalid.
    InvalidMount,
    /// The source of a bind mount does not exist on the board.
    MissingBindSource,
    /// The image is not built for the board's processor.
    UnsupportedPlatform,
    /// The program does not exist in the container.
    ProgramNotFound,
    /// The program exists in the container, but can't be executed.
    ProgramNotExecutable,
    /// Neither a registry nor a board has the image.
    ImageNotFound,
    /// The registry refuses the image: it is private, or does not exist.
    PullDenied,
    /// The program exited with a code other than 0.
    NonZeroExit,
    /// The kernel killed the program for lack of memory.
    OutOfMemory,
    /// The program was stopped, because its health check failed.
    Unhealthy,
    /// No board can run the task.
    NoSuitableNode,
    /// The task waits out the backoff after a failure.
    Backoff,
    /// The task waits for a service or job that it depends on.
    WaitsForService,
    /// The task waits for its volumes or folders.
    WaitsForData,
    /// The task's board is setting up a network of the task.
    WaitsForNetwork,
    /// A share of the task can't be mounted now.
    WaitsForShare,
    /// The task's image is being downloaded. The task's error is the progress.
    Pulling,
    /// A task of the update failed.
    TaskFailed,
    /// The board is in no cluster, or is a worker that its cluster does not trust.
    NoClusterAccess,
    /// A reason of a later release.
    #[serde(other)]
    Unknown,
}

impl Reason {
    /// Parses a reason's name; none if this release does not know it.
    pub fn parse(name: &[u8]) -> Option<Self> {
        let name = std::str::from_utf8(name).ok()?;
        let reason = Self::deserialize(StrDeserializer::<value::Error>::new(name));
        reason.ok().filter(|reason| *reason != Self::Unknown)
    }
}

impl Display for Reason {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(out)
    }
}

impl Error {
    /// The request is invalid.
    pub fn invalid(text: impl Into<String>) -> Self {
        Self::Invalid(text.into())
    }

    /// One field of the request is invalid (400). Clients show the message at the field that the reason stands for.
    pub fn mistake(reason: Reason, text: impl Into<String>) -> Self {
        Self::invalid(text).because(reason)
    }

    /// The request failed with this error.
    pub fn internal(error: impl Display) -> Self {
        Self::Internal(error.to_string())
    }

    /// There is no such object, for example `service web`.
    pub fn not_found(object: impl Display) -> Self {
        Self::NotFound(format!("{object} not found"))
    }

    /// [`Reason::AlreadyExists`] (409).
    pub fn exists(text: impl Into<String>) -> Self {
        Self::Conflict(text.into()).because(Reason::AlreadyExists)
    }

    /// [`Reason::FailedPrecondition`] (400).
    pub fn precondition(text: impl Into<String>) -> Self {
        Self::invalid(text).because(Reason::FailedPrecondition)
    }

    /// [`Reason::OutOfSequence`] (500, as in Docker).
    pub fn out_of_sequence() -> Self {
        Self::internal(OUT_OF_SEQUENCE).because(Reason::OutOfSequence)
    }

    /// [`Reason::UnknownRoute`] (404).
    pub fn unknown_route() -> Self {
        Self::NotFound(PAGE_NOT_FOUND.to_owned()).because(Reason::UnknownRoute)
    }

    /// Sets the reason, if one is given.
    #[must_use]
    pub fn because(self, reason: impl Into<Option<Reason>>) -> Self {
        match (reason.into(), self) {
            (None, error) => error,
            (Some(reason), Self::Because(_, kind)) => Self::Because(reason, kind),
            (Some(reason), kind) => Self::Because(reason, Box::new(kind)),
        }
    }

    /// The reason, if the error has one.
    pub fn reason(&self) -> Option<Reason> {
        match self {
            Self::Because(reason, _) => Some(*reason),
            _ => None,
        }
    }

    /// True if the error has this reason.
    pub fn is(&self, reason: Reason) -> bool {
        self.reason() == Some(reason)
    }

    /// The error without its reason.
    pub fn kind(&self) -> &Self {
        match self {
            Self::Because(_, kind) => kind.kind(),
            kind => kind,
        }
    }

    /// The HTTP status.
    pub fn status(&self) -> u16 {
        match self {
            Self::Invalid(_) => 400,
            Self::Unauthorized(_) => 401,
            Self::Forbidden(_) => 403,
            Self::NotFound(_) => 404,
            Self::Conflict(_) => 409,
            Self::TooLarge(_) => 413,
            Self::Internal(_) => 500,
            Self::Unimplemented(_) => 501,
            Self::Unavailable(_) => 503,
            Self::Because(_, kind) => kind.status(),
        }
    }

    /// An error of the kind that an HTTP status stands for.
    pub fn from_status(status: u16, text: String) -> Self {
        match status {
            400 => Self::Invalid(text),
            401 => Self::Unauthorized(text),
            403 => Self::Forbidden(text),
            404 => Self::NotFound(text),
            409 => Self::Conflict(text),
            413 => Self::TooLarge(text),
            501 => Self::Unimplemented(text),
            429 | 503 => Self::Unavailable(text),
            _ => Self::Internal(text),
        }
    }

    /// Decodes an error response of the Engine API: its status, its [`REASON_HEADER`] and its body, `{"message": …}`.
    pub fn from_answer(status: u16, reason: Option<&[u8]>, body: &[u8]) -> Self {
        let body: serde_json::Value = serde_json::from_slice(body).unwrap_or_default();
        let message = body["message"].as_str();
        let reason = match (reason, status, message) {
            (Some(name), ..) => Reason::parse(name),
            // Docker sends no header. These two messages are fixed parts of Docker's API.
            (None, 404, Some(PAGE_NOT_FOUND)) => Some(Reason::UnknownRoute),
            (None, 500, Some(OUT_OF_SEQUENCE)) => Some(Reason::OutOfSequence),
            (None, ..) => None,
        };
        let text = message.map_or_else(
            || format!("the Engine API answered with status {status}"),
            str::to_owned,
        );
        Self::from_status(status, text).because(reason)
    }

    /// Renders an error of the managers as Docker does on the swarm's routes, where it passes on swarmkit's gRPC errors.
    #[must_use]
    pub fn with_grpc_prefix(self) -> Self {
        let code = match self.kind() {
            _ if self.is(Reason::AlreadyExists) => "AlreadyExists",
            _ if self.is(Reason::FailedPrecondition) => "FailedPrecondition",
            Self::Invalid(_) => "InvalidArgument",
            Self::Unimplemented(_) => "Unimplemented",
            _ => return self,
        };
        let (before, after) = GRPC_PREFIX;
        Self::from_status(self.status(), format!("{before}{code}{after}{self}")).because(self.reason())
    }
}

/// Removes gRPC prefixes from a message for display. Messages of containerd have them too.
pub fn without_grpc_prefixes(mut text: String) -> String {
    let (before, after) = GRPC_PREFIX;
    while let Some(start) = text.find(before)
        && let Some(length) = text[start..].find(after)
    {
        text.replace_range(start..start + length + after.len(), "");
    }
    text
}

impl From<std::io::Error> for Error {
    fn from(error: std::io::Error) -> Self {
        use std::io::ErrorKind;
        match error.kind() {
            ErrorKind::NotFound => Self::NotFound(error.to_string()),
            ErrorKind::ReadOnlyFilesystem | ErrorKind::PermissionDenied => Self::Forbidden(error.to_string()),
            _ => Self::Internal(error.to_string()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn decode(status: u16, reason: Option<&str>, message: &str) -> Error {
        let body = serde_json::json!({ "message": message }).to_string();
        Error::from_answer(status, reason.map(str::as_bytes), body.as_bytes())
    }

    #[test]
    fn an_error_keeps_its_kind_between_boards() {
        for status in [400, 401, 403, 404, 409, 413, 500, 501, 503] {
            let error = decode(status, None, "why");
            assert_eq!((error.status(), error.to_string().as_str()), (status, "why"));
        }
        assert_eq!(Error::from_answer(418, None, b"tea").status(), 500);
    }

    #[test]
    fn the_reason_comes_from_the_header_whatever_the_message() {
        assert_eq!(Reason::UnknownRoute.to_string(), "unknown-route");
        assert!(decode(404, Some("unknown-route"), "reworded").is(Reason::UnknownRoute));
        assert_eq!(
            decode(404, None, "volume \"page not found\" not found").reason(),
            None
        );
    }

    #[test]
    fn a_reason_of_a_later_release_is_ignored() {
        assert_eq!(decode(409, Some("new"), "why"), Error::Conflict("why".to_owned()));
        assert_eq!(
            serde_json::from_str::<Reason>("\"new\"").unwrap(),
            Reason::Unknown
        );
    }

    #[test]
    fn dockers_fixed_messages_need_no_header() {
        assert_eq!(decode(404, None, "page not found"), Error::unknown_route());
        let stale = "rpc error: code = Unknown desc = update out of sequence";
        assert_eq!(decode(500, None, stale), Error::out_of_sequence());
    }

    #[test]
    fn the_grpc_prefix_changes_only_the_message() {
        for (error, code) in [
            (Error::invalid("why"), "InvalidArgument"),
            (
                Error::invalid("why").because(Reason::InvalidName),
                "InvalidArgument",
            ),
            (Error::precondition("why"), "FailedPrecondition"),
            (Error::exists("why"), "AlreadyExists"),
            (Error::Unimplemented("why".to_owned()), "Unimplemented"),
        ] {
            let shown = error.clone().with_grpc_prefix();
            assert_eq!(shown.to_string(), format!("rpc error: code = {code} desc = why"));
            assert_eq!((shown.status(), shown.reason()), (error.status(), error.reason()));
            assert_eq!(
                without_grpc_prefixes(format!("creating a: {shown}")),
                "creating a: why"
            );
        }
        for error in [Error::not_found("node a"), Error::out_of_sequence()] {
            assert_eq!(error.clone().with_grpc_prefix(), error);
        }
    }
}
