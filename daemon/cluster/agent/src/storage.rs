//! The agent's durable state: the tasks assigned to this node, their progress, and the network map.
//!
//! A small redb file, and a journal of the changes since its last checkpoint: a commit of redb writes half a dozen pages, and a line of the
//! journal usually one. Each write is synced, so only essential changes are written: new and removed tasks, and states from `running` on. A
//! task in an earlier state is simply started over.
//!
//! Earlier releases know no journal. A daemon that stops makes a checkpoint for them. After a crash they find the task list marked as
//! incomplete, and so remove no container until the leader has sent the list. They then clear the mark, which ends the journal.

mod journal;

use journal::{Journal, Record};
use model::network_map::{NetworkMap, NetworkMapChange};
use model::{DiskFault, Task, TaskId};
use parking_lot::Mutex;
use redb::{Database, ReadableDatabase as _, ReadableTable as _, TableDefinition, WriteTransaction};
use std::collections::BTreeMap;
use std::io::ErrorKind::{InvalidData, UnexpectedEof};
use std::path::{Path, PathBuf};
use std::sync::Arc;

const TASKS: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("tasks");
const FACTS: TableDefinition<'_, &str, &str> = TableDefinition::new("facts");
/// The key of the current boot's ID.
const BOOT: &str = "boot";
/// The key that is present until the task list is known to be complete. If the journal completes the list, the value is the journal's
/// generation; otherwise it is empty.
const INCOMPLETE: &str = "incomplete";
/// The key of the network map.
const NETWORK_MAP: &str = "fabric";

/// The reason why the assignments on disk can't be used.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// The disk can't be read or written.
    #[error("assignments on disk: {0}")]
    Disk(DiskFault),
    /// The file is corrupt.
    #[error("assignments on disk are damaged: {0}")]
    Damaged(String),
}

impl StorageError {
    /// The disk's fault.
    pub fn fault(&self) -> DiskFault {
        match self {
            Self::Disk(fault) => fault.clone(),
            Self::Damaged(what) => DiskFault::Failing(what.clone()),
        }
    }
}

pub(crate) fn failing(error: impl std::fmt::Display) -> StorageError {
    StorageError::Disk(DiskFault::Failing(error.to_string()))
}

fn disk(error: std::io::Error) -> StorageError {
    StorageError::Disk((&error).into())
}

fn database(error: impl Into<redb::Error>) -> StorageError {
    match error.into() {
        redb::Error::Corrupted(what) => StorageError::Damaged(what),
        // redb reports this for a foreign or truncated file.
        redb::Error::Io(error) if matches!(error.kind(), InvalidData | UnexpectedEof) => {
            StorageError::Damaged(error.to_string())
        }
        redb::Error::Io(error) => StorageError::Disk((&error).into()),
        error => failing(error),
    }
}

/// The file. Cheap to clone; calls block and belong on a blocking thread.
///
/// redb closes the file permanently after a failed write: it is then absent here until [`Storage::mend`] reopens it.
#[derive(Clone)]
pub(crate) struct Storage {
    path: PathBuf,
    /// The current boot's ID.
    boot: Arc<str>,
    files: Arc<Mutex<Option<Files>>>,
    /// True if the files were damaged when they were opened.
    pub was_damaged: bool,
}

/// The open files.
struct Files {
    database: Database,
    /// The journal's path.
    path: PathBuf,
    /// `None` while the database has everything.
    journal: Option<Journal>,
    /// The saved network map, once this daemon has saved one.
    network_map: Option<Arc<NetworkMap>>,
}

/// One change.
pub(crate) enum TaskChange {
    /// A task as it is now.
    Put(Box<Task>),
    /// A task that is no longer ours.
    Gone(TaskId),
    /// The leader has confirmed that the task list is complete.
    Complete,
}

impl Storage {
    /// Opens the file. A corrupt file is set aside instead of failing the start, as the managers send the assignments again. `boot` is
    /// the current boot's ID.
    pub fn open(dir: &Path, boot: &str) -> Result<Self, StorageError> {
        std::fs::create_dir_all(dir).map_err(disk)?;
        let path = dir.join("tasks.redb");
        let (files, was_damaged) = Files::open(&path)?;
        Ok(Self {
            path,
            boot: boot.into(),
            files: Arc::new(Mutex::new(Some(files))),
            was_damaged,
        })
    }

    /// Reopens the file after a disk failure and rewrites its whole content, which may be corrupt or stale. `complete`: the task list
    /// is complete.
    pub fn mend(
        &self,
        tasks: &[Task],
        complete: bool,
        network_map: Option<&NetworkMap>,
    ) -> Result<(), StorageError> {
        let mut files = self.files.lock();
        // A file is locked while it is open.
        *files = None;
        let (opened, _) = open_or_replace(&self.path)?;
        let transaction = opened.begin_write().map_err(database)?;
        {
            let mut table = transaction.open_table(TASKS).map_err(database)?;
            table.retain(|_, _| false).map_err(database)?;
        }
        let records: Result<Vec<Record>, _> = tasks.iter().map(record).collect();
        put(&transaction, &records?)?;
        note_complete(&transaction, complete)?;
        if let Some(network_map) = network_map {
            put_network_map(&transaction, network_map)?;
        }
        put_fact(&transaction, BOOT, &self.boot)?;
        transaction.commit().map_err(database)?;
        *files = Some(Files::without_journal(opened, &self.path));
        Ok(())
    }

    /// Uses the file; closes it if that fails.
    fn with<T>(&self, work: impl FnOnce(&mut Files) -> Result<T, StorageError>) -> Result<T, StorageError> {
        let mut files = self.files.lock();
        let open = files
            .as_mut()
            .ok_or_else(|| failing("the database was closed after an error"))?;
        let done = work(open);
        if done.is_err() {
            *files = None;
        }
        done
    }

    /// The tasks, and whether these are all that the node has. Ones that can't be read are left out (managers send them again).
    pub fn tasks(&self) -> Result<(Vec<Task>, bool), StorageError> {
        self.with(|files| {
            let transaction = files.database.begin_read().map_err(database)?;
            let table = transaction.open_table(TASKS).map_err(database)?;
            let mut texts = BTreeMap::new();
            for entry in table.iter().map_err(database)? {
                let (id, bytes) = entry.map_err(database)?;
                texts.insert(id.value().to_owned(), bytes.value().to_vec());
            }
            for record in files.records()? {
                match record {
                    Record::Task(id, text) => drop(texts.insert(id, text.into_bytes())),
                    Record::Gone(id) => drop(texts.remove(&id)),
                    Record::Networks(_) => {}
                }
            }
            let mut all = files.is_complete()?;
            let mut tasks = Vec::new();
            for (id, text) in texts {
                match serde_json::from_slice(&text) {
                    Ok(task) => tasks.push(task),
                    Err(error) => {
                        all = false;
                        tracing::warn!(task = id, %error, "skipped an unreadable task on disk");
                    }
                }
            }
            Ok((tasks, all))
        })
    }

    /// Writes changes, all or none.
    pub fn write(&self, notes: &[TaskChange]) -> Result<(), StorageError> {
        let (mut records, mut lasting, mut completes) = (Vec::new(), Vec::new(), false);
        for note in notes {
            match note {
                TaskChange::Put(task) => {
                    let record = record(task)?;
                    // An earlier release must not find these outdated: it would bring back a removed container, or repeat a job.
                    if task.is_standalone() || task.is_job() {
                        lasting.push(record.clone());
                    }
                    records.push(record);
                }
                TaskChange::Gone(id) => records.push(Record::Gone(id.to_string())),
                TaskChange::Complete => completes = true,
            }
        }
        self.with(|files| {
            let is_all_lasting = files.journal.is_none() && lasting.len() == records.len();
            if completes || is_all_lasting || !files.append(&records)? {
                return files.checkpoint(|transaction| {
                    put(transaction, &records)?;
                    match completes {
                        true => note_complete(transaction, true),
                        false => Ok(()),
                    }
                });
            }
            match lasting.is_empty() {
                true => Ok(()),
                false => files.commit(|transaction| put(transaction, &lasting)),
            }
        })
    }

    /// The latest network map; `None` if it was never saved or is unreadable (the managers send it again).
    pub fn network_map(&self) -> Result<Option<NetworkMap>, StorageError> {
        self.with(|files| {
            let records = files.records()?;
            files.read_network_map(&records)
        })
    }

    /// Keeps the networks.
    pub fn keep_network_map(&self, network_map: Arc<NetworkMap>) -> Result<(), StorageError> {
        self.with(|files| {
            let is_appended = match files.network_map.take() {
                Some(before) => {
                    let change = serde_json::to_string(&NetworkMapChange::between(&before, &network_map));
                    files.append(&[Record::Networks(change.map_err(failing)?)])?
                }
                None => false,
            };
            if !is_appended {
                files.checkpoint(|transaction| put_network_map(transaction, &network_map))?;
            }
            files.network_map = Some(network_map);
            Ok(())
        })
    }

    /// Moves the journal's changes into the database, where earlier releases find them.
    pub fn checkpoint(&self) -> Result<(), StorageError> {
        self.with(|files| match files.journal {
            Some(_) => files.checkpoint(|_| Ok(())),
            None => Ok(()),
        })
    }

    /// Records the current boot; true if it differs from the recorded one.
    pub fn new_boot(&self) -> Result<bool, StorageError> {
        let boot = &*self.boot;
        self.with(|files| {
            let transaction = files.database.begin_write().map_err(database)?;
            let new = {
                let mut table = transaction.open_table(FACTS).map_err(database)?;
                let known = table
                    .get(BOOT)
                    .map_err(database)?
                    .map(|known| known.value() == boot);
                if known != Some(true) {
                    table.insert(BOOT, boot).map_err(database)?;
                }
                known == Some(false)
            };
            transaction.commit().map_err(database)?;
            Ok(new)
        })
    }
}

impl Files {
    fn without_journal(database: Database, path: &Path) -> Self {
        Self {
            database,
            path: path.with_extension("journal"),
            journal: None,
            network_map: None,
        }
    }

    /// Opens the database at `path`, and its journal. The remains of a damaged journal are kept, and the task list is then incomplete.
    /// The flag is true if either was damaged.
    fn open(path: &Path) -> Result<(Self, bool), StorageError> {
        let (database, mut was_damaged) = open_or_replace(path)?;
        let mut files = Self::without_journal(database, path);
        if let Some(generation) = files.fact(INCOMPLETE)?.and_then(|value| value.parse().ok()) {
            let journal = files
                .journal
                .insert(Journal::open(&files.path, generation).map_err(disk)?);
            let (_, is_whole) = journal.read().map_err(disk)?;
            if !is_whole {
                tracing::warn!("the journal of assignments on disk is damaged");
                was_damaged = true;
                files.checkpoint(|transaction| note_complete(transaction, false))?;
            }
        }
        Ok((files, was_damaged))
    }

    fn fact(&self, key: &str) -> Result<Option<String>, StorageError> {
        let transaction = self.database.begin_read().map_err(database)?;
        let table = transaction.open_table(FACTS).map_err(database)?;
        let value = table.get(key).map_err(database)?;
        Ok(value.map(|value| value.value().to_owned()))
    }

    fn is_complete(&self) -> Result<bool, StorageError> {
        Ok(self.journal.is_some() || self.fact(INCOMPLETE)?.is_none())
    }

    fn records(&mut self) -> Result<Vec<Record>, StorageError> {
        match &mut self.journal {
            Some(journal) => Ok(journal.read().map_err(disk)?.0),
            None => Ok(Vec::new()),
        }
    }

    /// The database's network map with the changes among `records`.
    fn read_network_map(&self, records: &[Record]) -> Result<Option<NetworkMap>, StorageError> {
        let Some(text) = self.fact(NETWORK_MAP)? else {
            return Ok(None);
        };
        let read = || {
            let mut network_map: NetworkMap = serde_json::from_slice(text.as_bytes())?;
            for record in records {
                if let Record::Networks(change) = record {
                    let change: NetworkMapChange = serde_json::from_slice(change.as_bytes())?;
                    network_map = change.apply(&network_map);
                }
            }
            serde_json::Result::Ok(network_map)
        };
        let read =
            read().inspect_err(|error| tracing::warn!(%error, "skipped the unreadable network map on disk"));
        Ok(read.ok())
    }

    /// Writes records to the journal, and begins one if necessary. False if they need a checkpoint instead: the journal is full, or the
    /// task list is incomplete.
    fn append(&mut self, records: &[Record]) -> Result<bool, StorageError> {
        if let Some(journal) = &mut self.journal {
            return journal.append(records).map_err(disk);
        }
        if !self.is_complete()? {
            return Ok(false);
        }
        let mut journal = Journal::open(&self.path, rand::random()).map_err(disk)?;
        if !journal.append(records).map_err(disk)? {
            return Ok(false);
        }
        self.commit(|transaction| put_fact(transaction, INCOMPLETE, &journal.generation.to_string()))?;
        self.journal = Some(journal);
        Ok(true)
    }

    /// Commits the journal's changes and then `more` to the database, and ends the journal.
    fn checkpoint(
        &mut self,
        more: impl FnOnce(&WriteTransaction) -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        let records = self.records()?;
        let network_map = match records.iter().any(|record| matches!(record, Record::Networks(_))) {
            true => self.read_network_map(&records)?,
            false => None,
        };
        let had_journal = self.journal.take().is_some();
        self.commit(|transaction| {
            put(transaction, &records)?;
            if let Some(network_map) = &network_map {
                put_network_map(transaction, network_map)?;
            }
            if had_journal {
                note_complete(transaction, true)?;
            }
            more(transaction)
        })
    }

    fn commit(
        &self,
        work: impl FnOnce(&WriteTransaction) -> Result<(), StorageError>,
    ) -> Result<(), StorageError> {
        let transaction = self.database.begin_write().map_err(database)?;
        work(&transaction)?;
        transaction.commit().map_err(database)
    }
}

/// The size of the page cache, in bytes: the file is only read at startup.
const CACHE: usize = 1 << 20;

/// Opens the file, or a new one in the place of one that is damaged, which is set aside. The flag is true in that case.
fn open_or_replace(path: &Path) -> Result<(Database, bool), StorageError> {
    match open(path) {
        Err(StorageError::Damaged(what)) => {
            tracing::warn!(%what, "assignments on disk are damaged: moving the file aside");
            std::fs::rename(path, path.with_extension("redb.broken")).map_err(disk)?;
            Ok((open(path)?, true))
        }
        opened => Ok((opened?, false)),
    }
}

/// Opens or creates the file, and verifies all of it: redb panics on corruption that it finds later.
fn open(path: &Path) -> Result<Database, StorageError> {
    let mut builder = Database::builder();
    let opened = builder
        .set_check_integrity_on_open(true)
        .set_cache_size(CACHE)
        .create(path);
    let opened = opened.map_err(database)?;
    let transaction = opened.begin_write().map_err(database)?;
    // A power cut can leave a file without a byte, or without a table.
    let is_new = transaction.list_tables().map_err(database)?.next().is_none();
    transaction.open_table(TASKS).map_err(database)?;
    transaction.open_table(FACTS).map_err(database)?;
    if is_new {
        note_complete(&transaction, false)?;
    }
    transaction.commit().map_err(database)?;
    Ok(opened)
}

/// Records whether the task list in the file is complete.
fn note_complete(transaction: &WriteTransaction, complete: bool) -> Result<(), StorageError> {
    let mut table = transaction.open_table(FACTS).map_err(database)?;
    if complete {
        table.remove(INCOMPLETE).map_err(database)?;
    } else {
        table.insert(INCOMPLETE, "").map_err(database)?;
    }
    Ok(())
}

fn put_network_map(transaction: &WriteTransaction, network_map: &NetworkMap) -> Result<(), StorageError> {
    let text = serde_json::to_string(network_map).map_err(failing)?;
    put_fact(transaction, NETWORK_MAP, &text)
}

fn put_fact(transaction: &WriteTransaction, key: &str, value: &str) -> Result<(), StorageError> {
    let mut table = transaction.open_table(FACTS).map_err(database)?;
    table.insert(key, value).map_err(database)?;
    Ok(())
}

fn record(task: &Task) -> Result<Record, StorageError> {
    let text = serde_json::to_string(task).map_err(failing)?;
    Ok(Record::Task(task.id.to_string(), text))
}

/// Writes the changes of tasks among `records`.
fn put(transaction: &WriteTransaction, records: &[Record]) -> Result<(), StorageError> {
    let mut table = transaction.open_table(TASKS).map_err(database)?;
    for record in records {
        match record {
            Record::Task(id, text) => drop(table.insert(id.as_str(), text.as_bytes()).map_err(database)?),
            Record::Gone(id) => drop(table.remove(id.as_str()).map_err(database)?),
            Record::Networks(_) => {}
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
