//! The end of a draft: its differences from the store, as a plan.

use super::Draft;
use crate::draft::Plan;
use model::{Network, ReplicatedVolume, Task, TaskState, TaskStatus};
use state::{Kind as _, Transaction};
use std::sync::Arc;

impl Draft<'_> {
    /// The changes, as one transaction.
    pub fn finish(self) -> Plan {
        let mut changes = Transaction::new();
        for (id, service) in &self.services {
            if self.view.service(id).is_some_and(|old| old != service) {
                let mut service = (**service).clone();
                service.meta.updated_at = self.now;
                changes.update(service);
            }
        }
        for old in self
            .view
            .services()
            .filter(|old| !self.services.contains_key(&old.id))
        {
            changes.remove((**old).clone());
        }
        // After the removals, which free their names.
        for new in self
            .services
            .values()
            .filter(|new| self.view.service(&new.id).is_none())
        {
            changes.create((**new).clone());
        }
        let mut unstored = Transaction::new();
        self.finish_later_kinds(&mut changes, &mut unstored);
        self.finish_backup_secret(&mut changes);
        changes.add_difference::<Network>(Network::table(self.view), &self.networks, self.now);
        self.finish_nodes(&mut changes);
        let stored_volumes = ReplicatedVolume::table(self.view);
        changes.add_difference::<ReplicatedVolume>(stored_volumes, &self.volumes, self.now);
        for old in self.view.tasks().filter(|old| !self.tasks.contains_key(&old.id)) {
            changes.remove((**old).clone());
        }
        // New ones may take a hundred megabytes: they are moved, not copied.
        for (id, task) in self.tasks {
            match self.view.task(&id) {
                None => drop(changes.create(Arc::unwrap_or_clone(task))),
                Some(old) if matters(old, &task) => {
                    let mut task = Arc::unwrap_or_clone(task);
                    task.meta.updated_at = self.now;
                    changes.update(task);
                }
                Some(_) => {}
            }
        }
        Plan {
            changes,
            unstored,
            wake_at: self.wake_at,
            because: self.because,
        }
    }

    /// Of a node, only what plans decide: what is seen of it is soft.
    fn finish_nodes(&self, changes: &mut Transaction) {
        for (id, node) in &self.nodes {
            let Some(old) = self.view.node(id) else { continue };
            if (old.spec.role, &old.places) != (node.spec.role, &node.places) {
                let mut next = (**old).clone();
                next.spec.role = node.spec.role;
                next.places.clone_from(&node.places);
                next.meta.updated_at = self.now;
                changes.update(next);
            }
        }
    }
}

fn matters(old: &Arc<Task>, new: &Arc<Task>) -> bool {
    if Arc::ptr_eq(old, new) {
        return false;
    }
    let status_matters = old.status != new.status && must_be_stored(&new.status);
    status_matters
        || Task {
            status: old.status.clone(),
            ..(**new).clone()
        } != **old
}

/// True if a new leader must find this status in the store: the plan's own words (up to assigned), the first
/// RUNNING (updates watch from it, back-off measures from it), and final states.
fn must_be_stored(status: &TaskStatus) -> bool {
    status.state <= TaskState::Assigned || status.state >= TaskState::Running
}
