//! Local volumes, records of marks and operations in a draft.

use super::Draft;
use crate::draft::writers::Planner;
use management::Operation;
use model::{LocalVolume, MarkRecord, OperationId};
use state::{Format, Kind as _, Transaction};
use std::sync::Arc;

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

    /// All records of marks.
    pub fn mark_records(&self) -> impl Iterator<Item = &Arc<MarkRecord>> {
        self.cache.mark_records.values()
    }

    /// The record of a volume's or a folder's marks.
    pub fn mark_record(&self, name: &str) -> Option<&Arc<MarkRecord>> {
        self.cache.mark_records.get(name)
    }

    /// Creates or changes a record. A record without boards is removed.
    pub fn set_mark_record(&mut self, record: MarkRecord) {
        debug_assert_eq!(self.planner, Planner::Volumes);
        let records = &mut self.cache.mark_records;
        let old = records.get(&record.name).map(|old| &**old);
        if old == Some(&record).filter(|record| !record.boards.is_empty()) {
            return;
        }

        if record.boards.is_empty() {
            records.remove(&record.name);
        } else {
            records.insert(record.name.clone(), Arc::new(record));
        }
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
        match has_some && self.stores_local_volumes() {
            true => Format::Operations.max(self.view.format()),
            false => self.view.format(),
        }
    }

    /// False while a manager could not read local volumes. Each plan then derives them anew from the tasks and the boards' reports.
    pub fn stores_local_volumes(&self) -> bool {
        self.view.manager_before(Format::Operations).is_none()
    }

    pub(super) fn finish_data(&self, changes: &mut Transaction) {
        changes.add_difference::<MarkRecord>(
            MarkRecord::table(self.view),
            &self.cache.mark_records,
            self.now,
        );
        if self.stores_local_volumes() {
            let (volumes, operations) = (&self.cache.local_volumes, &self.cache.operations);
            changes.add_difference::<LocalVolume>(LocalVolume::table(self.view), volumes, self.now);
            changes.add_difference::<Operation>(Operation::table(self.view), operations, self.now);
        }
    }
}
