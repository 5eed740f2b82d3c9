//! The journal: a small file that takes the newest log entries until the database takes them all at once.
//!
//! A commit of the database writes about eight pages, whatever it holds. A record of the journal writes only its own blocks, in place, so the
//! file system has no metadata to commit either.
//!
//! ```text
//! file    record, record, …              each begins at a block
//! record  length, sealed values          bound to the lap and the offset
//! value   key, length, bytes             the bytes are sealed as the database will hold them
//! ```
//! The database names the current lap, a random number. The transaction that takes the values names a new lap, which voids all records.

use crate::failure::{Failure, Result};
use crate::reserve::Reserve;
use crate::seal::{self, Seal};
use atomicfile::journal::{self, BLOCK};
use bytes::{Buf as _, BufMut as _};
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

/// The file's name, beside the database.
pub(crate) const FILE: &str = "raft.journal";
/// The file's largest size, in bytes. Its values are in memory too.
const SIZE: usize = 64 * BLOCK;
/// The key of the commit index. Other keys are indexes of entries.
pub(super) const COMMITTED: u64 = u64::MAX;

/// Sealed values by key.
pub(super) type Values = BTreeMap<u64, Vec<u8>>;

/// An open journal. Calls block.
pub(super) struct Journal {
    file: journal::Journal,
    seal: Arc<dyn Seal>,
    reserve: Arc<Reserve>,
    lap: u64,
    values: Values,
}

/// Refuses a journal that is missing or blank although the database names a lap. It would read as an empty lap, and the store would
/// silently lack acknowledged entries.
pub(super) fn check_not_lost(dir: &Path) -> Result<()> {
    let is_lost = match std::fs::read(dir.join(FILE)) {
        // A single block may be the torn first record.
        Ok(bytes) => bytes.len() > BLOCK && bytes.iter().all(|byte| *byte == 0),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => true,
        Err(error) => return Err(error.into()),
    };
    if is_lost {
        return Err(Failure::Damaged("the journal is missing or blank".to_owned()));
    }
    Ok(())
}

impl Journal {
    /// Opens or creates the file in `dir`, and reads the records of a lap.
    pub fn open(dir: &Path, seal: Arc<dyn Seal>, reserve: Arc<Reserve>, lap: u64) -> Result<Self> {
        let mut file = journal::Journal::open(&dir.join(FILE), SIZE)?;
        let found = file.read(|offset, bytes| {
            let mut rest = bytes;
            let record = seal.open(&place(lap, offset), take_bytes(&mut rest)?)?;
            Some((
                (offset, record),
                (bytes.len() - rest.len()).next_multiple_of(BLOCK),
            ))
        })?;
        let damaged = |offset| Failure::Damaged(format!("the journal is damaged at byte {offset}"));
        if let Some(offset) = found.damaged_at {
            return Err(damaged(offset));
        }
        let mut values = Values::new();
        for (offset, record) in found.records {
            values.extend(decode(&record).ok_or_else(|| damaged(offset))?);
        }
        Ok(Self {
            file,
            seal,
            reserve,
            lap,
            values,
        })
    }

    /// The values that the database lacks.
    pub fn values(&self) -> &Values {
        &self.values
    }

    /// Durably takes the values out of `values`. Returns false and leaves them there if they don't fit.
    pub fn append(&mut self, values: &mut Values) -> Result<bool> {
        if !self
            .file
            .has_room(values.values().map(Vec::len).sum::<usize>() + 1)
        {
            return Ok(false);
        }
        let sealed = seal::seal(&*self.seal, &place(self.lap, self.file.end()), &encode(values))?;
        let mut record = Vec::new();
        put_bytes(&mut record, &sealed);
        record.resize(record.len().next_multiple_of(BLOCK), 0);
        if !self.file.append_with(&record, |write| self.reserve.with(write))? {
            return Ok(false);
        }
        self.reserve.fill();
        self.values.append(values);
        Ok(true)
    }

    /// Takes no more records in this lap.
    pub fn end_lap(&mut self) {
        self.file.end_lap();
    }

    /// Begins the lap that the database has named with the transaction that took the values.
    pub fn begin_lap(&mut self, lap: u64) {
        self.lap = lap;
        self.values.clear();
        self.file.begin_lap();
    }
}

/// The associated data of a record's seal.
fn place(lap: u64, offset: usize) -> Vec<u8> {
    format!("journal {lap} {offset}.").into_bytes()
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
