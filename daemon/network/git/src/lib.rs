//! Reads the newest commit of a branch from any Git server, by the smart HTTP protocol. Nothing is written to the card.
//!
//! ```text
//! remote     the two requests
//! protocol   the list of branches; the request for one commit without history
//! pack       the objects in the answer
//! tree       the commit's files
//! ```
//! The boards have no git, and Git libraries fetch into a repository on disk. This crate must not know what the files mean.

mod pack;
mod protocol;
mod remote;
#[cfg(test)]
mod tests;
mod tree;

pub use protocol::Head;
pub use remote::Remote;
pub use tree::{Commit, File};

/// Why a repository could not be read. Messages are phrases for the owner, without the URL and the token.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The server does not accept the token.
    #[error("the server refuses the token: it may have expired, or lack the right to read")]
    TokenRefused,
    /// No branch was named, and the repository has no default.
    #[error("the repository has no default branch: push a commit, or name a branch")]
    NoDefaultBranch,
    /// The repository lacks this branch.
    #[error("the repository has no branch {0}")]
    NoBranch(String),
    /// Anything else.
    #[error("{0}")]
    Failed(String),
}

impl From<String> for Error {
    fn from(text: String) -> Self {
        Self::Failed(text)
    }
}

impl From<&str> for Error {
    fn from(text: &str) -> Self {
        Self::Failed(text.to_owned())
    }
}

/// The parsers' errors are only phrases.
type Result<T, E = String> = std::result::Result<T, E>;

const DAMAGED: &str = "the server has sent a damaged or incomplete commit";
const TOO_LARGE: &str = "the repository is too large: keep the app's files in a smaller repository or branch";

fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits
        .filter_map(|digit| char::from_digit(digit.into(), 16))
        .collect()
}

/// The beginning of a server's text, as one line.
fn printable(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    let line = text.lines().next().unwrap_or_default();
    line.chars()
        .filter(|letter| !letter.is_control())
        .take(120)
        .collect()
}
