//! Changes to the draft. In builds with debug assertions each is checked against the table of writers.

use super::Draft;
use crate::draft::Subject;
use crate::draft::writers::Planner;
use model::{
    Network, NetworkId, Node, NodeId, NodeRole, ReplicatedVolume, Service, ServiceId, Task, TaskId, TaskState,
};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;

/// Most new tasks in one plan, so that none grows without end; the next plan goes on.
pub const MAX_NEW_TASKS: usize = 1000;
/// New tasks that each service gets beyond that, so that a service of thousands keeps no other waiting.
const RESERVED_NEW_TASKS: usize = 10;
/// Most new tasks in one plan, those included.
const MAX_WITH_RESERVED: usize = 2 * MAX_NEW_TASKS;

impl Draft<'_> {
    /// True if another task of the service may be made in this plan; asks to plan again if not.
    pub fn may_create(&mut self, service: &ServiceId) -> bool {
        let limit = match self.new_tasks.get(service) {
            Some(own) if *own >= RESERVED_NEW_TASKS => MAX_NEW_TASKS,
            _ => MAX_WITH_RESERVED,
        };
        if self.all_new_tasks >= limit {
            self.wake_for(Subject::Service(service.clone()), self.now);
        }
        self.all_new_tasks < limit
    }

    /// Adds a task and returns its id.
    pub fn add_task(&mut self, mut task: Task) -> TaskId {
        debug_assert_eq!(self.planner, Planner::Orchestrator);
        let id = TaskId::generate(&mut *self.rng);
        task.id = id.clone();
        *self.new_tasks.entry(task.service_id.clone()).or_default() += 1;
        self.all_new_tasks += 1;
        self.put_task(&id, Some(task));
        id
    }

    /// Changes a task, if it is still there and the change makes a difference.
    pub fn edit_task(&mut self, id: &TaskId, change: impl FnOnce(&mut Task)) {
        let Some(task) = self.task(id) else {
            return;
        };
        let mut next = (**task).clone();
        change(&mut next);
        if next != **task {
            debug_assert!(
                self.planner.may_change_task(task, &next),
                "{:?}: {next:?}",
                self.planner
            );
            self.put_task(id, Some(next));
        }
    }

    fn put_task(&mut self, id: &TaskId, task: Option<Task>) {
        self.cache.put_task(id, task.map(Arc::new));
        self.cache.edited_tasks.insert(id.clone());
        self.edits += 1;
    }

    /// Wants a later state of a task; an earlier one is never wanted again.
    pub fn want(&mut self, id: &TaskId, desired: TaskState) {
        if self.task(id).is_some_and(|task| task.desired_state < desired) {
            let now = self.now;
            self.edit_task(id, |task| {
                task.desired_state = desired;
                task.meta.updated_at = now;
            });
        }
    }

    /// Forgets a task.
    pub fn remove_task(&mut self, id: &TaskId) {
        debug_assert_eq!(self.planner, Planner::TaskReaper);
        if self.task(id).is_some() {
            self.put_task(id, None);
        }
    }

    /// Changes a service, if the change makes a difference.
    pub fn edit_service(&mut self, id: &ServiceId, change: impl FnOnce(&mut Service)) {
        let Some(service) = self.service(id) else {
            return;
        };
        let mut next = (**service).clone();
        change(&mut next);
        if next != **service {
            debug_assert!(
                self.planner.may_change_service(service, &next),
                "{:?}: {next:?}",
                self.planner
            );
            self.cache.put_service(id, Some(Arc::new(next)));
            self.edits += 1;
        }
    }

    /// Forgets a service; its tasks go by themselves.
    pub fn remove_service(&mut self, id: &ServiceId) {
        debug_assert_eq!(self.planner, Planner::Orchestrator);
        if self.service(id).is_some() {
            self.cache.put_service(id, None);
            self.edits += 1;
        }
    }

    /// Replaces a standalone container by one of the same name, which gets a task of its own. Returns the new id.
    pub fn recreate_container(&mut self, mut service: Service) -> ServiceId {
        debug_assert_eq!(self.planner, Planner::Operations);
        let old = std::mem::replace(&mut service.id, ServiceId::generate(&mut *self.rng));
        let id = service.id.clone();
        service.meta = model::Meta::new(self.now);
        self.cache.put_service(&old, None);
        self.cache.put_service(&id, Some(Arc::new(service)));
        self.edits += 1;
        id
    }

    /// Wants another role of a node.
    pub fn set_role(&mut self, id: &NodeId, role: NodeRole) {
        let Some(node) = self.node(id).filter(|node| node.spec.role != role) else {
            return;
        };
        debug_assert_eq!(self.planner, Planner::Quorum);
        let mut node = (**node).clone();
        node.spec.role = role;
        self.put_node(id, node);
    }

    /// Gives a node other addresses in networks.
    pub fn set_places(&mut self, id: &NodeId, places: BTreeMap<NetworkId, Ipv4Addr>) {
        let Some(node) = self.node(id).filter(|node| node.places != places) else {
            return;
        };
        debug_assert_eq!(self.planner, Planner::Allocator);
        let node = Node {
            places,
            ..(**node).clone()
        };
        self.put_node(id, node);
    }

    /// Changes a node's labels or availability.
    pub fn edit_node_spec(&mut self, id: &NodeId, change: impl FnOnce(&mut model::NodeSpec)) {
        debug_assert_eq!(self.planner, Planner::Operations);
        let Some(old) = self.node(id).cloned() else {
            return;
        };
        let mut node = Node::clone(&old);
        change(&mut node.spec);
        if node.spec != old.spec {
            self.put_node(id, node);
        }
    }

    fn put_node(&mut self, id: &NodeId, node: Node) {
        self.cache.put_node(id, Some(Arc::new(node)));
        self.cache.edited_nodes.insert(id.clone());
        self.edits += 1;
    }

    /// Changes a replicated volume.
    pub fn set_volume(&mut self, volume: ReplicatedVolume) {
        debug_assert!(matches!(self.planner, Planner::Volumes | Planner::Operations));
        self.cache.volumes.insert(volume.id.clone(), Arc::new(volume));
        self.note_volumes_edit();
    }

    /// Removes a replicated volume without noting the removal: a board that returns keeps its files.
    pub fn forget_volume(&mut self, id: &model::VolumeId) {
        debug_assert_eq!(self.planner, Planner::Operations);
        self.cache.volumes.remove(id);
        self.note_volumes_edit();
    }

    /// Notes the change of a volume or an operation.
    pub(super) fn note_volumes_edit(&mut self) {
        self.mark(Subject::Volumes);
        self.edits += 1;
    }

    /// Adds a network.
    pub fn add_network(&mut self, mut network: Network) {
        debug_assert_eq!(self.planner, Planner::Allocator);
        network.id = NetworkId::generate(&mut *self.rng);
        self.cache
            .put_network(&network.id.clone(), Some(Arc::new(network)));
        self.edits += 1;
    }

    /// Changes a network, if the change makes a difference.
    pub fn edit_network(&mut self, id: &NetworkId, change: impl FnOnce(&mut Network)) {
        let Some(network) = self.network(id) else {
            return;
        };
        let mut next = (**network).clone();
        change(&mut next);
        if next != **network {
            debug_assert_eq!(self.planner, Planner::Allocator);
            self.cache.put_network(id, Some(Arc::new(next)));
            self.edits += 1;
        }
    }
}
