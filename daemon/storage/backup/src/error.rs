//! Errors of creating or reading a backup.

use rustic_core::RusticError;

/// A reason why a backup can't be made or read.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The place has no repository.
    #[error(
        "there is no backup repository at {0}: is its disk mounted there? To create a repository, run bramble backup init"
    )]
    NoRepository(String),
    /// The place has one already.
    #[error("a backup repository already exists at {0}")]
    Exists(String),
    /// It opens with another key.
    #[error(
        "this is not the key of the backup repository at {0}: use the key that was shown when the repository was created"
    )]
    WrongKey(String),
    /// A later release made it.
    #[error(
        "the backup repository at {0} has a format that is too new for this release: update the boards (bramble update) and try \
         again. Nothing was changed"
    )]
    Newer(String),
    /// The repository's files can't be read or written.
    #[error("the backup repository at {place}: {reason}")]
    Storage {
        /// The repository.
        place: String,
        /// The reason.
        reason: String,
    },
    /// The repository's board or server does not answer.
    #[error("the backup repository at {place}: {reason}")]
    Unreachable {
        /// The repository.
        place: String,
        /// The reason.
        reason: String,
    },
    /// Another job or restic holds a conflicting lock.
    #[error(
        "the backup repository at {place} is locked by {holder}: try again later. A stale lock expires after 30 minutes"
    )]
    Locked {
        /// The repository.
        place: String,
        /// The program that holds the lock.
        holder: String,
    },
    /// The work has to delete files, which the server does not allow.
    #[error(
        "the backup repository at {place} is append-only ({reason}): have the server's owner allow deleting for a while, and try again"
    )]
    AppendOnly {
        /// The repository.
        place: String,
        /// The server's refusal.
        reason: String,
    },
    /// Anything else.
    #[error("{0}")]
    Failed(String),
}

/// The explanation of an error of `rustic_core`, without its advice to users of another program.
pub(crate) fn explain(error: &RusticError) -> String {
    let text = error.display_log();
    let text = text.strip_prefix("Error: ").unwrap_or(&text);
    text.lines().collect::<Vec<_>>().join(" ")
}
