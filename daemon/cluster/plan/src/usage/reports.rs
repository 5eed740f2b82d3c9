//! The boards' newest measurements, with an index by service.

use super::{MAX_MEMORY, MIB};
use imbl::OrdMap;
use model::usage::{BoardUsage, MAX_MEASURED_VOLUMES, RunState, TaskUsage};
use model::{NodeId, ServiceId, Task};
use state::{View, changed};
use std::collections::BTreeMap;
use std::sync::Arc;

/// No board runs the daemon with less memory.
const MIN_MEMORY: u64 = 32 * MIB;
/// Even with swap, a board holds at most so many times its memory.
const MAX_OVERCOMMIT: u64 = 8;
const MAX_MILLICORES: u64 = 4_096_000;
const MAX_DISK: u64 = 1 << 52;
const MAX_DATA_DISKS: usize = 256;

/// The boards' newest plausible measurements. Those of a lost board stay, as they tell the sizes of the tasks to replace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct UsageReports {
    boards: OrdMap<NodeId, Arc<BoardUsage>>,
    /// The number of tasks of each size. Sizes are coarse, so a service has few, however many tasks it has.
    services: OrdMap<ServiceId, BTreeMap<CoarseSize, usize>>,
}

/// The rounded figures of a task, or the largest among a service's tasks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct CoarseSize {
    pub needed: u64,
    pub peak: Option<u64>,
    pub has_full_day: bool,
}

impl UsageReports {
    /// Takes a board's report, without tasks that are not the board's own. An absurd report counts as missing.
    pub fn take(&mut self, view: &View, node: &NodeId, mut usage: BoardUsage) {
        self.forget(node);
        usage.tasks.retain(|id, measured| {
            let own = view.task(id).filter(|task| task.node_id.as_ref() == Some(node));
            if let Some(task) = own {
                measured.service = task.service_id.clone();
            }

            // The name reaches the history, and an untrusted worker could send any text.
            if let Some(sleep) = &mut measured.sleep {
                sleep
                    .early_end
                    .take_if(|(app, _)| view.members_of(app).next().is_none());
            }
            own.is_some()
        });
        if !is_plausible(&usage) {
            return;
        }
        for (service, size) in coarse_sizes(&usage) {
            let sizes = self.services.entry(service.clone()).or_default();
            *sizes.entry(size).or_default() += 1;
        }
        self.boards.insert(node.clone(), Arc::new(usage));
    }

    /// Drops a board's report.
    pub fn forget(&mut self, node: &NodeId) {
        let Some(old) = self.boards.remove(node) else {
            return;
        };
        for (service, size) in coarse_sizes(&old) {
            let sizes = self.services.entry(service.clone()).or_default();
            sizes.entry(size).and_modify(|count| *count -= 1);
            sizes.retain(|_, count| *count > 0);
            if sizes.is_empty() {
                self.services.remove(service);
            }
        }
    }

    /// Drops the reports of boards that have left the cluster.
    pub fn forget_removed_nodes(&mut self, view: &View) {
        for id in self.boards.clone().keys().filter(|id| view.node(id).is_none()) {
            self.forget(id);
        }
    }

    /// True if no board has figures.
    pub fn is_empty(&self) -> bool {
        self.boards.is_empty()
    }

    /// A board's last report, even if the board is down.
    pub fn board(&self, node: &NodeId) -> Option<&BoardUsage> {
        self.boards.get(node).map(|usage| &**usage)
    }

    /// A task's last figures.
    pub fn task(&self, task: &Task) -> Option<&TaskUsage> {
        self.board(task.node_id.as_ref()?)?.tasks.get(&task.id)
    }

    /// True if the task sleeps.
    pub fn is_asleep(&self, task: &Task) -> bool {
        self.task(task)
            .is_some_and(|usage| usage.state == RunState::Asleep)
    }

    /// The largest figures among a service's tasks.
    pub(super) fn largest(&self, service: &ServiceId) -> Option<CoarseSize> {
        let sizes = self.services.get(service)?.keys().copied();
        sizes.reduce(|a, b| CoarseSize {
            needed: a.needed.max(b.needed),
            peak: a.peak.max(b.peak),
            has_full_day: a.has_full_day && b.has_full_day,
        })
    }

    /// The boards whose reports differ from the earlier ones.
    pub(crate) fn changed_boards(&self, before: &Self) -> Vec<NodeId> {
        changed(&before.boards, &self.boards)
            .map(|(id, ..)| id.clone())
            .collect()
    }

    /// The apps that boards have ended early since the earlier reports: one of the app's services, and the app that needed the memory.
    pub fn early_ends_since<'a>(&'a self, before: &'a Self) -> Vec<(&'a ServiceId, &'a str)> {
        let mut ends = BTreeMap::new();
        for (node, ..) in changed(&before.boards, &self.boards) {
            // A new leader's first report has nothing new.
            let (Some(old), Some(new)) = (before.board(node), self.board(node)) else {
                continue;
            };
            for (id, task) in &new.tasks {
                let end = task.sleep.as_ref().and_then(|sleep| sleep.early_end.as_ref());
                let known = old.tasks.get(id).and_then(|task| task.sleep.as_ref());
                if let Some(end) = end
                    && known.is_some_and(|known| known.early_end.as_ref() != Some(end))
                {
                    ends.entry((node, end)).or_insert((&task.service, end.0.as_str()));
                }
            }
        }
        ends.into_values().collect()
    }

    /// The services whose largest figures differ from the earlier ones.
    pub(crate) fn changed_services(&self, before: &Self) -> Vec<ServiceId> {
        let ids = changed(&before.services, &self.services).map(|(id, ..)| id.clone());
        ids.filter(|id| before.largest(id) != self.largest(id)).collect()
    }
}

fn is_plausible(usage: &BoardUsage) -> bool {
    let most = usage.memory_total.saturating_mul(MAX_OVERCOMMIT).min(MAX_MEMORY);
    let is_task_plausible =
        |task: &TaskUsage| task.memory_needed() <= most && task.millicores <= MAX_MILLICORES;
    (MIN_MEMORY..=MAX_MEMORY).contains(&usage.memory_total)
        && usage.memory_overhead.max(usage.memory_reserve) <= usage.memory_total
        && usage.memory_used() <= most
        && usage.millicores.max(usage.millicores_total) <= MAX_MILLICORES
        && are_disks_plausible(usage)
        && usage.tasks.values().all(is_task_plausible)
}

fn are_disks_plausible(usage: &BoardUsage) -> bool {
    let mut data_disks = usage.data_disks.iter();
    (usage.disk_free..=MAX_DISK).contains(&usage.disk_total)
        && usage.data_disks.len() <= MAX_DATA_DISKS
        && data_disks
            .all(|(name, disk)| model::is_disk_name(name) && (disk.free..=MAX_DISK).contains(&disk.total))
        && usage.volumes.len() <= MAX_MEASURED_VOLUMES
        && usage
            .volumes
            .iter()
            .all(|(name, bytes)| model::check_volume_name(name).is_ok() && *bytes <= MAX_DISK)
}

fn coarse_sizes(usage: &BoardUsage) -> impl Iterator<Item = (&ServiceId, CoarseSize)> {
    let measured = usage.tasks.values().filter(|task| task.memory_needed() > 0);
    measured.map(|task| {
        let size = CoarseSize {
            needed: rounded_up(task.memory_needed()),
            peak: task.peak.map(rounded_up),
            has_full_day: task.has_full_day,
        };
        (&task.service, size)
    })
}

/// Rounds up to one of 16 steps between two powers of two, which are at least 4 MiB apart.
fn rounded_up(bytes: u64) -> u64 {
    bytes.next_multiple_of((bytes.next_power_of_two() / 32).max(4 * MIB))
}
