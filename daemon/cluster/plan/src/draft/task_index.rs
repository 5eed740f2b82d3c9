//! All tasks, indexed for the questions that rules ask. Each change of a task updates the indexes, so no rule has to scan for an answer.

use crate::draft::SlotKey;
use crate::platforms::is_rejection;
use crate::slots::Slot;
use model::{NodeId, ServiceId, Task, TaskId, TaskSpec};
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

type Tasks = BTreeMap<TaskId, Arc<Task>>;

/// The tasks with their nodes' newest statuses, and with the plan's changes.
#[derive(Default)]
pub(super) struct TaskIndex {
    all: Tasks,
    services: BTreeMap<ServiceId, ServiceTasks>,
    pub by_node: Groups<NodeId>,
    /// Successors in handovers, by their predecessor.
    pub by_predecessor: Groups<TaskId>,
    /// Wanted tasks that a rebalance has made, by service.
    pub moved: Groups<ServiceId>,
    /// Tasks whose nodes can't run their image, by service.
    pub rejected: Groups<ServiceId>,
    /// The services with several wanted tasks on one node.
    pub crowded: BTreeSet<ServiceId>,
    /// Tasks with mounts.
    pub mounting: Tasks,
    /// The number of tasks that were handed to rules.
    pub reads: Cell<u64>,
}

/// The tasks of one service.
#[derive(Default)]
pub(super) struct ServiceTasks {
    pub slots: BTreeMap<Option<SlotKey>, Slot>,
    /// The number of slots that are taken.
    pub taken: u64,
    /// The networks that tasks were made for which have not ended.
    pub networks: Counts<String>,
    /// The nodes of wanted tasks.
    pub nodes: Counts<NodeId>,
    /// The number of those tasks.
    placed: usize,
}

impl TaskIndex {
    pub fn get(&self, id: &TaskId) -> Option<&Arc<Task>> {
        self.all.get(id)
    }

    pub fn of_service(&self, id: &ServiceId) -> Option<&ServiceTasks> {
        self.services.get(id)
    }

    /// The services that have tasks, including removed services.
    pub fn services(&self) -> impl Iterator<Item = &ServiceId> {
        self.services.keys()
    }

    /// Counts the tasks that a rule reads.
    pub fn counted<'a>(
        &'a self,
        tasks: impl Iterator<Item = &'a Arc<Task>>,
    ) -> impl Iterator<Item = &'a Arc<Task>> {
        tasks.inspect(|_| self.reads.set(self.reads.get() + 1))
    }

    /// Adds, replaces or removes a task, and returns the old one.
    pub fn put(&mut self, id: &TaskId, new: Option<&Arc<Task>>) -> Option<Arc<Task>> {
        let old = set(&mut self.all, id, new);
        set(&mut self.mounting, id, new.filter(|task| has_mounts(&task.spec)));
        let change = (old.as_ref(), new);
        self.by_node.put(id, change, |task| task.node_id.as_ref());
        self.by_predecessor.put(id, change, |task| {
            Some(&task.origin.handover.as_ref()?.predecessor)
        });
        self.moved.put(id, change, |task| {
            (task.origin.moves && task.is_wanted()).then_some(&task.service_id)
        });
        self.rejected
            .put(id, change, |task| is_rejection(task).then_some(&task.service_id));
        // The new task first, so that its slot and its service are not dropped in between.
        for (task, is_added) in new
            .map(|new| (new, true))
            .into_iter()
            .chain(old.iter().map(|old| (old, false)))
        {
            let tasks = self.services.entry(task.service_id.clone()).or_default();
            tasks.count(task, is_added);
            match tasks.placed > tasks.nodes.0.len() {
                true => self.crowded.insert(task.service_id.clone()),
                false => self.crowded.remove(&task.service_id),
            };
            if tasks.slots.is_empty() {
                self.services.remove(&task.service_id);
            }
        }
        old
    }
}

impl ServiceTasks {
    fn count(&mut self, task: &Arc<Task>, is_added: bool) {
        let slot_key = SlotKey::of(task);
        let slot = self.slots.entry(slot_key.clone()).or_default();
        let is_taken = |slot: &Slot| u64::from(slot_key.is_some() && slot.is_taken());
        self.taken -= is_taken(slot);
        if is_added {
            let age = (task.meta.created_at, &task.id);
            let at = slot
                .0
                .partition_point(|other| (other.meta.created_at, &other.id) < age);
            // Most slots have one task, and a `Vec` would grow to four.
            slot.0.reserve_exact(1);
            slot.0.insert(at, task.clone());
        } else if let Some(at) = slot.0.iter().position(|other| Arc::ptr_eq(other, task)) {
            slot.0.remove(at);
        }
        self.taken += is_taken(slot);
        if slot.0.is_empty() {
            self.slots.remove(&slot_key);
        }
        if let Some(node) = task.node_id.clone().filter(|_| task.is_wanted()) {
            self.nodes.count(node, is_added);
            self.placed = if is_added {
                self.placed + 1
            } else {
                self.placed - 1
            };
        }
        if !task.status.state.is_final() {
            for network in task
                .spec
                .networks
                .iter()
                .flatten()
                .filter(|network| !network.is_local())
            {
                self.networks.count(network.target().to_owned(), is_added);
            }
        }
    }
}

/// True if tasks of the spec may use volumes or folders.
pub(super) fn has_mounts(spec: &TaskSpec) -> bool {
    let mut containers = spec.container_spec.iter();
    containers.any(|container| container.mounts.as_ref().is_some_and(|mounts| !mounts.is_empty()))
}

fn set(tasks: &mut Tasks, id: &TaskId, new: Option<&Arc<Task>>) -> Option<Arc<Task>> {
    match new {
        Some(new) => tasks.insert(id.clone(), new.clone()),
        None => tasks.remove(id),
    }
}

/// Tasks by a key that some of them have.
pub(super) struct Groups<K>(BTreeMap<K, Tasks>);

impl<K> Default for Groups<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord + Clone> Groups<K> {
    /// The tasks with this key, by id.
    pub fn get(&self, key: &K) -> impl Iterator<Item = &Arc<Task>> {
        self.0.get(key).into_iter().flat_map(Tasks::values)
    }

    pub fn has(&self, key: &K) -> bool {
        self.0.contains_key(key)
    }

    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.0.keys()
    }

    pub fn all(&self) -> impl Iterator<Item = &Arc<Task>> {
        self.0.values().flat_map(Tasks::values)
    }

    fn put(
        &mut self,
        id: &TaskId,
        (old, new): (Option<&Arc<Task>>, Option<&Arc<Task>>),
        key: fn(&Task) -> Option<&K>,
    ) {
        let (from, to) = (old.and_then(|old| key(old)), new.and_then(|new| key(new)));
        if let Some(to) = to {
            set(self.0.entry(to.clone()).or_default(), id, new);
        }
        if let Some(from) = from.filter(|_| from != to)
            && let Some(tasks) = self.0.get_mut(from)
        {
            tasks.remove(id);
            if tasks.is_empty() {
                self.0.remove(from);
            }
        }
    }
}

/// A multiset.
pub(super) struct Counts<K>(BTreeMap<K, usize>);

impl<K> Default for Counts<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Ord> Counts<K> {
    /// Adds the key once more, or takes it out once.
    pub fn count(&mut self, key: K, is_added: bool) {
        if is_added {
            *self.0.entry(key).or_default() += 1;
        } else if let Some(count) = self.0.get_mut(&key).filter(|count| **count > 1) {
            *count -= 1;
        } else {
            self.0.remove(&key);
        }
    }

    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.0.keys()
    }

    /// Each key with its count.
    pub fn iter(&self) -> impl Iterator<Item = (&K, usize)> {
        self.0.iter().map(|(key, count)| (key, *count))
    }
}
