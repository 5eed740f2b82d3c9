//! Errors of the store's disk, by what can be done about them.

use crate::codec::Unreadable;
use crate::error::OpenError;
use model::DiskFault;
use std::io::ErrorKind::{InvalidData, UnexpectedEof};

/// An error of the disk, or of what is on it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Failure {
    /// The disk failed; its content may be intact.
    #[error(transparent)]
    Disk(DiskFault),
    /// A later release wrote it.
    #[error("unknown store format {0}")]
    Newer(u8),
    /// The disk's content is corrupt.
    #[error("{0}")]
    Damaged(String),
}

pub(crate) type Result<T> = std::result::Result<T, Failure>;

impl From<Unreadable> for Failure {
    fn from(why: Unreadable) -> Self {
        match why {
            Unreadable::Newer(version) => Self::Newer(version),
            Unreadable::Malformed(what) => Self::Damaged(what),
        }
    }
}

impl From<Failure> for OpenError {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Disk(fault) => Self::Disk(fault),
            Failure::Newer(version) => Self::Newer(version),
            Failure::Damaged(what) => Self::Corrupt(what),
        }
    }
}

impl From<std::io::Error> for Failure {
    fn from(error: std::io::Error) -> Self {
        match error.kind() {
            // The file was not written by redb, or is truncated.
            InvalidData | UnexpectedEof => Self::Damaged(error.to_string()),
            _ => Self::Disk((&error).into()),
        }
    }
}

/// Only what redb reports as corruption counts as damage, because a damaged store is set aside.
pub(crate) fn failed(error: impl Into<redb::Error>) -> Failure {
    match error.into() {
        redb::Error::Corrupted(what) => Failure::Damaged(what),
        redb::Error::Io(error) => error.into(),
        error => Failure::Disk(DiskFault::Failing(error.to_string())),
    }
}
