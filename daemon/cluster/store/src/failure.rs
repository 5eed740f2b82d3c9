//! Errors of the store's disk, by what can be done about them.

use crate::codec::Unreadable;
use crate::error::OpenError;
use model::DiskFault;
use std::io::ErrorKind::{InvalidData, UnexpectedEof};

/// An error of the disk, or of what is on it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Failure {
    /// The disk failed; what is on it may be well.
    #[error(transparent)]
    Disk(DiskFault),
    /// A later release wrote it.
    #[error("unknown store format {0}")]
    Newer(u8),
    /// The disk's content makes no sense.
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
            // Of a file that redb did not write, or that was cut short.
            InvalidData | UnexpectedEof => Self::Damaged(error.to_string()),
            _ => Self::Disk((&error).into()),
        }
    }
}

/// Only what redb is sure of counts as damage: a store that is taken for damaged is set aside.
pub(crate) fn failed(error: impl Into<redb::Error>) -> Failure {
    match error.into() {
        redb::Error::Corrupted(what) => Failure::Damaged(what),
        redb::Error::Io(error) => error.into(),
        error => Failure::Disk(DiskFault::Failing(error.to_string())),
    }
}
