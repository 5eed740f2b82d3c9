//! Reports for local volumes and operations: the nodes' inventories, and the outcomes of steps.

use super::{ReportedState, shortened};
use management::StepEvent;
use model::{DataMark, MAX_INVENTORY, Mention, NodeId, OperationId, VolumeInventory};
use plan::StepReport;
use std::sync::Arc;

/// Notes of one step that are kept.
const MAX_NOTES: usize = 100;
/// Characters of a disk's id that are kept.
const MAX_DISK: usize = 64;
/// The longest path of a board's folder of data disks, in bytes.
const MAX_DISKS_FOLDER: usize = 1024;

impl ReportedState {
    /// Takes a node's inventory. None forgets the last one: a new session begins, and tasks may have written since.
    pub fn take_inventory(&self, node: &NodeId, inventory: Option<VolumeInventory>) {
        let mut inner = self.inner.lock();
        let inventories = &mut Arc::make_mut(&mut inner.reports).inventories;
        match inventory {
            Some(inventory) => inventories.insert(node.clone(), Arc::new(bounded(inventory))),
            None => inventories.remove(node),
        };
        drop(inner);
        self.touch();
    }

    /// Takes a report on a step. Progress is for people, and no reason to plan.
    pub fn take_step(&self, operation: &OperationId, number: u32, mut event: StepEvent) {
        let texts = match &mut event {
            StepEvent::Progress(progress) => {
                progress.mentions = Mention::bounded(std::mem::take(&mut progress.mentions));
                std::slice::from_mut(&mut progress.message)
            }
            StepEvent::Interrupted(text) | StepEvent::Failed(text) => std::slice::from_mut(text),
            StepEvent::Done(output) => {
                output.notes.truncate(MAX_NOTES);
                &mut output.notes
            }
        };
        texts
            .iter_mut()
            .for_each(|text| *text = shortened(std::mem::take(text)));
        let is_outcome = event.is_outcome();
        let mut inner = self.inner.lock();
        if inner
            .reports
            .steps
            .get(operation)
            .is_some_and(|newest| newest.number > number)
        {
            return;
        }
        let steps = &mut Arc::make_mut(&mut inner.reports).steps;
        steps.insert(operation.clone(), StepReport { number, event });
        drop(inner);
        if is_outcome {
            self.touch();
        }
    }
}

fn bounded(mut inventory: VolumeInventory) -> VolumeInventory {
    inventory.disk = inventory.disk.chars().take(MAX_DISK).collect();
    inventory
        .volumes
        .retain(|name, _| model::check_volume_name(name).is_ok());
    let disks = inventory
        .data_disks
        .into_iter()
        .filter(|name| model::is_disk_name(name));
    inventory.data_disks = disks.take(MAX_INVENTORY).collect();
    inventory
        .disks_folder
        .take_if(|folder| !folder.starts_with('/') || folder.len() > MAX_DISKS_FOLDER);
    for entry in inventory.volumes.values_mut() {
        entry.data_disk.take_if(|name| !model::is_disk_name(name));
    }
    inventory.marks.retain(|name, mark| {
        let is_valid = |mark: &DataMark| !mark.is_set() || DataMark::is_id(&mark.id);
        model::check_data_name(name).is_ok() && mark.as_ref().is_none_or(is_valid)
    });
    inventory.marks = inventory.marks.into_iter().take(MAX_INVENTORY).collect();
    inventory
        .set_aside
        .retain(|entry| model::is_id(entry.id.as_str()) && model::check_data_name(&entry.volume).is_ok());
    inventory.set_aside.truncate(model::MAX_SET_ASIDE);
    while inventory.volumes.len() > MAX_INVENTORY {
        inventory.volumes.pop_last();
        inventory.is_complete = false;
    }
    inventory
}
