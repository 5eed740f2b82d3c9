//! One moment of the store.

use crate::kinds::Tables;
use imbl::{OrdMap, OrdSet};
use model::{Cluster, ClusterKeys, NodeId, ServiceId, Task, TaskId};
use serde::Serialize;
use std::sync::Arc;

/// One moment of the store. Cloning it is cheap: maps share what did not change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(into = "Tables")]
pub struct View {
    pub(crate) tables: Tables,
    pub(crate) tasks_of_service: OrdMap<ServiceId, OrdSet<TaskId>>,
    pub(crate) tasks_of_node: OrdMap<NodeId, OrdSet<TaskId>>,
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
        let tasks: Vec<_> = view.tables.tasks.values().cloned().collect();
        for task in &tasks {
            view.link(task);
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
    pub(crate) fn link(&mut self, task: &Task) {
        self.tasks_of_service
            .entry(task.service_id.clone())
            .or_default()
            .insert(task.id.clone());
        if let Some(node) = &task.node_id {
            self.tasks_of_node
                .entry(node.clone())
                .or_default()
                .insert(task.id.clone());
        }
    }

    pub(crate) fn unlink(&mut self, id: &TaskId) {
        let Some(task) = self.tables.tasks.get(id) else {
            return;
        };
        forget(&mut self.tasks_of_service, &task.service_id, &task.id);
        if let Some(node) = &task.node_id {
            forget(&mut self.tasks_of_node, node, &task.id);
        }
    }
}

fn forget<K: Ord + Clone>(index: &mut OrdMap<K, OrdSet<TaskId>>, key: &K, task: &TaskId) {
    if let Some(tasks) = index.get_mut(key) {
        tasks.remove(task);
        if tasks.is_empty() {
            index.remove(key);
        }
    }
}
