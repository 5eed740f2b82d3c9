//! Snapshots: the whole store as of one log entry, so that the log before it can go.
//!
//! ```text
//!  view ──→ pieces, sealed one by one, in a file ──→ the database names the file ──→ the log is purged
//!                          └──→ piece by piece to a manager that lags ──→ its own file ──→ its view
//! ```
//! A store may have a hundred megabytes, and a board one gigabyte of memory: nothing here holds more than a few pieces, and none
//! of it runs on the thread that commits.

mod file;
#[cfg(test)]
mod file_tests;
mod message;
mod receive;
mod schedule;
mod send;

pub(crate) use file::{Draft, Files};
pub(crate) use message::Piece;
pub(crate) use receive::Receiver;
pub(crate) use schedule::{limit_log, take_when_due};
pub(crate) use send::send;

use crate::codec::Unreadable;
use crate::failure::Result;
use bytes::Bytes;
use file::SnapshotFile;
use state::{Format, View};
use std::io::{Cursor, Read, Write as _};

/// A snapshot's bytes: what [`write()`] made of a view.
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

/// Writes a view to a new file. Blocks.
pub(crate) fn write(files: &Files, view: &View) -> Result<Draft> {
    let mut writer = files.create()?;
    writer.write_all(&[view.format() as u8])?;
    state::write_view(view, &mut writer).map_err(std::io::Error::from)?;
    Ok(writer.finish()?)
}

/// Reads the view that a snapshot holds. What is the same in `before` is in memory once. Blocks.
pub(crate) fn read(mut reader: impl Read, before: &View) -> Result<View> {
    let mut version = [0];
    reader.read_exact(&mut version)?;
    if Format::from_byte(version[0]).is_none() {
        return Err(Unreadable::Newer(version[0]).into());
    }
    Ok(state::read_view(&mut reader, before).map_err(std::io::Error::from)?)
}
