//! This node's tasks and their statuses, shared by the session and the task drivers.

use crate::interrupted_tasks::InterruptedTasks;
use crate::network_state::NetworkState;
use crate::predecessors::Writer;
use crate::storage::{Storage, StorageError, TaskChange, failing};
use exec::Engine;
use model::network_map::NetworkMap;
use model::{DiskFault, Task, TaskId, TaskState, TaskStatus, Timestamp};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard, watch};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// Cards occasionally stall for seconds. If a write takes longer than this, the card counts as failing until it responds.
const MAX_PAUSE: Duration = Duration::from_secs(30);

/// The node's tasks, the parts that carry them out, and the disk that they are saved on.
pub(crate) struct WorkerState {
    pub engine: Engine,
    pub now: Arc<dyn Fn() -> Timestamp + Send + Sync>,
    /// The cluster's networks.
    pub networks: NetworkState,
    pub storage: Storage,
    /// The tasks to recreate after a power cut.
    pub interrupted: InterruptedTasks,
    /// True if no daemon ran before this one since the board was switched on.
    pub is_first_of_boot: bool,
    pub boot: crate::order::Boot,
    pub suspension: crate::suspension::Suspension,
    /// The reason why the state on disk is out of date.
    pub fault: watch::Sender<Option<DiskFault>>,
    /// Held during writes to the disk: see [`Self::begin_write`].
    pub writing: Arc<AsyncMutex<()>>,
    pub entries: Mutex<BTreeMap<TaskId, Entry>>,
    /// Counts changes of statuses.
    pub changed: watch::Sender<u64>,
    /// True once the tasks here are known to be all that the node has.
    pub complete: watch::Sender<bool>,
    /// Standalone containers that stay here although the managers don't list them. With the reason, once the leader has refused to.
    pub unlisted: watch::Sender<BTreeMap<TaskId, Option<String>>>,
    pub stopping: CancellationToken,
    pub drivers: TaskTracker,
}

/// Exclusive write access to the disk, until all clones are dropped.
pub(crate) type Writing = Arc<OwnedMutexGuard<()>>;

/// A task of this node.
pub(crate) struct Entry {
    pub status: TaskStatus,
    /// The task as managers want it; `None` once it is no longer ours.
    pub assigned: watch::Sender<Option<Task>>,
    /// Set if a successor has to wait for its stop.
    pub writer: Option<Box<Writer>>,
}

impl Entry {
    /// The task with its newest status; none once it is no longer ours.
    pub fn task(&self) -> Option<Task> {
        let assigned = self.assigned.borrow().clone()?;
        Some(Task {
            status: self.status.clone(),
            ..assigned
        })
    }
}

impl WorkerState {
    /// Records a new status from a task's driver.
    pub async fn report(&self, task: &Task) {
        let moved = match self.entries.lock().get(&task.id) {
            Some(entry) => entry.status.state != task.status.state,
            None => return,
        };
        let worth_keeping = moved && task.status.state >= TaskState::Running;
        // Managers forget a standalone container once they know of its end: see `worker/unlisted.rs`.
        let is_kept_first = worth_keeping && task.is_standalone() && task.status.state.is_final();
        if !is_kept_first {
            self.set_status(task);
        }
        if worth_keeping {
            let writing = self.begin_write().await;
            self.save_status(&writing, task).await;
            if is_kept_first {
                self.set_status(task);
            }
        }
    }

    fn set_status(&self, task: &Task) {
        if let Some(entry) = self.entries.lock().get_mut(&task.id) {
            let has_moved = entry.status.state != task.status.state;
            entry.status = task.status.clone();
            if has_moved {
                self.track(entry);
            }
        }
        self.touch();
    }

    /// Reports that a task's process is stopped by the board, and not by its driver. A task without a process gets no connections.
    pub fn note_without_process(&self, id: &TaskId) {
        if let Some(entry) = self.entries.lock().get_mut(id) {
            entry.status.container_status.get_or_insert_default().pid = 0;
        }
        self.touch();
    }

    /// Passes a changed task to the executor. The lock of the entries keeps the calls in order.
    pub fn track(&self, entry: &Entry) {
        if let Some(task) = entry.task() {
            self.engine.executor.track(&task);
        }
    }

    /// Saves a task's status, unless it is no longer assigned here: the next daemon would resume it.
    async fn save_status(&self, writing: &Writing, task: &Task) {
        let assigned = self.entries.lock().get(&task.id).and_then(Entry::task);
        if let Some(assigned) = assigned {
            let status = task.status.clone();
            let task = Box::new(Task { status, ..assigned });
            self.write(writing, vec![TaskChange::Put(task)]).await;
        }
    }

    /// Called when a driver is done with an unassigned task; true if it has not been reassigned.
    pub fn forget(&self, id: &TaskId) -> bool {
        let mut entries = self.entries.lock();
        let gone = entries
            .get(id)
            .is_none_or(|entry| entry.assigned.borrow().is_none());
        if gone {
            entries.remove(id);
        }
        drop(entries);
        self.touch();
        gone
    }

    /// Has the session look at all statuses.
    pub fn touch(&self) {
        self.changed.send_modify(|count| *count += 1);
    }

    /// Keeps the networks on the card.
    pub async fn keep_network_map(&self, network_map: Arc<NetworkMap>) -> Result<(), StorageError> {
        let writing = self.begin_write().await;
        self.on_disk(&writing, move |storage| storage.keep_network_map(network_map))
            .await
    }

    /// Acquires the write lock. Hold it while changing the set of tasks: an older state must never be written after a newer one.
    pub async fn begin_write(&self) -> Writing {
        Arc::new(self.writing.clone().lock_owned().await)
    }

    /// Runs disk work and records its fault. The write lock is held until the work finishes, even if the caller is cancelled.
    pub async fn on_disk(
        &self,
        writing: &Writing,
        work: impl FnOnce(&Storage) -> Result<(), StorageError> + Send + 'static,
    ) -> Result<(), StorageError> {
        let (writing, storage) = (writing.clone(), self.storage.clone());
        let work = blocking(move || {
            // Drop the file before the lock.
            let (_writing, storage) = (writing, storage);
            work(&storage)
        });
        // The caller may be cancelled before the card responds.
        let noted = tokio::spawn(note_fault(self.fault.clone(), work));
        noted.await.map_err(failing)?
    }

    /// Writes to the card. What can't be written waits until the disk works again.
    pub async fn write(&self, writing: &Writing, notes: Vec<TaskChange>) {
        if self.fault.borrow().is_some() {
            return;
        }
        let written = self.on_disk(writing, move |storage| storage.write(&notes));
        if let Err(error) = written.await {
            tracing::error!(%error, "assignments are not saved until the disk works again");
        }
    }
}

/// Waits for disk work, and records a failure or timeout in `known`. Everything is then rewritten: see `worker/repair.rs`.
async fn note_fault(
    known: watch::Sender<Option<DiskFault>>,
    work: impl Future<Output = Result<(), StorageError>>,
) -> Result<(), StorageError> {
    // Keep the first fault, which is the cause: the file stays closed after an error.
    let note = |fault| {
        known.send_if_modified(|known| {
            let is_first = known.is_none();
            if is_first {
                *known = Some(fault);
            }
            is_first
        });
    };
    tokio::pin!(work);
    let done = match tokio::time::timeout(MAX_PAUSE, &mut work).await {
        Ok(done) => done,
        Err(_) => {
            let text = format!(
                "a write has been blocked for more than {} seconds",
                MAX_PAUSE.as_secs()
            );
            note(DiskFault::Failing(text));
            work.await
        }
    };
    done.inspect_err(|error| note(error.fault()))
}

pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, StorageError> + Send + 'static,
) -> Result<T, StorageError> {
    tokio::task::spawn_blocking(work).await.map_err(failing)?
}
