//! A snapshot's bytes, wherever they are.

use super::file::{Draft, SnapshotFile};
use bytes::Bytes;
use std::io::{Cursor, Read};

/// A snapshot's bytes: what [`super::write`] made of a view.
pub(crate) enum SnapshotData {
    /// In a file of its own.
    File(SnapshotFile),
    /// In a file that is not the store's yet: the leader has sent it.
    Received(Draft),
    /// One value of the database, as releases before format 2 write it.
    Value(Bytes),
}

impl SnapshotData {
    /// All of it, from the beginning.
    pub fn reader(&self) -> Box<dyn Read + Send> {
        match self {
            Self::File(file) | Self::Received(Draft { data: file, .. }) => Box::new(file.reader()),
            Self::Value(bytes) => Box::new(Cursor::new(bytes.clone())),
        }
    }

    /// Its length in bytes.
    pub fn size(&self) -> u64 {
        match self {
            Self::File(file) | Self::Received(Draft { data: file, .. }) => file.size,
            Self::Value(bytes) => bytes.len() as u64,
        }
    }
}
