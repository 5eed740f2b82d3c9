//! The journal: a small file that takes the newest log entries until the database takes them all at once.
//!
//! A commit of the database writes about eight pages, whatever it holds. A record of the journal writes only its own blocks, in place, so the
//! file system has no metadata to commit either.
//!
//! ```text
//! file    record, record, …              each begins at a block, so a torn write can't damage an earlier record
//! record  length, sealed values          bound to the lap and the offset
//! value   key, length, bytes             the bytes are sealed as the database will hold them
//! ```
//! The database names the current lap, a random number. The transaction that takes the values names a new lap, which voids all records.

use crate::failure::{Failure, Result};
use crate::reserve::Reserve;
use crate::seal::{self, Seal};
use bytes::{Buf as _, BufMut as _};
use nix::fcntl::{PosixFadviseAdvice, posix_fadvise};
use std::collections::BTreeMap;
use std::fs::{File, OpenOptions};
use std::io::Read as _;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::Path;
use std::sync::Arc;

/// The file's name, beside the database.
pub(crate) const FILE: &str = "raft.journal";
/// The unit of writes, in bytes.
const BLOCK: usize = 4 << 10;
/// The file's largest size, in bytes. Its values are in memory too.
const SIZE: usize = 64 * BLOCK;
/// The key of the commit index. Other keys are indexes of entries.
pub(super) const COMMITTED: u64 = u64::MAX;

/// Sealed values by key.
pub(super) type Values = BTreeMap<u64, Vec<u8>>;

/// An open journal. Calls block.
pub(super) struct Journal {
    file: File,
    seal: Arc<dyn Seal>,
    reserve: Arc<Reserve>,
    lap: u64,
    /// The offset of the next record.
    end: usize,
    values: Values,
}

impl Journal {
    /// Opens or creates the file in `dir`, and reads the records of a lap.
    pub fn open(dir: &Path, seal: Arc<dyn Seal>, reserve: Arc<Reserve>, lap: u64) -> Result<Self> {
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(false);
        let file = options.mode(0o600).open(dir.join(FILE))?;
        File::open(dir)?.sync_all()?;
        // A killed daemon may have left a record that is not on the card yet.
        file.sync_data()?;
        let mut journal = Self {
            file,
            seal,
            reserve,
            lap,
            end: 0,
            values: Values::new(),
        };
        // After a failed sync, the page cache holds data that never reached the card.
        journal.drop_cache();
        let mut bytes = Vec::new();
        (&journal.file).take(SIZE as u64).read_to_end(&mut bytes)?;
        journal.drop_cache();
        journal.recover(&bytes)?;
        Ok(journal)
    }

    /// Only the last record may be unreadable: a power cut tore it before it was acknowledged.
    fn recover(&mut self, bytes: &[u8]) -> Result<()> {
        for offset in (0..bytes.len()).step_by(BLOCK) {
            let mut rest = &bytes[offset..];
            let opened = take_bytes(&mut rest).and_then(|sealed| self.seal.open(&self.place(offset), sealed));
            let Some(record) = opened else { continue };
            let values = decode(&record).filter(|_| offset == self.end);
            let damaged = || Failure::Damaged(format!("the journal is damaged at byte {}", self.end));
            self.values.extend(values.ok_or_else(damaged)?);
            self.end = (bytes.len() - rest.len()).next_multiple_of(BLOCK);
        }
        Ok(())
    }

    /// The values that the database lacks.
    pub fn values(&self) -> &Values {
        &self.values
    }

    /// Durably takes the values out of `values`. Returns false and leaves them there if they don't fit.
    pub fn append(&mut self, values: &mut Values) -> Result<bool> {
        if self.end + values.values().map(Vec::len).sum::<usize>() >= SIZE {
            return Ok(false);
        }
        let sealed = seal::seal(&*self.seal, &self.place(self.end), &encode(values))?;
        let mut record = Vec::new();
        put_bytes(&mut record, &sealed);
        record.resize(record.len().next_multiple_of(BLOCK), 0);
        if self.end + record.len() > SIZE {
            return Ok(false);
        }
        // Whatever a failure leaves in the file, no record follows it.
        let offset = std::mem::replace(&mut self.end, SIZE);
        self.reserve
            .with(|| self.file.write_all_at(&record, offset as u64))?;
        self.file.sync_data()?;
        self.reserve.fill();
        self.end = offset + record.len();
        self.values.append(values);
        Ok(true)
    }

    /// Takes no more records in this lap.
    pub fn end_lap(&mut self) {
        self.end = SIZE;
    }

    /// Begins the lap that the database has named with the transaction that took the values.
    pub fn begin_lap(&mut self, lap: u64) {
        (self.lap, self.end) = (lap, 0);
        self.values.clear();
        self.drop_cache();
    }

    /// The kernel caches several blocks in one folio, and would count all of them as written with each record.
    fn drop_cache(&self) {
        let _ = posix_fadvise(&self.file, 0, 0, PosixFadviseAdvice::POSIX_FADV_DONTNEED);
    }

    /// The associated data of a record's seal.
    fn place(&self, offset: usize) -> Vec<u8> {
        format!("journal {} {offset}.", self.lap).into_bytes()
    }
}

fn encode(values: &Values) -> Vec<u8> {
    let mut record = Vec::new();
    for (key, value) in values {
        record.put_u64(*key);
        put_bytes(&mut record, value);
    }
    record
}

fn decode(mut record: &[u8]) -> Option<Values> {
    let mut values = Values::new();
    while !record.is_empty() {
        let key = record.try_get_u64().ok()?;
        values.insert(key, take_bytes(&mut record)?.to_vec());
    }
    Some(values)
}

/// Writes bytes after their length. They are shorter than the file.
fn put_bytes(to: &mut Vec<u8>, bytes: &[u8]) {
    to.put_u32(u32::try_from(bytes.len()).unwrap_or(u32::MAX));
    to.put_slice(bytes);
}

fn take_bytes<'a>(from: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::try_from(from.try_get_u32().ok()?).ok()?;
    from.split_off(..length)
}
