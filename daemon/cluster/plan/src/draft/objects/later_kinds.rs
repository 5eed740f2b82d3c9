//! Local volumes and operations in a draft.
//!
//! While a manager of an earlier release could not read these kinds, the leader keeps them in memory ([`crate::draft::Reports::unstored`]). Rules see no
//! difference, and the objects go to the store with the first plan after that manager's update.

use super::Draft;
use crate::draft::writers::Planner;
use model::{LocalVolume, Operation, OperationId};
use state::{Format, Kind, Table, Transaction, View};
use std::sync::Arc;

/// The objects of the store, and those that the leader has only in memory.
pub fn with_unstored<K: Kind>(view: &View, unstored: &View) -> Table<K> {
    let mut all = K::table(view).clone();
    for (id, object) in K::table(unstored) {
        all.entry(id.clone()).or_insert_with(|| object.clone());
    }
    all
}

impl Draft<'_> {
    /// All local volumes and folders.
    pub fn local_volumes(&self) -> impl Iterator<Item = &Arc<LocalVolume>> {
        self.cache.local_volumes.values()
    }

    /// A local volume by its name, or a folder by its path.
    pub fn local_volume(&self, name: &str) -> Option<&Arc<LocalVolume>> {
        self.cache.local_volumes.get(name)
    }

    /// Creates or changes a local volume. One without copies is removed.
    pub fn edit_local_volume(&mut self, name: &str, change: impl FnOnce(&Self, &mut LocalVolume)) {
        debug_assert!(matches!(self.planner, Planner::Volumes | Planner::Operations));
        let old = self.cache.local_volumes.get(name).cloned();
        let mut new = old.as_deref().cloned().unwrap_or_else(|| LocalVolume {
            name: name.to_owned(),
            meta: model::Meta::new(self.now),
            ..LocalVolume::default()
        });
        change(self, &mut new);
        let new = Some(new).filter(|new| !new.copies.is_empty());
        if new.as_ref() == old.as_deref() {
            return;
        }
        match new {
            Some(new) => self.cache.local_volumes.insert(name.to_owned(), Arc::new(new)),
            None => self.cache.local_volumes.remove(name),
        };
        self.note_volumes_edit();
    }

    /// All operations.
    pub fn operations(&self) -> impl Iterator<Item = &Arc<Operation>> {
        self.cache.operations.values()
    }

    /// An operation.
    pub fn operation(&self, id: &OperationId) -> Option<&Arc<Operation>> {
        self.cache.operations.get(id)
    }

    /// An id for a new operation.
    pub fn new_operation_id(&mut self) -> OperationId {
        OperationId::generate(&mut *self.rng)
    }

    /// Creates or changes an operation, if that makes a difference.
    pub fn set_operation(&mut self, operation: Operation) {
        debug_assert_eq!(self.planner, Planner::Operations);
        if self.cache.operations.get(&operation.id).map(|old| &**old) != Some(&operation) {
            self.cache
                .operations
                .insert(operation.id.clone(), Arc::new(operation));
            self.note_volumes_edit();
        }
    }

    /// Forgets an operation.
    pub fn remove_operation(&mut self, id: &OperationId) {
        debug_assert_eq!(self.planner, Planner::Operations);
        if self.cache.operations.remove(id).is_some() {
            self.note_volumes_edit();
        }
    }

    /// The host name of a manager whose release keeps operations out of the store; none if they are stored.
    pub fn older_manager(&self) -> Option<String> {
        self.manager_before(Format::Operations)
    }

    /// The host name of a manager that could not read a store of this format.
    pub fn manager_before(&self, format: Format) -> Option<String> {
        let node = self.view.manager_before(format)?;
        Some(self.node_name(&node.id))
    }

    /// The format that the store has after this plan.
    pub fn store_format(&self) -> Format {
        let has_some = !self.cache.local_volumes.is_empty() || !self.cache.operations.is_empty();
        if self.apps().next().is_some() {
            return Format::Apps.max(self.view.format());
        }
        match has_some && self.older_manager().is_none() {
            true => Format::Operations.max(self.view.format()),
            false => self.view.format(),
        }
    }

    /// Adds the changes of these kinds to the transaction for the store, or to that for the leader's memory.
    pub(super) fn finish_later_kinds(&self, stored: &mut Transaction, unstored: &mut Transaction) {
        self.finish_kind::<LocalVolume>(&self.cache.local_volumes, stored, unstored);
        self.finish_kind::<Operation>(&self.cache.operations, stored, unstored);
    }

    fn finish_kind<K: Kind>(&self, new: &Table<K>, stored: &mut Transaction, unstored: &mut Transaction) {
        let (in_store, in_memory) = (K::table(self.view), K::table(&self.reports.unstored));
        if self.view.manager_before(K::FORMAT).is_some() {
            return unstored.add_difference::<K>(in_memory, new, self.now);
        }
        stored.add_difference::<K>(in_store, new, self.now);
        // Not before the store has them: the commit may fail.
        for (id, object) in in_memory {
            if in_store.contains_key(id) || !new.contains_key(id) {
                unstored.remove(K::clone(object));
            }
        }
    }
}
