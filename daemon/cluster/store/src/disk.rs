//! The database: log entries, and a few facts (the vote, and what was purged, committed and kept in a snapshot), all sealed. The newest entries are in
//! the [`journal`] beside it.

mod entries;
mod journal;
mod snapshot;
mod thread;

#[cfg(test)]
pub(crate) use journal::FILE as JOURNAL_FILE;
pub(crate) use thread::DiskThread;

use crate::codec;
use crate::error::OpenError;
use crate::failure::{Failure, Result, failed};
use crate::reserve::{self, Reserve};
use crate::seal::{self, Seal};
use crate::snapshot::Files;
use crate::types::{LogId, Vote};
use journal::{COMMITTED, Journal, Values};
use parking_lot::Mutex;
use redb::{
    CompactionMode, Database, ReadableDatabase as _, ReadableTable as _, TableDefinition, WriteTransaction,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

const LOG: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("log");
const FACTS: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("facts");

/// The format of the store's folder whose snapshots are files of their own.
pub const SNAPSHOT_FILES: u32 = 2;
/// The format that adds the journal, and compresses entries.
pub const JOURNAL: u32 = 3;
/// The fact that names the journal's lap.
const LAP: &str = "journal";

/// Memory for pages of the file, in bytes. Entries are read again only for a manager that lags; the kernel caches the file anyway,
/// and redb's cache would grow with the log.
const CACHE: usize = 512 << 10;
/// A file larger than this is compacted when it is opened if most of it is free, in bytes.
const COMPACT_ABOVE: u64 = 32 << 20;

/// The database. Calls block.
#[derive(Clone)]
pub(crate) struct Disk {
    database: Arc<Database>,
    seal: Arc<dyn Seal>,
    dir: PathBuf,
    reserve: Arc<Reserve>,
    /// None in a store of an earlier format.
    journal: Arc<Mutex<Option<Journal>>>,
    /// Snapshots' files, beside the database.
    files: Files,
    newest_format: NewestFormat,
    /// Bytes of entries that were found or written since the log was last cut short.
    log_bytes: Arc<AtomicU64>,
    /// Bytes of the last snapshot that was found or written.
    snapshot_bytes: Arc<AtomicU64>,
}

/// Is asked before a format is written whether releases that lack the format may stop reading the store.
pub type NewestFormat = Arc<dyn Fn(u32) -> bool + Send + Sync>;

/// True if there is a store in `dir`, whatever its condition. A file without a byte, as a power cut can leave one, is none:
/// it would be opened as a store that never voted.
///
/// # Errors
/// [`OpenError::Disk`] if the disk does not say.
pub fn exists(dir: &Path) -> std::result::Result<bool, OpenError> {
    match std::fs::metadata(file(dir)) {
        Ok(meta) => Ok(meta.len() > 0),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(OpenError::Disk((&error).into())),
    }
}

/// Bytes of the file that are in use.
fn used(database: &Database) -> Result<u64> {
    let transaction = database.begin_write().map_err(failed)?;
    let stats = transaction.stats().map_err(failed)?;
    transaction.abort().map_err(failed)?;
    Ok(stats.allocated_pages() * stats.page_size() as u64)
}

fn file(dir: &Path) -> PathBuf {
    dir.join("raft.redb")
}

/// The version of redb's format if it is later than ours. Both of its headers say so: one alone may be damaged.
fn newer_format(path: &Path) -> Option<u8> {
    use std::os::unix::fs::FileExt as _;
    const MAGIC: &[u8] = b"redb";
    const VERSIONS: [usize; 2] = [64, 192];
    const KNOWN: u8 = 3;
    let mut head = [0; 256];
    std::fs::File::open(path).ok()?.read_exact_at(&mut head, 0).ok()?;
    let [one, other] = VERSIONS.map(|at| head[at]);
    (head.starts_with(MAGIC) && one == other && one > KNOWN).then_some(one)
}

impl Disk {
    /// Opens the database in `dir`, or makes it.
    pub fn open(
        dir: &Path,
        seal: Arc<dyn Seal>,
        newest_format: NewestFormat,
    ) -> std::result::Result<Self, OpenError> {
        std::fs::create_dir_all(dir).map_err(Failure::from)?;
        let path = file(dir);
        if let Some(version) = newer_format(&path) {
            return Err(OpenError::Newer(version));
        }
        let reserve = Arc::new(Reserve::new(dir.join("reserve")));
        let backend = reserve::ReservedFile::open(&path, reserve.clone()).map_err(Failure::from)?;
        // All of it is checked: redb panics over damage that it comes upon later.
        let mut builder = Database::builder();
        let opened = builder
            .set_check_integrity_on_open(true)
            .set_cache_size(CACHE)
            .create_with_backend(backend);
        let mut database = opened.map_err(|error| match error {
            redb::DatabaseError::DatabaseAlreadyOpen => OpenError::Busy,
            error => failed(error).into(),
        })?;
        let made = || -> Result<()> {
            let transaction = database.begin_write().map_err(failed)?;
            transaction.open_table(LOG).map_err(failed)?;
            transaction.open_table(FACTS).map_err(failed)?;
            transaction.commit().map_err(failed)
        };
        made()?;
        // Purged entries leave holes; a card has few writes to give, so they are closed only here.
        let length = std::fs::metadata(&path).map_or(0, |meta| meta.len());
        if length > COMPACT_ABOVE && used(&database)? < length / 2 {
            database.compact(CompactionMode::Balanced).map_err(failed)?;
        }
        let files = Files::new(dir.to_owned(), seal.clone(), reserve.clone());
        let disk = Self {
            database: Arc::new(database),
            seal,
            dir: dir.to_owned(),
            reserve,
            journal: Arc::default(),
            files,
            newest_format,
            log_bytes: Arc::default(),
            snapshot_bytes: Arc::default(),
        };
        if let Some(lap) = disk.fact(LAP)? {
            journal::check_not_lost(dir)?;
            *disk.journal.lock() = Some(disk.open_journal(lap)?);
        }
        disk.remove_abandoned_snapshots()?;
        Ok(disk)
    }

    /// Snapshots' files.
    pub fn files(&self) -> &Files {
        &self.files
    }

    fn sealed<T: Serialize>(&self, aad: &[u8], value: &T) -> Result<Vec<u8>> {
        seal::seal(&*self.seal, aad, &codec::encode(value).map_err(Failure::Damaged)?)
    }

    /// A value as it was encoded.
    fn opened(&self, aad: &[u8], sealed: &[u8]) -> Result<Vec<u8>> {
        Ok(codec::unpack(seal::open(&*self.seal, aad, sealed)?)?)
    }

    /// A fact as it was encoded, if it was ever written.
    fn fact_bytes(&self, name: &str) -> Result<Option<Vec<u8>>> {
        let transaction = self.database.begin_read().map_err(failed)?;
        let table = transaction.open_table(FACTS).map_err(failed)?;
        let sealed = table.get(name).map_err(failed)?;
        sealed
            .map(|sealed| self.opened(name.as_bytes(), sealed.value()))
            .transpose()
    }

    fn fact<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>> {
        let bytes = self.fact_bytes(name)?;
        Ok(bytes.map(|bytes| codec::decode(&bytes)).transpose()?)
    }

    fn set_fact<T: Serialize>(&self, name: &str, value: &T) -> Result<()> {
        let sealed = self.sealed(name.as_bytes(), value)?;
        let transaction = self.database.begin_write().map_err(failed)?;
        put_fact(&transaction, name, &sealed)?;
        transaction.commit().map_err(failed)
    }

    /// The vote.
    pub fn vote(&self) -> Result<Option<Vote>> {
        self.fact("vote")
    }

    /// Writes the vote.
    pub fn set_vote(&self, vote: &Vote) -> Result<()> {
        self.set_fact("vote", vote)
    }

    /// The last entry that was purged.
    pub fn purged(&self) -> Result<Option<LogId>> {
        self.fact("purged")
    }

    /// An entry that was committed when one was last written; later ones may be. It saves waiting after a restart.
    pub fn committed(&self) -> Result<Option<LogId>> {
        let sealed = match self.journal.lock().as_ref() {
            Some(journal) => journal.values().get(&COMMITTED).cloned(),
            None => None,
        };
        let encoded = match sealed {
            Some(sealed) => Some(self.opened(b"committed", &sealed)?),
            None => self.fact_bytes("committed")?,
        };
        encoded.map_or(Ok(None), |encoded| Ok(codec::decode(&encoded)?))
    }

    fn open_journal(&self, lap: u64) -> Result<Journal> {
        Journal::open(&self.dir, self.seal.clone(), self.reserve.clone(), lap)
    }

    /// Begins the journal if its format may be written. The next transaction names its first lap.
    fn begin_journal(&self) {
        let mut journal = self.journal.lock();
        if journal.is_some() || !(self.newest_format)(JOURNAL) {
            return;
        }
        match self.open_journal(rand::random()) {
            Ok(new) => journal.insert(new).end_lap(),
            Err(error) => tracing::debug!(%error, "creating the store's journal failed"),
        }
    }

    /// Commits a transaction that changes the log. The journal's values go in first.
    fn write(&self, change: impl FnOnce(&WriteTransaction) -> Result<()>) -> Result<()> {
        let (mut journal, lap) = (self.journal.lock(), rand::random());
        let transaction = self.database.begin_write().map_err(failed)?;
        if let Some(journal) = journal.as_mut() {
            // A commit that fails may have named the new lap all the same.
            journal.end_lap();
            put_values(&transaction, journal.values())?;
            put_fact(&transaction, LAP, &self.sealed(LAP.as_bytes(), &lap)?)?;
        }
        change(&transaction)?;
        transaction.commit().map_err(failed)?;
        if let Some(journal) = journal.as_mut() {
            journal.begin_lap(lap);
        }
        Ok(())
    }
}

fn put_values(transaction: &WriteTransaction, values: &Values) -> Result<()> {
    let mut log = transaction.open_table(LOG).map_err(failed)?;
    for (key, sealed) in values {
        match *key {
            COMMITTED => put_fact(transaction, "committed", sealed)?,
            index => drop(log.insert(index, sealed.as_slice()).map_err(failed)?),
        }
    }
    Ok(())
}

fn put_fact(transaction: &WriteTransaction, name: &str, sealed: &[u8]) -> Result<()> {
    let mut table = transaction.open_table(FACTS).map_err(failed)?;
    table.insert(name, sealed).map(drop).map_err(failed)
}
