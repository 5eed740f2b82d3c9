//! A file of records that are written in place, each whole or not at all.
//!
//! A record takes whole blocks, so a torn write can't damage an earlier record, and a sync has no metadata to commit. Each *lap* overwrites the
//! file from its start. The caller encodes the records, and must be able to tell those of the current lap from leftovers.

use nix::fcntl::{PosixFadviseAdvice, posix_fadvise};
use std::fs::File;
use std::io::{self, Read as _, Seek as _};
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::Path;

/// The unit of writes, in bytes.
pub const BLOCK: usize = 4 << 10;

/// An open journal. Calls block.
pub struct Journal {
    file: File,
    size: usize,
    /// The offset of the next record.
    end: usize,
}

/// The readable records of a lap.
pub struct Lap<T> {
    /// In the order of their writes.
    pub records: Vec<T>,
    /// The offset of the first unreadable record that has a successor. A torn last record is no damage: its write was never confirmed.
    pub damaged_at: Option<usize>,
}

impl Journal {
    /// Opens or creates a file of at most `size` bytes, at the start of a lap. [`Self::read`] finds the end of an existing lap.
    ///
    /// # Errors
    /// If the card can't be written.
    pub fn open(path: &Path, size: usize) -> io::Result<Self> {
        let mut options = File::options();
        options.read(true).write(true).create(true).truncate(false);
        let file = options.mode(crate::PRIVATE).open(path)?;
        match (file.metadata()?.len(), path.parent()) {
            (0, Some(folder)) => File::open(folder)?.sync_all()?,
            // A killed daemon may have left a record that is not on the card yet.
            _ => file.sync_data()?,
        }
        let journal = Self { file, size, end: 0 };
        // After a failed sync, the page cache holds data that never reached the card.
        journal.drop_cache();
        Ok(journal)
    }

    /// Reads the lap. `decode` gets an offset and the bytes from there on, and returns the record that begins there with its padded length.
    ///
    /// # Errors
    /// If the card can't be read.
    pub fn read<T>(
        &mut self,
        mut decode: impl FnMut(usize, &[u8]) -> Option<(T, usize)>,
    ) -> io::Result<Lap<T>> {
        let mut bytes = Vec::new();
        self.file.rewind()?;
        (&self.file).take(self.size as u64).read_to_end(&mut bytes)?;
        self.drop_cache();
        let mut lap = Lap {
            records: Vec::new(),
            damaged_at: None,
        };
        let mut offset = 0;
        self.end = 0;
        while offset < bytes.len() {
            let Some((record, length)) = decode(offset, &bytes[offset..]) else {
                offset = (offset + 1).next_multiple_of(BLOCK);
                continue;
            };
            if offset != self.end {
                lap.damaged_at.get_or_insert(self.end);
            }
            lap.records.push(record);
            offset += length.max(1);
            self.end = offset;
        }
        Ok(lap)
    }

    /// The offset of the next record.
    pub fn end(&self) -> usize {
        self.end
    }

    /// True if the lap has room for so many bytes.
    pub fn has_room(&self, bytes: usize) -> bool {
        self.end + bytes <= self.size
    }

    /// Writes and syncs a record, which is padded to whole blocks. False if the lap has no room for it.
    ///
    /// # Errors
    /// If the card can't be written. The lap is over then, so that no record follows what the failure has left.
    pub fn append(&mut self, record: &[u8]) -> io::Result<bool> {
        self.append_with(record, |write| write())
    }

    /// As [`Self::append`], for a caller that can free space: `attempt` gets the write, and may repeat it.
    ///
    /// # Errors
    /// Those of [`Self::append`] and of `attempt`.
    pub fn append_with<E: From<io::Error>>(
        &mut self,
        record: &[u8],
        attempt: impl FnOnce(&dyn Fn() -> io::Result<()>) -> Result<(), E>,
    ) -> Result<bool, E> {
        if !self.has_room(record.len()) {
            return Ok(false);
        }
        let offset = std::mem::replace(&mut self.end, self.size);
        attempt(&|| self.file.write_all_at(record, offset as u64))?;
        self.file.sync_data()?;
        self.end = offset + record.len();
        Ok(true)
    }

    /// Takes no more records in this lap.
    pub fn end_lap(&mut self) {
        self.end = self.size;
    }

    /// Writes the next record at the start of the file.
    pub fn begin_lap(&mut self) {
        self.end = 0;
        self.drop_cache();
    }

    /// The kernel caches several blocks in one folio, and would count all of them as written with each record.
    fn drop_cache(&self) {
        let _ = posix_fadvise(&self.file, 0, 0, PosixFadviseAdvice::POSIX_FADV_DONTNEED);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lap_ends_when_it_is_full_or_a_write_has_failed() {
        let folder = tempfile::tempdir().unwrap();
        let mut journal = Journal::open(&folder.path().join("journal"), 2 * BLOCK).unwrap();
        let appended = [1, 2, 3].map(|byte| journal.append(&[byte; BLOCK]).unwrap());
        assert_eq!(appended, [true, true, false]);

        journal.begin_lap();
        let failed = journal.append_with(&[4; BLOCK], |write| write().and(Err(io::Error::other("torn"))));
        assert!(failed.is_err());
        assert!(!journal.append(&[5; BLOCK]).unwrap());
        let lap = journal.read(|_, bytes| Some((bytes[0], BLOCK))).unwrap();
        assert_eq!(lap.records, [4, 2]);
    }
}
