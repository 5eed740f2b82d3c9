//! The agent's durable state: the tasks assigned to this node, their progress, and the network map.
//!
//! One small redb file. Each write is a transaction with an fsync, so only essential changes are written: new and removed tasks, and
//! states from `running` on. A task in an earlier state is simply started over.

use model::network_map::NetworkMap;
use model::{DiskFault, Task, TaskId};
use parking_lot::Mutex;
use redb::{Database, ReadableDatabase as _, ReadableTable as _, TableDefinition, WriteTransaction};
use std::io::ErrorKind::{InvalidData, UnexpectedEof};
use std::path::{Path, PathBuf};
use std::sync::Arc;

const TASKS: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("tasks");
const FACTS: TableDefinition<'_, &str, &str> = TableDefinition::new("facts");
/// The key of the current boot's ID.
const BOOT: &str = "boot";
/// The key that is present until the task list is known to be complete.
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
    database: Arc<Mutex<Option<Database>>>,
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
        std::fs::create_dir_all(dir).map_err(|error| StorageError::Disk((&error).into()))?;
        let path = dir.join("tasks.redb");
        let opened = open_or_replace(&path)?;
        Ok(Self {
            path,
            boot: boot.into(),
            database: Arc::new(Mutex::new(Some(opened))),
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
        let mut database = self.database.lock();
        // A file is locked while it is open.
        *database = None;
        let opened = open_or_replace(&self.path)?;
        let transaction = opened.begin_write().map_err(self::database)?;
        {
            let mut table = transaction.open_table(TASKS).map_err(self::database)?;
            table.retain(|_, _| false).map_err(self::database)?;
        }
        put(&transaction, tasks)?;
        note_complete(&transaction, complete)?;
        if let Some(network_map) = network_map {
            put_network_map(&transaction, network_map)?;
        }
        {
            let mut table = transaction.open_table(FACTS).map_err(self::database)?;
            table.insert(BOOT, &*self.boot).map_err(self::database)?;
        }
        transaction.commit().map_err(self::database)?;
        *database = Some(opened);
        Ok(())
    }

    /// Uses the file; closes it if that fails.
    fn with<T>(&self, work: impl FnOnce(&Database) -> Result<T, StorageError>) -> Result<T, StorageError> {
        let mut database = self.database.lock();
        let open = database
            .as_ref()
            .ok_or_else(|| failing("the database was closed after an error"))?;
        let done = work(open);
        if done.is_err() {
            *database = None;
        }
        done
    }

    /// The tasks, and whether these are all that the node has. Ones that can't be read are left out (managers send them again).
    pub fn tasks(&self) -> Result<(Vec<Task>, bool), StorageError> {
        self.with(|open| {
            let transaction = open.begin_read().map_err(database)?;
            let table = transaction.open_table(TASKS).map_err(database)?;
            let facts = transaction.open_table(FACTS).map_err(database)?;
            let mut all = facts.get(INCOMPLETE).map_err(database)?.is_none();
            let mut tasks = Vec::new();
            for entry in table.iter().map_err(database)? {
                let (id, bytes) = entry.map_err(database)?;
                match serde_json::from_slice(bytes.value()) {
                    Ok(task) => tasks.push(task),
                    Err(error) => {
                        all = false;
                        tracing::warn!(task = id.value(), %error, "skipped an unreadable task on disk");
                    }
                }
            }
            Ok((tasks, all))
        })
    }

    /// Writes changes, all or none.
    pub fn write(&self, notes: &[TaskChange]) -> Result<(), StorageError> {
        self.with(|open| {
            let transaction = open.begin_write().map_err(database)?;
            for note in notes {
                match note {
                    TaskChange::Put(task) => put(&transaction, std::slice::from_ref(&**task))?,
                    TaskChange::Gone(id) => {
                        let mut table = transaction.open_table(TASKS).map_err(database)?;
                        table.remove(id.as_str()).map_err(database)?;
                    }
                    TaskChange::Complete => note_complete(&transaction, true)?,
                }
            }
            transaction.commit().map_err(database)
        })
    }

    /// The latest network map; `None` if it was never saved or is unreadable (the managers send it again).
    pub fn network_map(&self) -> Result<Option<NetworkMap>, StorageError> {
        self.with(|open| {
            let transaction = open.begin_read().map_err(database)?;
            let table = transaction.open_table(FACTS).map_err(database)?;
            let kept = table.get(NETWORK_MAP).map_err(database)?;
            Ok(kept.and_then(|kept| {
                serde_json::from_str(kept.value())
                    .inspect_err(|error| tracing::warn!(%error, "skipped the unreadable network map on disk"))
                    .ok()
            }))
        })
    }

    /// Keeps the networks.
    pub fn keep_network_map(&self, network_map: &NetworkMap) -> Result<(), StorageError> {
        self.with(|open| {
            let transaction = open.begin_write().map_err(database)?;
            put_network_map(&transaction, network_map)?;
            transaction.commit().map_err(database)
        })
    }

    /// Records the current boot; true if it differs from the recorded one.
    pub fn new_boot(&self) -> Result<bool, StorageError> {
        let boot = &*self.boot;
        self.with(|open| {
            let transaction = open.begin_write().map_err(database)?;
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

/// The size of the page cache, in bytes: the file is only read at startup.
const CACHE: usize = 1 << 20;

/// Opens the file, or a new one in the place of one that is damaged, which is set aside.
fn open_or_replace(path: &Path) -> Result<Database, StorageError> {
    match open(path) {
        Err(StorageError::Damaged(what)) => {
            tracing::warn!(%what, "assignments on disk are damaged: moving the file aside");
            std::fs::rename(path, path.with_extension("redb.broken"))
                .map_err(|error| StorageError::Disk((&error).into()))?;
            open(path)
        }
        opened => opened,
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
    let mut table = transaction.open_table(FACTS).map_err(database)?;
    table.insert(NETWORK_MAP, text.as_str()).map_err(database)?;
    Ok(())
}

fn put(transaction: &WriteTransaction, tasks: &[Task]) -> Result<(), StorageError> {
    let mut table = transaction.open_table(TASKS).map_err(database)?;
    for task in tasks {
        let bytes = serde_json::to_vec(task).map_err(failing)?;
        table
            .insert(task.id.as_str(), bytes.as_slice())
            .map_err(database)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn task(id: &str) -> Task {
        Task {
            id: id.into(),
            ..Task::default()
        }
    }

    #[test]
    fn a_file_that_was_closed_by_an_error_is_opened_again_and_written_anew() {
        let dir = tempfile::tempdir().unwrap();
        let storage = Storage::open(dir.path(), "1").unwrap();
        storage.write(&[TaskChange::Put(Box::new(task("gone")))]).unwrap();
        let full = || StorageError::Disk(DiskFault::Full);
        assert!(storage.with(|_| Err::<(), _>(full())).is_err());
        let write = || storage.write(&[TaskChange::Put(Box::new(task("a")))]);
        assert!(write().is_err());
        storage.mend(&[task("b")], true, None).unwrap();
        write().unwrap();
        let ids: Vec<_> = storage
            .tasks()
            .unwrap()
            .0
            .into_iter()
            .map(|task| task.id)
            .collect();
        assert_eq!(ids, ["a".into(), "b".into()]);
    }

    #[test]
    fn a_file_that_a_failing_disk_has_damaged_is_made_anew() {
        let dir = tempfile::tempdir().unwrap();
        let storage = Storage::open(dir.path(), "1").unwrap();
        storage.new_boot().unwrap();
        assert!(storage.with(|_| Err::<(), _>(failing("no answer"))).is_err());
        std::fs::write(dir.path().join("tasks.redb"), [0x5a; 9000]).unwrap();
        let networks = NetworkMap {
            number: 7,
            ..NetworkMap::default()
        };
        storage.mend(&[task("a")], true, Some(&networks)).unwrap();
        assert_eq!(storage.tasks().unwrap(), (vec![task("a")], true));
        assert_eq!(storage.network_map().unwrap(), Some(networks));
        drop(storage);
        // A power cut is recognized by another boot than the last one.
        let storage = Storage::open(dir.path(), "2").unwrap();
        assert!(storage.new_boot().unwrap());
    }

    /// Containers that are not in it would be removed, with all that was written in them.
    #[test]
    fn a_new_file_lacks_tasks_until_the_leader_has_sent_all_however_often_the_power_goes() {
        let dir = tempfile::tempdir().unwrap();
        let open = || Storage::open(dir.path(), "1").unwrap();
        for _ in 0..2 {
            assert_eq!(open().tasks().unwrap(), (Vec::new(), false));
        }
        open().write(&[TaskChange::Complete]).unwrap();
        assert_eq!(open().tasks().unwrap(), (Vec::new(), true));
    }

    #[test]
    fn only_a_damaged_file_is_set_aside() {
        let dir = tempfile::tempdir().unwrap();
        let aside = dir.path().join("tasks.redb.broken");
        std::fs::write(dir.path().join("tasks.redb"), [0x5a; 9000]).unwrap();
        let storage = Storage::open(dir.path(), "1").unwrap();
        assert!(aside.exists());
        assert_eq!(storage.tasks().unwrap(), (Vec::new(), false));
        drop(storage);
        std::fs::remove_file(&aside).unwrap();
        // Another daemon has it open.
        let storage = Storage::open(dir.path(), "1").unwrap();
        assert!(matches!(
            Storage::open(dir.path(), "1"),
            Err(StorageError::Disk(_))
        ));
        assert!(!aside.exists());
        drop(storage);
    }
}
