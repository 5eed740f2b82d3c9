//! Changes to the draft. In builds with debug assertions each is checked against the table of writers.

use super::Draft;
use crate::draft::writers::Planner;
use model::{
    Network, NetworkId, NodeId, NodeRole, ReplicatedVolume, Service, ServiceId, Task, TaskId, TaskState,
};
use spec::LabelOptions;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;

/// Most new tasks in one plan, so that none grows without end; the next plan goes on.
pub const MAX_NEW_TASKS: usize = 1000;
/// New tasks that each service gets in every plan beyond that, so that a service of thousands keeps no other waiting.
const RESERVED_NEW_TASKS: usize = 10;

impl Draft<'_> {
    /// True if another task of the service may be made in this plan; asks to plan again if not.
    pub fn may_create(&mut self, service: &ServiceId) -> bool {
        let own = self.new_tasks.get(service).copied().unwrap_or_default();
        if own < RESERVED_NEW_TASKS || self.new_tasks.values().sum::<usize>() < MAX_NEW_TASKS {
            return true;
        }
        self.wake(self.now);
        false
    }

    /// Adds a task and returns its id.
    pub fn add_task(&mut self, mut task: Task) -> TaskId {
        debug_assert_eq!(self.planner, Planner::Orchestrator);
        let id = TaskId::generate(&mut *self.rng);
        task.id = id.clone();
        self.by_service
            .entry(task.service_id.clone())
            .or_default()
            .insert(id.clone());
        *self.new_tasks.entry(task.service_id.clone()).or_default() += 1;
        self.tasks.insert(id.clone(), Arc::new(task));
        self.edits += 1;
        id
    }

    /// Changes a task, if it is still there and the change makes a difference.
    pub fn edit_task(&mut self, id: &TaskId, change: impl FnOnce(&mut Task)) {
        let Some(task) = self.tasks.get_mut(id) else {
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
            *task = Arc::new(next);
            self.edits += 1;
        }
    }

    /// Wants a later state of a task; an earlier one is never wanted again.
    pub fn want(&mut self, id: &TaskId, desired: TaskState) {
        if self
            .tasks
            .get(id)
            .is_some_and(|task| task.desired_state < desired)
        {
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
        let Some(task) = self.tasks.remove(id) else { return };
        if let Some(ids) = self.by_service.get_mut(&task.service_id) {
            ids.remove(id);
        }
        self.edits += 1;
    }

    /// Changes a service, if the change makes a difference.
    pub fn edit_service(&mut self, id: &ServiceId, change: impl FnOnce(&mut Service)) {
        let Some(service) = self.services.get_mut(id) else {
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
            if next.spec.labels != service.spec.labels {
                let options = Arc::new(LabelOptions::checked(&next.spec.labels));
                self.label_options.insert(id.clone(), options);
            }
            *service = Arc::new(next);
            self.edits += 1;
        }
    }

    /// Forgets a service; its tasks go by themselves.
    pub fn remove_service(&mut self, id: &ServiceId) {
        debug_assert_eq!(self.planner, Planner::Orchestrator);
        if self.services.remove(id).is_some() {
            self.label_options.remove(id);
            self.edits += 1;
        }
    }

    /// Replaces a standalone container by one of the same name, which gets a task of its own. Returns the new id.
    pub fn recreate_container(&mut self, mut service: Service) -> ServiceId {
        debug_assert_eq!(self.planner, Planner::Operations);
        let old = std::mem::replace(&mut service.id, ServiceId::generate(&mut *self.rng));
        let id = service.id.clone();
        service.meta = model::Meta::new(self.now);
        self.services.remove(&old);
        self.services.insert(id.clone(), Arc::new(service));
        self.edits += 1;
        id
    }

    /// Wants another role of a node.
    pub fn set_role(&mut self, id: &NodeId, role: NodeRole) {
        let Some(node) = self.nodes.get_mut(id).filter(|node| node.spec.role != role) else {
            return;
        };
        debug_assert_eq!(self.planner, Planner::Quorum);
        Arc::make_mut(node).spec.role = role;
        self.edits += 1;
    }

    /// Gives a node other addresses in networks.
    pub fn set_places(&mut self, id: &NodeId, places: BTreeMap<NetworkId, Ipv4Addr>) {
        let Some(node) = self.nodes.get_mut(id).filter(|node| node.places != places) else {
            return;
        };
        debug_assert_eq!(self.planner, Planner::Allocator);
        Arc::make_mut(node).places = places;
        self.edits += 1;
    }

    /// Changes a replicated volume.
    pub fn set_volume(&mut self, volume: ReplicatedVolume) {
        debug_assert!(matches!(self.planner, Planner::Volumes | Planner::Operations));
        self.volumes.insert(volume.id.clone(), Arc::new(volume));
        self.edits += 1;
    }

    /// Adds a network.
    pub fn add_network(&mut self, mut network: Network) {
        debug_assert_eq!(self.planner, Planner::Allocator);
        network.id = NetworkId::generate(&mut *self.rng);
        self.networks.insert(network.id.clone(), Arc::new(network));
        self.edits += 1;
    }

    /// Changes a network, if the change makes a difference.
    pub fn edit_network(&mut self, id: &NetworkId, change: impl FnOnce(&mut Network)) {
        let Some(network) = self.networks.get_mut(id) else {
            return;
        };
        let mut next = (**network).clone();
        change(&mut next);
        if next != **network {
            debug_assert_eq!(self.planner, Planner::Allocator);
            *network = Arc::new(next);
            self.edits += 1;
        }
    }
}
