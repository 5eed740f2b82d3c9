//! Reading the draft's tasks. There is no way to read all of them: rules read those of a service, of a node, or of the due slots.

use super::Draft;
use crate::draft::{Holders, SlotKey};
use crate::scheduler::NodeInfo;
use crate::slots::{Slot, Slots};
use model::{Network, NetworkId, NodeId, ServiceId, Task, TaskId};
use std::collections::BTreeMap;
use std::sync::Arc;

impl Draft<'_> {
    /// A task.
    pub fn task(&self, id: &TaskId) -> Option<&Arc<Task>> {
        self.cache.tasks.get(id)
    }

    /// A service's tasks, by slot and age.
    pub fn tasks_of(&self, service: &ServiceId) -> impl Iterator<Item = &Arc<Task>> {
        let tasks = self.cache.tasks.of_service(service).into_iter();
        let slots = tasks.flat_map(|tasks| tasks.slots.values());
        self.cache.tasks.counted(slots.flat_map(|slot| &slot.0))
    }

    /// The tasks of a node, by id.
    pub fn tasks_on(&self, node: &NodeId) -> impl Iterator<Item = &Arc<Task>> {
        self.cache.tasks.counted(self.cache.tasks.by_node.get(node))
    }

    /// The tasks that have mounts, by id.
    pub fn mounting_tasks(&self) -> impl Iterator<Item = &Arc<Task>> {
        self.cache.tasks.counted(self.cache.tasks.mounting.values())
    }

    /// The tasks that were made to take over from this one in a handover.
    pub fn successors(&self, predecessor: &TaskId) -> impl Iterator<Item = &Arc<Task>> {
        self.cache
            .tasks
            .counted(self.cache.tasks.by_predecessor.get(predecessor))
    }

    /// The wanted tasks that rebalancing has made.
    pub fn moved_tasks(&self) -> impl Iterator<Item = &Arc<Task>> {
        self.cache.tasks.counted(self.cache.tasks.moved.all())
    }

    /// The same of one service, by id.
    pub fn moved_tasks_of(&self, service: &ServiceId) -> impl Iterator<Item = &Arc<Task>> {
        self.cache.tasks.counted(self.cache.tasks.moved.get(service))
    }

    /// The nodes of a service's wanted tasks, with their numbers of them; none unless a node has several.
    pub fn crowding(&self, service: &ServiceId) -> BTreeMap<&NodeId, usize> {
        let tasks = &self.cache.tasks;
        let crowded = tasks
            .of_service(service)
            .filter(|_| tasks.crowded.contains(service));
        crowded.into_iter().flat_map(|tasks| tasks.nodes.iter()).collect()
    }

    /// True if a node has rejected a task of the service for its platform.
    pub fn has_rejections(&self, service: &ServiceId) -> bool {
        self.cache.tasks.rejected.has(service)
    }

    /// A slot, if it has tasks.
    pub(crate) fn slot(&self, service: &ServiceId, slot_key: &SlotKey) -> Option<&Slot> {
        let tasks = self.cache.tasks.of_service(service)?;
        tasks.slots.get(&Some(slot_key.clone()))
    }

    /// All slots of a service that have tasks, as they are now.
    pub(crate) fn slots(&self, service: &ServiceId) -> Slots {
        let tasks = self.cache.tasks.of_service(service).into_iter();
        self.copied(tasks.flat_map(|tasks| &tasks.slots))
    }

    pub(super) fn copied<'s>(&self, slots: impl Iterator<Item = (&'s Option<SlotKey>, &'s Slot)>) -> Slots {
        let copy = |slot: &Slot| Slot(self.cache.tasks.counted(slot.0.iter()).cloned().collect());
        let slots = slots.filter_map(|(slot_key, slot)| Some((slot_key.clone()?, copy(slot))));
        slots.collect()
    }

    /// The number of a service's slots that are taken.
    pub fn taken_slots(&self, service: &ServiceId) -> u64 {
        self.cache
            .tasks
            .of_service(service)
            .map_or(0, |tasks| tasks.taken)
    }

    /// The networks that a service's tasks were made for, unless those tasks have ended.
    pub fn networks_in_use_by(&self, service: &ServiceId) -> impl Iterator<Item = &String> {
        let tasks = self.cache.tasks.of_service(service).into_iter();
        tasks.flat_map(|tasks| tasks.networks.keys())
    }

    /// The networks as tasks have them, removed networks included.
    pub fn networks_of_tasks(&self) -> impl Iterator<Item = &Network> {
        self.cache.addresses.networks_of_tasks()
    }

    /// The holders of a network's addresses; none if it has none.
    pub fn holders(&self, network: &NetworkId) -> Option<&Holders> {
        self.cache.addresses.of(network)
    }

    /// The scheduler's sums for a node. `sum_up` is only called if the node or the load of its tasks has changed.
    pub(crate) fn node_info(&self, node: &NodeId, sum_up: impl FnOnce() -> NodeInfo) -> Arc<NodeInfo> {
        if let Some(known) = self.cache.node_infos.borrow().get(node) {
            return known.clone();
        }
        let node_info = Arc::new(sum_up());
        self.cache
            .node_infos
            .borrow_mut()
            .insert(node.clone(), node_info.clone());
        node_info
    }
}
