//! The memory, processor time and disk space that a board and its tasks use, as the board reports them to the leader.
//!
//! Memory is the working set in bytes, including pages in swap and excluding the page cache. Processor time is in thousandths of a core.

use crate::{ServiceId, TaskId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// One part in so many of a board's memory is left to the page cache, which holds the programs' code.
const CACHE_SHARE: u64 = 10;

/// A board reports the sizes of at most so many volumes.
pub const MAX_MEASURED_VOLUMES: usize = 256;

/// The memory that tasks can hold without crowding a board. The arguments are those of [`BoardUsage`].
pub fn usable_memory(total: u64, overhead: u64, reserve: u64) -> u64 {
    total.saturating_sub(overhead.saturating_add(total / CACHE_SHARE).max(reserve))
}

/// A board's measurements.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct BoardUsage {
    /// The board's memory, without swap.
    pub memory_total: u64,
    /// The memory that the system and the daemon use.
    pub memory_overhead: u64,
    /// The memory that the containers' common limit leaves to the system, used or not.
    pub memory_reserve: u64,
    /// The board's processor time: 1,000 for each core.
    pub millicores_total: u64,
    /// The processor time in use, including that of tasks.
    pub millicores: u64,
    /// The size of the disk that has the state folder; 0 if unknown.
    pub disk_total: u64,
    /// The free bytes on that disk.
    pub disk_free: u64,
    /// The open data disks, by name.
    pub data_disks: BTreeMap<String, DataDiskUsage>,
    /// The bytes that the largest local volumes take on their disks. A figure may be hours old.
    pub volumes: BTreeMap<String, u64>,
    /// The tasks. A task is absent until the board has measured it twice.
    pub tasks: BTreeMap<TaskId, TaskUsage>,
}

/// A data disk's measurements.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct DataDiskUsage {
    /// The size in bytes.
    pub total: u64,
    /// The free bytes.
    pub free: u64,
    /// True if the disk has a backup repository, and so gets no new volumes.
    pub has_backups: bool,
}

/// A task's measurements.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct TaskUsage {
    /// The task's service. The leader takes it from the store.
    #[serde(skip)]
    pub service: ServiceId,
    /// Whether the task has processes.
    pub state: RunState,
    /// True if the board puts the task to sleep when its app is idle.
    pub may_sleep: bool,
    /// Of such a task: why its app is awake, or asleep.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sleep: Option<Box<crate::SleepReport>>,
    /// True if the program has saved files in its container, which a new task would lack.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_saved_files: bool,
    /// The task's memory when it last had processes; 0 if unknown.
    pub memory: u64,
    /// The most memory that the task has held for minutes on end, in the last day or two. Absent in the task's first minutes.
    pub peak: Option<u64>,
    /// True if the peak is that of at least a day.
    pub has_full_day: bool,
    /// The processor time in use.
    pub millicores: u64,
}

/// Whether a task has processes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum RunState {
    /// The task has processes.
    #[default]
    Awake,
    /// The next request starts the task's processes.
    Asleep,
    /// A standalone container that does not run.
    Stopped,
}

/// The bytes of a disk that a retiring board's files may take: a tenth of the disk stays free, and at most 1 GiB.
pub fn room_for_moves(total: u64, free: u64) -> u64 {
    free.saturating_sub((total / 10).min(1 << 30))
}

impl TaskUsage {
    /// The memory that the task holds now.
    pub fn memory_used(&self) -> u64 {
        match self.state {
            RunState::Awake => self.memory,
            RunState::Asleep | RunState::Stopped => 0,
        }
    }

    /// The memory that the task needs while it is awake; 0 if unknown.
    pub fn memory_needed(&self) -> u64 {
        self.memory.max(self.peak.unwrap_or(0))
    }
}

impl BoardUsage {
    /// The data disk that gets new volumes; none if they go to the card.
    pub fn disk_for_volumes(&self) -> Option<DataDiskUsage> {
        let usable = self.data_disks.values().filter(|disk| !disk.has_backups);
        usable.max_by_key(|disk| disk.free).copied()
    }

    /// The memory that the system and all tasks hold now. Swap lets it exceed the total.
    pub fn memory_used(&self) -> u64 {
        let of_tasks = self.tasks.values().map(TaskUsage::memory_used);
        of_tasks.fold(self.memory_overhead, u64::saturating_add)
    }
}
