//! State that survives a power cut: the tasks that this node was given, how far they came, and the cluster's networks.
//!
//! One small redb file. A write is a transaction with an fsync, so only what matters is written: new and gone tasks, and
//! states from `running` on. A task that was on its way there is simply begun again.

use model::network_map::NetworkMap;
use model::{DiskFault, Task, TaskId};
use redb::{Database, ReadableDatabase as _, ReadableTable as _, TableDefinition, WriteTransaction};
use std::io::ErrorKind::{InvalidData, UnexpectedEof};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

const TASKS: TableDefinition<'_, &str, &[u8]> = TableDefinition::new("tasks");
const FACTS: TableDefinition<'_, &str, &str> = TableDefinition::new("facts");
/// The fact that names the boot in which the board is.
const BOOT: &str = "boot";
/// The fact that is there until the tasks are known to be all that the node has.
const INCOMPLETE: &str = "incomplete";
/// The fact that is the cluster's networks.
const NETWORK_MAP: &str = "fabric";

/// The reason why the assignments on disk can't be used.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// The disk can't be read or written.
    #[error("assignments on disk: {0}")]
    Disk(DiskFault),
    /// The file makes no sense.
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
        // So says redb of a file that it did not write, or that was cut short.
        redb::Error::Io(error) if matches!(error.kind(), InvalidData | UnexpectedEof) => {
            StorageError::Damaged(error.to_string())
        }
        redb::Error::Io(error) => StorageError::Disk((&error).into()),
        error => failing(error),
    }
}

/// The file. Cheap to clone; calls block and belong on a blocking thread.
///
/// redb closes a file for good after a failed write: it is absent here then, until [`Storage::mend`] opens it again.
#[derive(Clone)]
pub(crate) struct Storage {
    path: PathBuf,
    /// Names the boot in which the board is.
    boot: Arc<str>,
    database: Arc<Mutex<Option<Database>>>,
}

/// One change.
pub(crate) enum TaskChange {
    /// A task as it is now.
    Put(Box<Task>),
    /// A task that is no longer ours.
    Gone(TaskId),
    /// The tasks are all that the node has, by the leader's word.
    Complete,
}

impl Storage {
    /// Opens the file. A damaged one is set aside: managers send the assignments again, and a board that does not start
    /// because of it would be of no use. `boot` names the boot in which the board is.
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

    /// Opens the file again after the disk failed, and writes anew all that is to be in it: it may be damaged, and lacks what has changed since.
    /// `complete`: they are all that the node has.
    pub fn mend(
        &self,
        tasks: &[Task],
        complete: bool,
        network_map: Option<&NetworkMap>,
    ) -> Result<(), StorageError> {
        let mut database = self.database.lock().unwrap_or_else(PoisonError::into_inner);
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
        let mut database = self.database.lock().unwrap_or_else(PoisonError::into_inner);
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

    /// The newest map of the cluster's networks; none if they never were, or can't be read (managers send them again).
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

    /// Remembers in which boot the board is; true if it is another than last time.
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

/// Memory for pages of the file, in bytes: it is read when the daemon starts, and written from then on.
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

/// Opens the file, or makes it. All of it is checked: redb panics over damage that it comes upon later.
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

/// Notes whether the tasks in the file are all that the node has.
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
