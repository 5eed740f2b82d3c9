//! The room that a slot keeps on its board between two tasks.
//!
//! A successor has no board while it waits for a dependency, or backs off. Another service that took its reservation in that moment would keep
//! the app down for good.

use super::NodeSet;
use super::filter::permanent_rejection;
use super::requirements::Requirements;
use super::room::demand_of_placed;
use crate::constraint_enforcer::reserved;
use crate::draft::{Draft, SlotKey};
use model::Task;
use std::sync::Arc;

/// An unplaced task whose slot has run on a board that could take the task again.
pub(super) struct KeptRoom {
    pub task: Arc<Task>,
    /// The slot's last task on that board.
    last: Arc<Task>,
    /// The board's index.
    at: usize,
}

impl KeptRoom {
    pub fn of(draft: &Draft<'_>, node_set: &NodeSet, task: &Arc<Task>) -> Option<Self> {
        task.origin.replaces.as_ref()?;
        let slot = draft.slot(&task.service_id, &SlotKey::of(task)?)?;
        let mut others = slot.0.iter().rev().filter(|other| other.id != task.id);
        let last = others.find(|other| other.node_id.is_some())?;

        let at = node_set.position(last.node_id.as_ref()?)?;
        let may_return =
            permanent_rejection(&node_set.list[at], &Requirements::to_place(draft, task)).is_none();
        may_return.then(|| Self {
            task: task.clone(),
            last: last.clone(),
            at,
        })
    }

    /// Takes the room out of the board's free resources, unless the task has got a board meanwhile.
    pub fn set_aside(&self, draft: &Draft<'_>, node_set: &mut NodeSet) {
        if draft
            .task(&self.task.id)
            .is_none_or(|task| task.node_id.is_some())
        {
            return;
        }
        let node_info = Arc::make_mut(&mut node_set.list[self.at]);

        // The board still counts the reservation of a task that has not ended, and the size of a task that is wanted.
        if self.last.status.state.is_final() {
            let (held, wanted) = (reserved(&self.last), reserved(&self.task));
            node_info.nano_cpus -= held.0.min(wanted.0);
            node_info.memory -= held.1.min(wanted.1);
        }
        if let Some(room) = node_info.room.as_mut().filter(|_| !self.last.is_wanted()) {
            room.add(&demand_of_placed(draft, &self.task));
        }
    }
}
