//! The end of a draft: its differences from the store, as a plan.

use super::Draft;
use crate::draft::reports::must_be_stored;
use crate::draft::{Plan, PlanCache};
use management::App;
use model::{Network, ReplicatedVolume, Service, Task};
use state::{Kind as _, Transaction, changed};
use std::sync::Arc;

impl Draft<'_> {
    /// The changes as one transaction, and the cache for the next plan.
    pub fn finish(mut self) -> (Plan, PlanCache) {
        self.keep_wakes();
        let mut changes = Transaction::new();
        self.finish_services(&mut changes);
        self.finish_data(&mut changes);
        self.finish_places(&mut changes);
        self.finish_tried_releases(&mut changes);
        self.finish_board_settings(&mut changes);
        self.finish_shares(&mut changes);
        changes.add_difference::<Network>(Network::table(self.view), &self.cache.networks, self.now);
        changes.add_difference::<App>(App::table(self.view), &self.cache.apps, self.now);
        self.finish_nodes(&mut changes);
        let stored_volumes = ReplicatedVolume::table(self.view);
        changes.add_difference::<ReplicatedVolume>(stored_volumes, &self.cache.volumes, self.now);
        self.finish_tasks(&mut changes);
        let plan = Plan {
            changes,
            wake_at: self.cache.agenda.wake_at(),
            because: self.because,
            tasks_read: self.cache.tasks.reads.get(),
        };
        (plan, self.cache)
    }

    fn finish_services(&mut self, changes: &mut Transaction) {
        let services = self.finish_holds();
        let (mut removed, mut created) = (Transaction::new(), Transaction::new());
        for (_, old, new) in changed(Service::table(self.view), &services) {
            match (old, new.map(|new| (**new).clone())) {
                (Some(old), Some(mut new)) => {
                    if !new.is_only_resized(old) {
                        new.meta.updated_at = self.now;
                    }
                    changes.update(new);
                }
                (Some(old), None) => drop(removed.remove((**old).clone())),
                (None, Some(new)) => drop(created.create(new)),
                (None, None) => {}
            }
        }
        // Removals free their names.
        changes.changes.extend(removed.changes);
        changes.changes.extend(created.changes);
    }

    fn finish_tasks(&mut self, changes: &mut Transaction) {
        let mut written = Transaction::new();
        for id in &self.cache.edited_tasks.clone() {
            // New tasks may take a hundred megabytes: they are moved out of the cache, not copied.
            let old = self.view.task(id);
            match (old, self.cache.put_task(id, old.cloned())) {
                (Some(old), None) => drop(changes.remove((**old).clone())),
                (None, Some(new)) => drop(written.create(Arc::unwrap_or_clone(new))),
                (Some(old), Some(new)) if matters(old, &new) => {
                    let mut new = Arc::unwrap_or_clone(new);
                    new.meta.updated_at = self.now;
                    written.update(new);
                }
                _ => {}
            }
        }
        changes.changes.extend(written.changes);
    }

    /// Of a node, only what plans decide: what is seen of it is soft.
    fn finish_nodes(&self, changes: &mut Transaction) {
        for node in self.cache.edited_nodes.iter().filter_map(|id| self.node(id)) {
            let Some(old) = self.view.node(&node.id) else {
                continue;
            };
            if (&old.spec, &old.places) != (&node.spec, &node.places) {
                let mut next = (**old).clone();
                next.spec.clone_from(&node.spec);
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
