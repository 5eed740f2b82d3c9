//! The places of a service: slots, or boards.

use crate::draft::Draft;
use model::{NodeId, Task};

/// The slot or the node that a task is for.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SlotKey {
    /// A replica.
    Slot(u64),
    /// A global service's board.
    Node(NodeId),
}

impl SlotKey {
    /// The place of a task; none for a task with neither slot nor board, which no planner makes.
    pub fn of(task: &Task) -> Option<Self> {
        match (task.slot, &task.node_id) {
            (Some(slot), _) => Some(Self::Slot(slot)),
            (None, Some(node)) => Some(Self::Node(node.clone())),
            (None, None) => None,
        }
    }

    /// `1`, or the board's name.
    pub fn name(&self, draft: &Draft<'_>) -> String {
        match self {
            Self::Slot(slot) => slot.to_string(),
            Self::Node(node) => draft.node_name(node),
        }
    }
}
