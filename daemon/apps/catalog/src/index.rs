//! The layout of a copy: entries as JSON and icons; then the index; then the index's position in 8 bytes.
//!
//! The index has a line for each app: its name, a tab, and its [`Row`] as JSON.

use crate::copy_writer::CopyWriter;
use management::catalog::Listing;
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _, Seek as _, SeekFrom, Write as _};

/// The position and the length of some bytes in a copy.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Span(u64, u64);

#[derive(Serialize, Deserialize)]
pub(crate) struct Row {
    pub listing: Listing,
    /// None for a broken entry, whose listing has the reason as its obstacle.
    pub entry: Option<Span>,
    pub icon: Option<Span>,
}

impl Span {
    pub fn write(copy: &mut CopyWriter, bytes: &[u8]) -> io::Result<Self> {
        let span = Self(copy.position(), bytes.len() as u64);
        copy.write_all(bytes)?;
        Ok(span)
    }

    pub fn read(self, mut copy: &File) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        copy.seek(SeekFrom::Start(self.0))?;
        copy.take(self.1).read_to_end(&mut bytes)?;
        Ok(bytes)
    }
}

pub(crate) fn write(copy: &mut CopyWriter, rows: impl Iterator<Item = Row>) -> io::Result<()> {
    let start = copy.position();
    for row in rows {
        let line = format!("{}\t{}\n", row.listing.name, serde_json::to_string(&row)?);
        copy.write_all(line.as_bytes())?;
    }
    copy.write_all(&start.to_le_bytes())
}

/// Visits all rows, or those with this name.
pub(crate) fn scan(mut copy: &File, only: Option<&str>, visit: &mut dyn FnMut(Row)) -> io::Result<()> {
    let (end, mut start) = (copy.seek(SeekFrom::End(-8))?, [0; 8]);
    copy.read_exact(&mut start)?;
    let start = copy.seek(SeekFrom::Start(u64::from_le_bytes(start)))?;
    for line in BufReader::new(copy.take(end.saturating_sub(start))).lines() {
        let line = line?;
        let (name, row) = line.split_once('\t').ok_or(io::ErrorKind::InvalidData)?;
        if only.is_none_or(|only| only == name) {
            visit(serde_json::from_str(row)?);
        }
    }
    Ok(())
}
