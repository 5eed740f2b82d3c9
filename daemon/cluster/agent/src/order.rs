//! The order of a board's own starts and stops: after a boot, and before a shutdown. It needs no leader.
//!
//! A task starts once its dependencies run and are healthy, and stops after its dependants. Every wait has a limit: a dependency that never
//! comes must not keep an app down, and a program that hangs must not keep the board on.

use crate::worker_state::WorkerState;
use exec::{Controller, Error};
use model::network_map::NetworkMap;
use model::ups::Dependants;
use model::{Task, TaskId, TaskState};
use parking_lot::Mutex;
use spec::Ordered;
use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};

/// The longest wait for a dependency. A database may have to replay its log after a power cut.
const START_LIMIT: Duration = Duration::from_secs(5 * 60);
/// The same for a dependency on another board while no leader says whether that dependency runs.
const LEADERLESS_LIMIT: Duration = Duration::from_secs(60);
/// The grace period of a task that names none.
const DEFAULT_GRACE: Duration = Duration::from_secs(10);
/// The time beyond its grace period that containerd gets to stop a task, and then to kill it.
const KILL_TIMEOUT: Duration = Duration::from_secs(15);

/// The longest wait for dependants on a low battery, which has to last for the databases' own stops.
const BATTERY_PATIENCE: Duration = Duration::from_secs(30);
/// The longest grace period on a low battery.
const BATTERY_GRACE: Duration = Duration::from_secs(10 * 60);

/// The tasks that are being recreated after a boot.
#[derive(Default)]
pub(crate) struct Boot {
    /// Their saved statuses still say that they run.
    reviving: Mutex<BTreeSet<TaskId>>,
    /// False while the network map is the one from before the boot.
    has_new_map: AtomicBool,
}

impl Boot {
    pub fn new(reviving: impl Iterator<Item = TaskId>) -> Self {
        Self {
            reviving: Mutex::new(reviving.collect()),
            has_new_map: AtomicBool::new(false),
        }
    }

    pub fn note_revived(&self, task: &TaskId) {
        self.reviving.lock().remove(task);
    }

    /// True of the first map.
    pub fn note_new_map(&self) -> bool {
        !self.has_new_map.swap(true, Ordering::Relaxed)
    }
}

/// What a task's start waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Awaited {
    Nothing,
    /// The leader's word on a dependency of another board.
    Leader,
    Dependency,
}

/// Waits until the dependencies of a task that is being recreated are up, or until the limit.
pub(crate) async fn await_dependencies(worker: &WorkerState, task: &Task) {
    // The runtime wakes the tasks of an app that may sleep, in the same order.
    if task.origin.sleep.is_some() || Ordered::of_task(task).dependencies().is_empty() {
        return;
    }

    let begun = Instant::now();
    let (mut statuses, mut maps) = (worker.changed.subscribe(), worker.networks.target());
    loop {
        let map = maps.borrow_and_update().received().cloned();
        let limit = match awaited(worker, task, map.as_deref()) {
            Awaited::Nothing => return,
            Awaited::Leader => LEADERLESS_LIMIT,
            Awaited::Dependency => START_LIMIT,
        };

        let changed = async {
            tokio::select! {
                changed = statuses.changed() => changed,
                changed = maps.changed() => changed,
            }
        };
        if !matches!(timeout_at(begun + limit, changed).await, Ok(Ok(()))) {
            return tracing::warn!("starting without the task's dependencies, which have not come up");
        }
    }
}

fn awaited(worker: &WorkerState, task: &Task, map: Option<&NetworkMap>) -> Awaited {
    let mut local: Vec<Task> = worker
        .entries
        .lock()
        .values()
        .filter_map(|entry| entry.task())
        .collect();
    local.retain(|other| other.is_wanted() || other.status.state == TaskState::Complete);
    let reviving = worker.boot.reviving.lock().clone();
    let is_up = |other: &Task| {
        let has_process = other
            .status
            .container_status
            .as_ref()
            .is_none_or(|status| status.pid != 0);
        let runs = other.status.state == TaskState::Running && has_process && !reviving.contains(&other.id);
        runs || other.status.state == TaskState::Complete
    };

    let service = Ordered::of_task(task);
    let of_dependency = |name: &String| match service.find(name, local.iter().map(Ordered::of_task)) {
        Some(at) => {
            let mut replicas = local
                .iter()
                .filter(|other| other.service_id == local[at].service_id);
            // A job that the power cut has interrupted is not run again by this board.
            match local[at].is_job() || replicas.any(is_up) {
                true => Awaited::Nothing,
                false => Awaited::Dependency,
            }
        }
        // The network map knows containers only by their own names.
        None if task.is_standalone() => Awaited::Nothing,
        None => {
            let names = [service.in_stack(name), Some(name.clone())];
            let mut known = names.iter().flatten().filter_map(|name| serves(map?, name));
            match known.next() {
                None => Awaited::Nothing,
                Some(_) if !worker.boot.has_new_map.load(Ordering::Relaxed) => Awaited::Leader,
                Some(true) => Awaited::Nothing,
                Some(false) => Awaited::Dependency,
            }
        }
    };
    service
        .dependencies()
        .iter()
        .map(of_dependency)
        .max()
        .unwrap_or(Awaited::Nothing)
}

/// Whether a task of the service with this name accepts connections; none if the board's networks have no such task.
fn serves(map: &NetworkMap, service: &str) -> Option<bool> {
    let endpoints = map.networks.iter().flat_map(|network| network.endpoints.iter());
    let own = endpoints.filter(|endpoint| {
        endpoint
            .name
            .strip_prefix(service)
            .is_some_and(|rest| rest.starts_with('.'))
    });
    own.map(|endpoint| endpoint.accepts_connections).max()
}

/// Stops tasks, each after its dependants and with its own grace period. Whatever still runs after `limit` is killed.
pub(crate) async fn stop_all(worker: &WorkerState, tasks: &[Task], limit: Duration) {
    let (stops, end) = (Stops::new(tasks), Instant::now() + limit);
    let stop = async |at: usize| {
        let task = &tasks[at];

        // A dependant that takes very long leaves this task its own grace period.
        let patience = grace(task).saturating_add(KILL_TIMEOUT).min(limit);
        let _ = timeout_at(end - patience, stops.await_dependants(at)).await;

        let controller = worker.engine.executor.controller(task);
        end_task(task, &*controller, controller.shutdown(), patience).await;
        stops.note_stopped(at);
    };
    futures::future::join_all((0..tasks.len()).map(stop)).await;
}

/// Stops tasks for a low battery. The session goes on meanwhile, so a task also waits for its `dependants` on other boards.
pub(crate) async fn suspend_all(worker: &WorkerState, tasks: &[Task], dependants: &Dependants) {
    let stops = Stops::new(tasks);
    let stop = async |at: usize| {
        let task = &tasks[at];
        let others = async {
            stops.await_dependants(at).await;
            let names = dependants.get(&task.service_id).map(Vec::as_slice);
            await_distant(worker, names.unwrap_or_default()).await;
        };
        let _ = timeout(BATTERY_PATIENCE, others).await;

        let controller = worker.engine.executor.controller(task);
        let patience = grace(task).min(BATTERY_GRACE) + KILL_TIMEOUT;
        end_task(task, &*controller, controller.suspend(), patience).await;
        stops.note_stopped(at);
        worker.note_without_process(&task.id);
    };
    futures::future::join_all((0..tasks.len()).map(stop)).await;
}

/// Waits until none of these services accepts connections. Their boards report a task without a process once it has stopped.
async fn await_distant(worker: &WorkerState, services: &[String]) {
    let mut maps = worker.networks.target();
    loop {
        let map = maps.borrow_and_update().received().cloned();
        let any_serves = map.is_some_and(|map| services.iter().any(|name| serves(&map, name) == Some(true)));
        if !any_serves || maps.changed().await.is_err() {
            return;
        }
    }
}

/// The progress of a board's stop. Tasks are known by their indexes.
struct Stops<'a> {
    tasks: &'a [Task],
    /// The dependencies of each task.
    order: Vec<BTreeSet<usize>>,
    running: watch::Sender<BTreeSet<usize>>,
}

impl<'a> Stops<'a> {
    fn new(tasks: &'a [Task]) -> Self {
        Self {
            tasks,
            order: spec::dependency_order(&tasks.iter().map(Ordered::of_task).collect::<Vec<_>>()),
            running: watch::Sender::new((0..tasks.len()).collect()),
        }
    }

    async fn await_dependants(&self, at: usize) {
        let is_own = |needed: &usize| self.tasks[*needed].service_id == self.tasks[at].service_id;
        let needs = |other: &usize| self.order[*other].iter().any(is_own);
        let mut running = self.running.subscribe();
        drop(running.wait_for(|running| !running.iter().any(needs)).await);
    }

    fn note_stopped(&self, at: usize) {
        self.running
            .send_modify(|running| running.retain(|other| *other != at));
    }
}

/// Kills a task whose `stop` has not ended after `patience`.
async fn end_task(
    task: &Task,
    controller: &dyn Controller,
    stop: impl Future<Output = Result<(), Error>>,
    patience: Duration,
) {
    let ended = match timeout(patience, stop).await {
        Ok(ended) => ended,
        // containerd may hang, and must not block the shutdown.
        Err(_) => timeout(KILL_TIMEOUT, controller.terminate())
            .await
            .unwrap_or_else(|_| Err(Error::Temporary("killing the task timed out".to_owned()))),
    };
    if let Err(error) = ended {
        tracing::warn!(task = %task.id, %error, "stopping a task failed");
    }
}

pub(crate) fn grace(task: &Task) -> Duration {
    let nanos = task
        .spec
        .container_spec
        .as_ref()
        .and_then(|container| container.stop_grace_period);
    // Docker's -1 means no limit.
    nanos.map_or(DEFAULT_GRACE, |nanos| {
        u64::try_from(nanos).map_or(Duration::MAX, Duration::from_nanos)
    })
}
