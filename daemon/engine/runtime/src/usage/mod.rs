//! Measures what the board and its tasks use, for the leader. Nothing here writes to a disk.

mod counters;
mod disks;
mod saved_files;
mod trend;

pub(crate) use counters::{Counters, Groups};

use crate::engine::Engine;
use crate::layers::layers;
use crate::{memory, oci};
use containerd::snapshot;
use disks::DiskMeter;
use fsutil::space::Space;
use model::usage::{BoardUsage, RunState, TaskUsage, usable_memory};
use model::{Task, TaskId, TaskState, container_id};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use tokio::sync::Notify;
use tokio::time::Instant;
use trend::{ProcessorRate, TaskTrend, steadied};

/// The smallest change of the system's memory that is reported.
const OVERHEAD_STEP: u64 = 16 << 20;
/// The same for free disk space.
const DISK_STEP: u64 = 64 << 20;
/// For containerd to name the layers of new tasks. The next measurement asks for the remaining layers.
const LAYERS_TIMEOUT: Duration = Duration::from_secs(2);

/// The state between two measurements.
#[derive(Default)]
pub(crate) struct Meter {
    previous: Mutex<Option<Trends>>,
    /// The writable layer of each running task of a service.
    layers: Mutex<BTreeMap<TaskId, PathBuf>>,
    change: Notify,
}

#[derive(Default)]
struct Trends {
    overhead: u64,
    disk_free: u64,
    disks: DiskMeter,
    processor: ProcessorRate,
    tasks: BTreeMap<TaskId, TaskTrend>,
}

impl Meter {
    /// Asks for a measurement before the next regular one.
    pub fn changed(&self) {
        self.change.notify_one();
    }

    /// Waits for [`Self::changed`].
    pub async fn wait_for_change(&self) {
        self.change.notified().await;
    }
}

/// Finds the writable layers that [`measure`] examines.
pub(crate) async fn find_layers(engine: &Engine, tasks: &[Task]) {
    let known = &engine.usage.layers;
    let runs = |task: &&Task| task.status.state == TaskState::Running;
    known
        .lock()
        .retain(|id, _| tasks.iter().filter(runs).any(|task| task.id == *id));

    let end = Instant::now() + LAYERS_TIMEOUT;
    for task in tasks {
        if !runs(&task) || known.lock().contains_key(&task.id) {
            continue;
        }

        let id = container_id(&task.id);
        if let Ok(Ok(mounts)) = tokio::time::timeout_at(end, snapshot::mounts(&engine.client, &id)).await {
            known.lock().insert(task.id.clone(), layers(&mounts).upper.into());
        }
    }
}

/// Measures the board and these tasks; none if the kernel has no memory controller. Blocks.
pub(crate) fn measure(engine: &Engine, tasks: &[Task], now: Instant) -> Option<BoardUsage> {
    let board = groups().board(memory::total()?)?;
    let disk = Space::of(&engine.config.state_dir).unwrap_or(Space { total: 0, free: 0 });
    let mut previous = engine.usage.previous.lock();
    let is_first = previous.is_none();
    let trends = previous.get_or_insert_default();
    let mut known = std::mem::take(&mut trends.tasks);
    let mut measured = BTreeMap::new();
    for task in tasks.iter().filter(|task| !task.status.state.is_final()) {
        let mut trend = known.remove(&task.id).unwrap_or_default();
        // The tasks that a restarted daemon finds have finished loading.
        trend.has_loaded |= is_first && task.status.state == TaskState::Running;
        if let Some(usage) = measure_task(engine, task, &mut trend, now) {
            measured.insert(task.id.clone(), usage);
        }
        trends.tasks.insert(task.id.clone(), trend);
    }
    trends.overhead = steadied(trends.overhead, board.overhead, OVERHEAD_STEP).min(board.total);
    trends.disk_free = steadied(trends.disk_free, disk.free, DISK_STEP).min(disk.total);
    trends
        .disks
        .refresh(&engine.volumes, &engine.config.state_dir, now);
    let cores = std::thread::available_parallelism().map_or(1, |count| count.get() as u64);
    Some(BoardUsage {
        memory_total: board.total,
        memory_overhead: trends.overhead,
        memory_reserve: board.reserve,
        millicores_total: cores * 1000,
        millicores: trends.processor.update(board.cpu, now),
        disk_total: disk.total,
        disk_free: trends.disk_free,
        data_disks: trends.disks.data_disks(),
        volumes: trends.disks.volumes(),
        tasks: measured,
    })
}

fn measure_task(engine: &Engine, task: &Task, trend: &mut TaskTrend, now: Instant) -> Option<TaskUsage> {
    let usage = if engine.sleep.is_asleep(&container_id(&task.id)) {
        trend.rest(RunState::Asleep)
    } else if let Some(counters) = task_counters(task) {
        trend.run(counters, now)?
    } else if task.is_standalone() && task.status.state >= TaskState::Ready {
        trend.rest(RunState::Stopped)
    } else {
        trend.last()?
    };
    Some(TaskUsage {
        may_sleep: task.origin.sleep.is_some() && !task.is_job(),
        sleep: task.origin.sleep.as_ref().and_then(|policy| {
            engine
                .sleep
                .read(|board| Some(Box::new(board.apps.get(&policy.app)?.report.clone())))
        }),
        has_saved_files: may_have_saved_files(engine, task),
        ..usage
    })
}

/// A layer that can't be read may have files.
fn may_have_saved_files(engine: &Engine, task: &Task) -> bool {
    if task.status.state != TaskState::Running {
        return false;
    }

    let layer = engine.usage.layers.lock().get(&task.id).cloned();
    layer.is_none_or(|layer| saved_files::exist_in(&layer).unwrap_or(true))
}

/// A task's counters; none if it has no control group. Blocks.
pub(crate) fn task_counters(task: &Task) -> Option<Counters> {
    groups().counters(&oci::control_group(task, &container_id(&task.id)))
}

/// The bytes that containers can still take without crowding the board; none if the kernel has no memory controller. Blocks.
pub(crate) fn available_memory() -> Option<u64> {
    let board = groups().board(memory::total()?)?;
    Some(usable_memory(board.total, board.overhead, board.reserve).saturating_sub(board.containers))
}

fn groups() -> Groups<'static> {
    Groups::below(Path::new("/"))
}
