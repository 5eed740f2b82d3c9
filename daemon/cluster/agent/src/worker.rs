//! This node's tasks: loaded from the leader and the disk, driven, and removed.

mod leftovers;
mod repair;
mod unlisted;

use crate::interrupted_tasks::InterruptedTasks;
use crate::network_maps::{NetworkMapFile, NetworkMapWriter};
use crate::network_state::{self, NetworkState};
use crate::order::{self, Boot};
use crate::predecessors::Writer;
use crate::storage::{Storage, StorageError, TaskChange};
use crate::suspension::Suspension;
use crate::task;
use crate::worker_state::{Entry, WorkerState, blocking};
use exec::Engine;
use model::network_map::NetworkMap;
use model::{DiskFault, Task, TaskId, TaskState, TaskStatus, Timestamp};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

/// The time for killing and removing tasks that did not end by themselves.
const KILL_TIMEOUT: Duration = Duration::from_secs(15);

/// The worker's settings.
#[derive(Clone)]
pub struct Config {
    /// The folder that assignments are kept in.
    pub dir: PathBuf,
    /// A folder in memory, which causes no wear and is cleared by a power cut.
    pub run: PathBuf,
    /// The boot's ID: it changes after a power cut, but not after a restart of the daemon.
    pub boot: String,
    /// Tells the time.
    pub now: Arc<dyn Fn() -> Timestamp + Send + Sync>,
}

/// The tasks of this node. Cheap to clone.
#[derive(Clone)]
pub struct Worker {
    pub(crate) state: Arc<WorkerState>,
    network_map_file: NetworkMapFile,
}

impl Worker {
    /// True if the assignments on disk were damaged, so that the managers have to send them again.
    pub fn found_damage(&self) -> bool {
        self.state.storage.was_damaged
    }

    /// Loads the assignments on disk and resumes them, without any manager.
    ///
    /// # Errors
    /// [`StorageError`] if the disk can't be used.
    pub async fn open(config: Config, engine: Engine) -> Result<Self, StorageError> {
        let (dir, boot) = (config.dir.clone(), config.boot.clone());
        let suspension = blocking(move || Ok(Suspension::open(&dir, &boot))).await?;

        let (dir, boot) = (config.dir.clone(), config.boot.clone());
        let network_map_file = NetworkMapFile::new(&config.run);
        let noted = network_map_file.clone();
        let interrupted = InterruptedTasks::new(&config.run);
        let notes = interrupted.clone();
        let (storage, new_boot, (tasks, all), kept, network_map) = blocking(move || {
            let storage = Storage::open(&dir, &boot)?;
            let kept = storage.network_map()?.map(Arc::new);
            let (tasks, all) = storage.tasks()?;
            // This returns true only once, so nothing may fail after it.
            let new_boot = storage.new_boot()?;
            let noted = noted.read().filter(|_| !new_boot).map(Arc::new);
            if new_boot {
                notes.note(&tasks);
            }
            let revived = tasks
                .into_iter()
                .map(|task| (new_boot || notes.has(&task.id), task));
            let tasks: Vec<(bool, Task)> = revived.collect();
            Ok((storage, new_boot, (tasks, all), kept.clone(), noted.or(kept)))
        })
        .await?;
        let worker = Self {
            network_map_file,
            state: Arc::new(WorkerState {
                engine,
                now: config.now,
                networks: NetworkState::new(network_map),
                storage,
                interrupted,
                is_first_of_boot: new_boot,
                boot: Boot::new(
                    tasks
                        .iter()
                        .filter(|(revive, _)| *revive)
                        .map(|(_, task)| task.id.clone()),
                ),
                suspension,
                fault: watch::Sender::default(),
                writing: Arc::default(),
                entries: Mutex::default(),
                changed: watch::channel(0).0,
                complete: watch::channel(all).0,
                unlisted: watch::Sender::default(),
                stopping: CancellationToken::new(),
                drivers: TaskTracker::new(),
            }),
        };
        if !tasks.is_empty() {
            tracing::info!(tasks = tasks.len(), "assignments found on disk");
        }
        // A task looks for its dependencies among the entries, so all entries exist before any task is driven.
        let drivers: Vec<_> = tasks
            .into_iter()
            .filter_map(|(revive, task)| worker.enter(task, revive))
            .collect();
        for driver in drivers {
            worker.state.drivers.spawn(driver);
        }
        let state = worker.state.clone();
        let drivers = &worker.state.drivers;
        drivers.spawn(async move {
            let applied = network_state::run(&state.networks, &*state.engine.networking);
            state.stopping.run_until_cancelled(applied).await;
        });
        drivers.spawn(NetworkMapWriter::new(worker.state.clone(), kept).run());
        drivers.spawn(leftovers::remove_unknown(worker.state.clone()));
        drivers.spawn(repair::repair(worker.clone()));
        Ok(worker)
    }

    /// Applies the leader's assignments: on disk first, then in memory. `whole` means that the list is complete. A standalone container
    /// that is unlisted but was never removed is kept: see `unlisted.rs`.
    ///
    /// A failing disk does not keep tasks from being stopped: see [`Worker::fault`].
    pub async fn assign(&self, tasks: Vec<Task>, gone: Vec<TaskId>, whole: bool) {
        let mut gone: BTreeSet<TaskId> = if whole {
            let named: BTreeSet<_> = tasks.iter().map(|task| &task.id).collect();
            self.state
                .entries
                .lock()
                .keys()
                .filter(|id| !named.contains(id))
                .cloned()
                .collect()
        } else {
            gone.into_iter().collect()
        };
        self.keep_unlisted(&tasks, &mut gone);
        self.take(tasks, gone).await;
        if whole {
            self.confirm_complete().await;
        }
    }

    /// Records that the leader has confirmed the task list as complete.
    pub(crate) async fn confirm_complete(&self) {
        if !self.state.complete.send_replace(true) {
            let writing = self.state.begin_write().await;
            self.state.write(&writing, vec![TaskChange::Complete]).await;
        }
    }

    async fn take(&self, tasks: Vec<Task>, gone: BTreeSet<TaskId>) {
        let writing = self.state.begin_write().await;
        let tasks: Vec<Task> = tasks.into_iter().filter_map(|task| self.merged(task)).collect();
        if tasks.is_empty() && gone.is_empty() {
            return;
        }
        let puts = tasks.iter().map(|task| TaskChange::Put(Box::new(task.clone())));
        let notes: Vec<TaskChange> = puts.chain(gone.iter().cloned().map(TaskChange::Gone)).collect();
        self.state.write(&writing, notes).await;

        // A task looks for its predecessor among the entries, so all entries are up to date before a new task is driven.
        let drivers: Vec<_> = tasks
            .into_iter()
            .filter_map(|task| self.enter(task, false))
            .collect();
        for id in gone {
            // Its driver removes what is left of it, then the entry.
            if let Some(entry) = self.state.entries.lock().get(&id) {
                entry.assigned.send_replace(None);
            }
        }
        for driver in drivers {
            self.state.drivers.spawn(driver);
        }
    }

    /// The reason why assignments currently can't be saved. They still take effect, and are written once the disk recovers; after a
    /// power cut before then, the board starts with older assignments until the leader sends them again.
    pub fn fault(&self) -> watch::Receiver<Option<DiskFault>> {
        self.state.fault.subscribe()
    }

    /// The names of the cluster's routes, as managers last told them.
    pub fn route_names(&self) -> Vec<String> {
        let received = self.state.networks.target().borrow().received().cloned();
        let routes = received
            .iter()
            .flat_map(|network_map| &network_map.routing.routes);
        routes.map(|route| route.name.clone()).collect()
    }

    /// Takes the newest map of the cluster's networks: it is saved first, and applied in a moment.
    pub(crate) async fn receive_networks(&self, network_map: Arc<NetworkMap>) {
        self.network_map_file.write(network_map.clone()).await;
        self.state.networks.receive(network_map);
        if self.state.boot.note_new_map() {
            self.state.touch();
        }
    }

    /// The newest status of every task.
    pub fn statuses(&self) -> Vec<(TaskId, TaskStatus)> {
        self.state
            .entries
            .lock()
            .iter()
            .map(|(id, entry)| (id.clone(), entry.status.clone()))
            .collect()
    }

    /// The tasks that this node has now, wanted or about to go.
    pub fn tasks(&self) -> Vec<Task> {
        self.state
            .entries
            .lock()
            .values()
            .filter_map(Entry::task)
            .collect()
    }

    /// The task of this id; none if this node does not have it.
    pub(crate) fn task(&self, id: &TaskId) -> Option<Task> {
        self.state.entries.lock().get(id)?.task()
    }

    /// Tells whenever a status changed.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.state.changed.subscribe()
    }

    /// Stops driving; containers stay as they are.
    pub async fn close(&self) {
        self.state.stopping.cancel();
        self.state.drivers.close();
        self.state.drivers.wait().await;
        // A driver's last write may still be in flight.
        let writing = self.state.begin_write().await;
        if let Err(error) = self.state.on_disk(&writing, Storage::checkpoint).await {
            tracing::debug!(%error, "the checkpoint of assignments failed");
        }
    }

    /// Stops all containers in order, because the board is shutting down; they start again at the next boot. Whatever still runs after
    /// `limit` is killed. Call after [`Self::close`].
    pub async fn switch_off(&self, limit: Duration) {
        let tasks = self.tasks();
        // The session may go on, and other boards are to send these tasks no new connections.
        for task in tasks
            .iter()
            .filter(|task| task.status.state == TaskState::Running)
        {
            self.state.note_without_process(&task.id);
        }
        order::stop_all(&self.state, &tasks, limit).await;
    }

    /// Ends all tasks and removes what is left of them: this node leaves the cluster. Those that have not ended after `patience`
    /// are killed, and the cluster's networks go in any case.
    pub async fn leave(&self, patience: Duration) {
        let all = self.state.entries.lock().keys().cloned().collect();
        self.take(Vec::new(), all).await;
        self.confirm_complete().await;
        self.state.engine.executor.expect_marks(Default::default()).await;
        let mut changes = self.changes();
        let ended =
            async { while !self.state.entries.lock().is_empty() && changes.changed().await.is_ok() {} };
        let in_time = tokio::time::timeout(patience, ended).await.is_ok();
        let none = Arc::new(NetworkMap::default());
        self.receive_networks(none.clone()).await;
        self.close().await;
        if !in_time {
            tracing::warn!("some tasks did not stop in time: killing them");
            if tokio::time::timeout(KILL_TIMEOUT, leftovers::remove_leftovers(&self.state, |_| false))
                .await
                .is_err()
            {
                tracing::warn!(
                    "some tasks could not be removed: retrying when this board next joins a cluster"
                );
            }
        }
        self.network_map_file.remove().await;
        if let Err(error) = self.state.engine.networking.apply(none).await {
            tracing::warn!(%error, "removing the cluster's remaining networks failed");
        }
    }

    /// Adds or updates a task's entry. Returns the driver of a task that is new.
    fn enter(&self, task: Task, revive: bool) -> Option<impl Future<Output = Option<()>> + use<>> {
        let mut entries = self.state.entries.lock();
        if let Some(entry) = entries.get(&task.id) {
            entry.assigned.send_replace(Some(task));
            self.state.track(entry);
            return None;
        }
        self.state.engine.executor.track(&task);
        let (id, status) = (task.id.clone(), task.status.clone());
        let (assigned, newest) = watch::channel(Some(task.clone()));
        let writer = Writer::of(&task);
        entries.insert(
            id,
            Entry {
                status,
                assigned,
                writer,
            },
        );
        drop(entries);
        let state = self.state.clone();
        // Managers don't know yet of a task that was rejected when it came.
        state.touch();
        let stopping = state.stopping.clone();
        let span = tracing::info_span!("task", id = %task.id, service = %task.origin.service_name);
        // Boxed: it holds a task and a step's future.
        let driver = Box::pin(task::drive(state, task, newest, revive));
        let driver = async move { stopping.run_until_cancelled(driver).await };
        Some(tracing::Instrument::instrument(driver, span))
    }

    /// Merges a task with the later of two statuses: ours, or the managers'. `None` if the task is neither new nor changed.
    fn merged(&self, mut task: Task) -> Option<Task> {
        let entries = self.state.entries.lock();
        let Some(entry) = entries.get(&task.id) else {
            return Some(task);
        };
        if entry.status.state >= task.status.state {
            task.status = entry.status.clone();
        }
        let same = entry.assigned.borrow().as_ref().is_some_and(|known| {
            // Compares only the fields that a manager may change after assignment.
            !task::differs(known, &task) && known.origin.sleep == task.origin.sleep
        });
        (!same).then_some(task)
    }
}
