//! The effects of each change: on the indexes, and on the subjects that are due.
//!
//! | change of | makes due |
//! |---|---|
//! | a task | its slot; if its load changed, its node's addresses; the volumes if it has mounts or its app is unproven; apps until its app's version has run |
//! | a service | all its slots; the volumes if it has mounts, follows its tag, or its app has rehearsals, offers or saved anonymous volumes; apps if its app has an object |
//! | an app, a config | apps; the slots of an app that stops or starts; the volumes if it has an unfinished restore, rehearsals, offers or saved anonymous volumes |
//! | a node or its report | the slots of its tasks, and its slot in each global service; networks, volumes, apps, rebalancing |
//! | a board's usage | the services whose coarse size has changed |
//! | a network | networks; everything if it is the routing mesh's, or is renumbered |
//! | a volume, an operation, a secret, the boards' settings, a report on volumes, a registry's answer | volumes, and with them apps |
//! | the cluster, the leader | everything |
//!
//! A rule that reads anything else has to call `Draft::retry`. The simulated tests compare plans with those of an empty cache.

use super::PlanCache;
use crate::constraint_enforcer::reserves;
use crate::draft::address_index::is_alike;
use crate::draft::task_index::has_mounts;
use crate::draft::{SlotKey, Subject};
use crate::usage::{UsageReports, service_memory};
use management::App;
use model::{
    Membership, Network, NetworkId, Node, NodeDescription, NodeId, NodeSpec, Service, ServiceId, Task,
    TaskId, TaskState,
};
use spec::LabelOptions;
use state::{Kind, Table};
use std::sync::Arc;

impl PlanCache {
    /// Adds, replaces or removes a task, and returns the old one.
    pub(in crate::draft) fn put_task(&mut self, id: &TaskId, new: Option<Arc<Task>>) -> Option<Arc<Task>> {
        let known = self.tasks.get(id);
        if known.map(Arc::as_ptr) == new.as_ref().map(Arc::as_ptr) {
            return new;
        }
        let service = known.or(new.as_ref()).map(|task| &task.service_id);
        let had_rejections = service.is_some_and(|service| self.tasks.rejected.has(service));
        let old = self.tasks.put(id, new.as_ref());
        let is_same_load = old
            .as_ref()
            .zip(new.as_ref())
            .is_some_and(|(old, new)| has_same_load(old, new));
        for (task, is_added) in both(&old, &new) {
            self.mark(Subject::of(task));
            if has_mounts(&task.spec) {
                self.mark(Subject::Volumes);
            }
            let app = self
                .services
                .get(&task.service_id)
                .and_then(|service| self.apps.get(service.app()));
            if app.is_some_and(|app| app.unproven.is_some()) {
                self.mark(Subject::Volumes);
            } else if app.is_some_and(|app| awaits_outcome(app)) {
                self.mark(Subject::Apps);
            }
            // One task's verdict on the image counts for all.
            if had_rejections || self.tasks.rejected.has(&task.service_id) {
                self.mark(Subject::Slots(task.service_id.clone()));
            }
            // A move that ends opens its target to other moves.
            if self.tasks.moved.has(&task.service_id) && !is_same_load {
                self.mark(Subject::Rebalancing);
            }
            if !is_same_load {
                self.count_load(task, is_added);
            }
        }
        old
    }

    fn count_load(&mut self, task: &Task, is_added: bool) {
        self.addresses.count_task(task, is_added);
        let handover = task.origin.handover.as_ref();
        let predecessor = handover.and_then(|handover| self.tasks.get(&handover.predecessor));
        for node in task
            .node_id
            .iter()
            .chain(predecessor.and_then(|old| old.node_id.as_ref()))
        {
            self.node_infos.get_mut().remove(node);
        }
        if let Some(node) = task.node_id.as_ref().filter(|_| !task.held().is_empty()) {
            self.mark(Subject::Node(node.clone()));
        }
        if task.origin.moves || reserves(task) || task.origin.ports.iter().any(|port| !port.is_of_mesh()) {
            self.mark(Subject::Rebalancing);
        }
    }

    /// Adds, replaces or removes a service.
    pub(in crate::draft) fn put_service(&mut self, id: &ServiceId, new: Option<Arc<Service>>) {
        let old = set(&mut self.services, id, &new);
        let [old_size, new_size] = [&old, &new].map(|service| {
            let service = service.as_deref()?;
            let memory = service_memory(&self.reports, service);
            Some((memory, service.usual_memory, service.app().to_owned()))
        });
        if old_size != new_size && !self.reports.usage.is_empty() {
            self.mark_size(id);
        }
        let options = new.as_ref().map(|new| LabelOptions::checked(&new.spec.labels));
        if options.as_ref().is_some_and(|options| options.update.is_on())
            || self.reports.image_checks.contains_key(id)
        {
            self.mark(Subject::Volumes);
        }
        match options
            .as_ref()
            .is_some_and(|options| options.network_of.is_some())
        {
            true => self.network_guests.insert(id.clone()),
            false => self.network_guests.remove(id),
        };
        match options.filter(|options| *options != LabelOptions::default()) {
            Some(options) => self.label_options.insert(id.clone(), Arc::new(options)),
            None => self.label_options.remove(id),
        };
        match new.as_ref().is_some_and(|new| new.spec.is_global()) {
            true => self.global_services.insert(id.clone()),
            false => self.global_services.remove(id),
        };
        for (service, is_added) in both(&old, &new) {
            self.addresses.count_service(service, is_added);
            let has_records = self.apps.get(service.app()).map(|app| has_backup_records(app));
            if has_mounts(&service.spec.task_template) || has_records == Some(true) {
                self.mark(Subject::Volumes);
            }
            if has_records.is_some() {
                self.mark(Subject::Apps);
            }
        }
        // Local volumes name their users, also those that have dropped the mount.
        if new.is_none() && !self.local_volumes.is_empty() {
            self.mark(Subject::Volumes);
        }
        self.mark(Subject::Slots(id.clone()));
    }

    /// Adds, replaces or removes an app.
    pub(in crate::draft) fn put_app(&mut self, name: &String, new: Option<Arc<App>>) {
        let old = set(&mut self.apps, name, &new);
        self.mark(Subject::Apps);
        if both(&old, &new).any(|(app, _)| app.unfinished_restore.is_some() || has_backup_records(app)) {
            self.mark(Subject::Volumes);
        }
        if old.is_some_and(|old| old.spec.is_stopped) != new.is_some_and(|new| new.spec.is_stopped) {
            let own = self.services.values().filter(|service| service.app() == name);
            for id in own.map(|service| service.id.clone()).collect::<Vec<_>>() {
                self.mark(Subject::Slots(id));
            }
        }
    }

    /// Adds, replaces or removes a node, and returns the old one.
    pub(in crate::draft) fn put_node(&mut self, id: &NodeId, new: Option<Arc<Node>>) -> Option<Arc<Node>> {
        let old = match &new {
            Some(new) => self.nodes.insert(id.clone(), new.clone()),
            None => self.nodes.remove(id),
        };
        let pair = old.as_ref().zip(new.as_ref());
        if pair.is_none_or(|(old, new)| old.places != new.places) {
            both(&old, &new).for_each(|(node, is_added)| self.addresses.count_node(node, is_added));
        }
        self.mark(Subject::Node(id.clone()));
        if pair.is_none_or(|(old, new)| (traits(old), old.lan_since) != (traits(new), new.lan_since)) {
            self.mark_node(id);
        }
        old
    }

    /// Adds, replaces or removes a network.
    pub(in crate::draft) fn put_network(&mut self, id: &NetworkId, new: Option<Arc<Network>>) {
        let old = set(&mut self.networks, id, &new);
        let pair = old.as_ref().zip(new.as_ref());
        if pair.is_some_and(|(old, new)| is_alike(old, new)) {
            return;
        }
        self.mark(Subject::Networks);
        if both(&old, &new).any(|(network, _)| network.is_ingress()) {
            let ingress = self.networks.values().find(|network| network.is_ingress());
            self.ingress = ingress.map(|network| network.id.clone());
            self.mark(Subject::All);
        }
        if new.is_some_and(|new| new.left.is_some()) {
            self.mark(Subject::All);
        }
    }

    /// Takes in the boards' measurements since the last plan.
    pub(super) fn note_usage(&mut self, before: &UsageReports) {
        for id in self.reports.usage.changed_boards(before) {
            self.node_infos.get_mut().remove(&id);
        }
        for id in self.reports.usage.changed_services(before) {
            self.mark_size(&id);
            self.mark(Subject::Service(id));
        }
    }

    /// Notes that the expected size of a service's tasks has changed, and so the load of their nodes.
    fn mark_size(&mut self, id: &ServiceId) {
        if let Some(tasks) = self.tasks.of_service(id) {
            for (node, _) in tasks.nodes.iter() {
                self.node_infos.get_mut().remove(node);
            }
        }
    }

    /// Makes the subjects due that depend on a node's state.
    pub(super) fn mark_node(&mut self, id: &NodeId) {
        self.node_infos.get_mut().remove(id);
        let of_tasks = self.tasks.by_node.get(id).map(|task| Subject::of(task));
        let global = self.global_services.iter();
        let global = global.map(|service| Subject::Slot(service.clone(), Some(SlotKey::Node(id.clone()))));
        let others = [
            Subject::Networks,
            Subject::Volumes,
            Subject::Apps,
            Subject::Rebalancing,
        ];
        for subject in of_tasks.chain(global).chain(others).collect::<Vec<_>>() {
            self.mark(subject);
        }
    }

    /// Makes the services due for which it matters on every node whether any node can run their image.
    pub(super) fn mark_platforms(&mut self) {
        let services = self.global_services.iter().chain(self.tasks.rejected.keys());
        for id in services.cloned().collect::<Vec<_>>() {
            self.mark(Subject::Slots(id));
        }
    }

    /// Makes a subject due, with all that it stands for. Objects that come later make themselves due.
    pub(in crate::draft) fn mark(&mut self, subject: Subject) {
        if matches!(subject, Subject::Slot(..) | Subject::Service(_)) {
            self.agenda.insert(subject);
        } else if self.agenda.insert(subject.clone()) {
            for part in self.parts_of(&subject) {
                self.mark(part);
            }
        }
    }

    fn parts_of(&self, subject: &Subject) -> Vec<Subject> {
        match subject {
            Subject::All => {
                let services = self.services.keys().chain(self.tasks.services());
                let services = services.cloned().map(Subject::Slots);
                let nodes = self.nodes.keys().cloned().map(Subject::Node);
                services
                    .chain(nodes)
                    .chain([Subject::Networks, Subject::Volumes, Subject::Apps])
                    .collect()
            }
            Subject::Volumes => self
                .tasks
                .mounting
                .values()
                .map(|task| Subject::of(task))
                .chain([Subject::Apps])
                .collect(),
            Subject::Rebalancing => {
                let asking = self
                    .label_options
                    .iter()
                    .filter(|(_, options)| options.rebalance == Some(true));
                let services = asking.map(|(id, _)| id).chain(&self.tasks.crowded);
                services.cloned().map(Subject::Service).collect()
            }
            Subject::Slots(id) => {
                let mut parts = vec![Subject::Service(id.clone())];
                for (slot_key, slot) in self
                    .tasks
                    .of_service(id)
                    .into_iter()
                    .flat_map(|tasks| &tasks.slots)
                {
                    parts.push(Subject::Slot(id.clone(), slot_key.clone()));
                    parts.extend(
                        slot.0
                            .iter()
                            .any(|task| has_mounts(&task.spec))
                            .then_some(Subject::Volumes),
                    );
                }
                if self.global_services.contains(id) {
                    let nodes = self.nodes.keys().cloned();
                    parts.extend(nodes.map(|node| Subject::Slot(id.clone(), Some(SlotKey::Node(node)))));
                }
                parts
            }
            _ => Vec::new(),
        }
    }
}

/// All of a node that constraints and platforms can ask for.
pub(super) fn traits(node: &Node) -> (&NodeSpec, &NodeDescription, &Membership, &Option<String>) {
    (&node.spec, &node.description, &node.membership, &node.status.addr)
}

fn awaits_outcome(app: &App) -> bool {
    let has_run = |number: u32| app.outcomes.iter().any(|one| one.number == number && one.has_run);
    app.deployed
        .as_ref()
        .is_some_and(|version| !has_run(version.number))
}

/// True of an app whose records depend on its members' specs.
fn has_backup_records(app: &App) -> bool {
    app.rehearsals.is_some() || !app.anonymous_backups.is_empty() || app.offers().next().is_some()
}

/// True if a change leaves a task on its node, with the same reservations and addresses. Most changes are steps of its start.
fn has_same_load(old: &Task, new: &Task) -> bool {
    let is_placed = |task: &Task| task.status.state >= TaskState::Assigned;
    // Recent failures count against a node.
    let end = |task: &Task| Some((task.status.state, task.status.timestamp)).filter(|end| end.0.is_final());
    (old.is_wanted(), is_placed(old), end(old)) == (new.is_wanted(), is_placed(new), end(new))
        && old.node_id == new.node_id
        && old.spec.resources == new.spec.resources
        && old.assigned_generic_resources == new.assigned_generic_resources
        && old.held() == new.held()
}

/// The old object to count out, and the new one to count in.
fn both<'a, T>(old: &'a Option<Arc<T>>, new: &'a Option<Arc<T>>) -> impl Iterator<Item = (&'a T, bool)> {
    let old = old.as_deref().map(|old| (old, false));
    old.into_iter().chain(new.as_deref().map(|new| (new, true)))
}

fn set<K: Kind>(table: &mut Table<K>, id: &K::Id, new: &Option<Arc<K>>) -> Option<Arc<K>> {
    match new {
        Some(new) => table.insert(id.clone(), new.clone()),
        None => table.remove(id),
    }
}
