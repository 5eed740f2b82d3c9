//! One moment of the store.

use crate::Key;
use crate::format::has_sleep_label;
use crate::kinds::Tables;
use imbl::{OrdMap, OrdSet};
use management::UnfinishedImport;
use model::{Cluster, ClusterKeys, NodeId, ReplicatedVolume, Service, ServiceId, Task, TaskId, VolumeId};
use serde::Serialize;
use std::sync::Arc;

type ServiceIndex = OrdSet<(String, ServiceId)>;

/// One moment of the store. Cloning it is cheap: maps share what did not change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(into = "Tables")]
pub struct View {
    pub(crate) tables: Tables,
    pub(crate) tasks_of_service: OrdMap<ServiceId, OrdSet<TaskId>>,
    pub(crate) tasks_of_node: OrdMap<NodeId, OrdSet<TaskId>>,
    /// The objects that users create by name, by their kind's noun and that name.
    named: OrdMap<(&'static str, String), Key>,
    /// Services and containers, by their app.
    members: ServiceIndex,
    /// Services and containers, by the volumes that they name.
    volume_users: ServiceIndex,
    /// The number of services and tasks that have ranges of ports.
    pub(crate) with_port_ranges: usize,
    /// The number of services that have the label `bramble.sleep`.
    pub(crate) with_sleep_label: usize,
}

impl View {
    /// The index of the last transaction that was applied.
    pub fn index(&self) -> u64 {
        self.tables.index
    }

    /// The cluster; none before it is founded.
    pub fn cluster(&self) -> Option<&Arc<Cluster>> {
        self.tables.cluster.as_ref()
    }

    /// The cluster's keys, and what goes with them.
    pub fn cluster_keys(&self) -> Option<&ClusterKeys> {
        self.cluster()?.keys.as_ref()
    }

    /// The service or standalone container of this name.
    pub fn service_named(&self, name: &str) -> Option<&Arc<Service>> {
        match self.owner_of_name(&Key::Service(ServiceId::default()), name)? {
            Key::Service(id) => self.service(id),
            _ => None,
        }
    }

    /// The replicated volume of this name.
    pub fn volume_named(&self, name: &str) -> Option<&Arc<ReplicatedVolume>> {
        match self.owner_of_name(&Key::Volume(VolumeId::default()), name)? {
            Key::Volume(id) => self.volume(id),
            _ => None,
        }
    }

    /// The unfinished import that fills the volume with this name.
    pub fn import_of_volume(&self, name: &str) -> Option<UnfinishedImport> {
        self.unfinished_imports()
            .find(|import| import.volumes.contains(name))
    }

    /// The imports of apps that are under way, or were interrupted.
    pub fn unfinished_imports(&self) -> impl Iterator<Item = UnfinishedImport> {
        self.configs()
            .filter_map(|config| UnfinishedImport::of_config(&config.spec))
    }

    /// The services and standalone containers of an app, by id.
    pub fn members_of<'a>(&'a self, app: &str) -> impl Iterator<Item = &'a Service> + use<'a> {
        self.services_in(&self.members, app.to_owned())
    }

    /// The services and standalone containers whose specs name a volume, by id.
    pub fn users_of_volume<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a Service> + use<'a> {
        self.services_in(&self.volume_users, name.to_owned())
    }

    fn services_in<'a>(&'a self, index: &'a ServiceIndex, key: String) -> impl Iterator<Item = &'a Service> {
        index
            .range::<_, (String, ServiceId)>((key.clone(), ServiceId::default())..)
            .take_while(move |(found, _)| *found == key)
            .filter_map(move |(_, id)| self.service(id).map(|service| &**service))
    }

    /// The object of the same kind as `key` that has this name.
    pub(crate) fn owner_of_name(&self, key: &Key, name: &str) -> Option<&Key> {
        self.named.get(&(key.noun(), name.to_owned()))
    }

    /// All tasks of a service, by id.
    pub fn tasks_of_service(&self, id: &ServiceId) -> impl Iterator<Item = &Arc<Task>> {
        self.tasks_in(self.tasks_of_service.get(id))
    }

    /// All tasks that were placed on a node, by id.
    pub fn tasks_of_node(&self, id: &NodeId) -> impl Iterator<Item = &Arc<Task>> {
        self.tasks_in(self.tasks_of_node.get(id))
    }

    fn tasks_in<'a>(&'a self, ids: Option<&'a OrdSet<TaskId>>) -> impl Iterator<Item = &'a Arc<Task>> {
        ids.into_iter()
            .flatten()
            .filter_map(|id| self.tables.tasks.get(id))
    }

    /// True before founding.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }
}

impl From<Tables> for View {
    fn from(tables: Tables) -> Self {
        let mut view = Self {
            tables,
            ..Self::default()
        };
        let mut keys: Vec<Key> = view.tables.tasks.keys().cloned().map(Key::Task).collect();
        view.for_each_named(|key, _, _, _| keys.push(key));
        for key in &keys {
            view.link(key);
        }
        view
    }
}

impl From<View> for Tables {
    fn from(view: View) -> Self {
        view.tables
    }
}

impl View {
    /// Adds an object of the tables to the indexes.
    pub(crate) fn link(&mut self, key: &Key) {
        self.with_port_ranges += usize::from(self.has_port_ranges(key));
        if let Some(name) = self.tables.name(key) {
            self.named.insert((key.noun(), name.to_owned()), key.clone());
        }
        if let Key::Service(id) = key
            && let Some(service) = self.tables.services.get(id)
        {
            self.with_sleep_label += usize::from(has_sleep_label(service));
            self.members.insert((service.app().to_owned(), id.clone()));
            for volume in service.spec.task_template.volumes() {
                self.volume_users.insert((volume.to_owned(), id.clone()));
            }
        }
        if let Key::Task(id) = key
            && let Some(task) = self.tables.tasks.get(id)
        {
            remember(&mut self.tasks_of_service, &task.service_id, id);
            if let Some(node) = &task.node_id {
                remember(&mut self.tasks_of_node, node, id);
            }
        }
    }

    /// Takes an object out of the indexes, before it leaves the tables.
    pub(crate) fn unlink(&mut self, key: &Key) {
        self.with_port_ranges -= usize::from(self.has_port_ranges(key));
        if let Some(name) = self.tables.name(key) {
            self.named.remove(&(key.noun(), name.to_owned()));
        }
        if let Key::Service(id) = key
            && let Some(service) = self.tables.services.get(id)
        {
            self.with_sleep_label -= usize::from(has_sleep_label(service));
            self.members.remove(&(service.app().to_owned(), id.clone()));
            for volume in service.spec.task_template.volumes() {
                self.volume_users.remove(&(volume.to_owned(), id.clone()));
            }
        }
        if let Key::Task(id) = key
            && let Some(task) = self.tables.tasks.get(id)
        {
            forget(&mut self.tasks_of_service, &task.service_id, id);
            if let Some(node) = &task.node_id {
                forget(&mut self.tasks_of_node, node, id);
            }
        }
    }

    /// True if a task is in the indexes as `new` would be. Most changes of a task are of its status.
    pub(crate) fn is_linked(&self, new: &Task) -> bool {
        self.task(&new.id).is_some_and(|old| {
            (&old.service_id, &old.node_id, old.has_port_ranges())
                == (&new.service_id, &new.node_id, new.has_port_ranges())
        })
    }

    fn has_port_ranges(&self, key: &Key) -> bool {
        match key {
            Key::Service(id) => self.service(id).is_some_and(|service| service.has_port_ranges()),
            Key::Task(id) => self.task(id).is_some_and(|task| task.has_port_ranges()),
            _ => false,
        }
    }
}

fn remember<K: Ord + Clone>(index: &mut OrdMap<K, OrdSet<TaskId>>, key: &K, task: &TaskId) {
    index.entry(key.clone()).or_default().insert(task.clone());
}

fn forget<K: Ord + Clone>(index: &mut OrdMap<K, OrdSet<TaskId>>, key: &K, task: &TaskId) {
    if let Some(tasks) = index.get_mut(key) {
        tasks.remove(task);
        if tasks.is_empty() {
            index.remove(key);
        }
    }
}
