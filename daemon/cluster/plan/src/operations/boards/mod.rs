//! Operations on boards.
//!
//! ```text
//!  restart, switch off:  services → told
//!  rename:               told
//!  move the system:      data → services → told
//!  retire:               backups → images → data (moves) → services → quorum → told → removal
//!  replace:              data (restores) → services → quorum → removal
//! ```
//! Only one of them runs at a time, and none beside a system update. A departure that fails or is cancelled leaves its finished parts done, and
//! the same command continues with the rest.

mod departure;
mod destinations;
mod places;
mod power;
pub(super) mod rename;
mod replacement;
mod retirement;
pub(super) mod shutdown;
mod survey;
mod system_move;

pub use survey::plan_departure;

use super::{Failure, Next, Outcome, apps, check_managers, older_release, present};
use crate::draft::{Draft, Planner};
use jiff::SignedDuration;
use management::{
    BoardAction, BoardChange, BoardProgress, BoardStage, Departure, Operation, OperationSpec, OperationState,
    Phase, Step,
};
use model::{Node, NodeId, NodeSpec, Notice, Protocol, Task, TaskState};
use state::Format;
use std::sync::Arc;

/// Returns the title.
pub(super) fn check(draft: &Draft<'_>, spec: &BoardChange) -> Result<Notice, String> {
    check_managers(draft, Format::Facts)?;
    let node = draft
        .node(&spec.node)
        .ok_or_else(|| format!("node {} is not in the cluster", spec.node))?;
    let name = &node.description.hostname;

    let title = match &spec.action {
        BoardAction::Restart => power::check(draft, node).map(|()| format!("restart {name}")),
        BoardAction::SwitchOff => power::check_off(draft, node).map(|()| format!("switch {name} off")),
        BoardAction::Rename(new) => {
            rename::check(draft, node, new).map(|()| format!("rename {name} to {new}"))
        }
        BoardAction::MoveSystem(disk) => system_move::check(draft, node, disk)
            .map(|()| format!("move the system of {name} to {}", disk.device)),
        BoardAction::Retire(choices) => retirement::survey(draft, node, choices, &[])
            .check()
            .map(|()| format!("retire {name}")),
        BoardAction::Replace(choices) => {
            replacement::check(draft, node, choices).map(|()| format!("replace {name}"))
        }
    };
    title.map(Notice::from)
}

/// Checks that a board can perform a [`management::BoardStep`].
fn check_able(draft: &Draft<'_>, node: &Node) -> Result<(), String> {
    present(draft, &node.id)?;
    if node.protocol() < Protocol::V5 {
        return Err(older_release(&node.description.hostname));
    }
    Ok(())
}

fn departure_of(spec: &OperationSpec) -> Option<(&NodeId, &Departure)> {
    match spec {
        OperationSpec::Board(BoardChange {
            node,
            action: BoardAction::Retire(choices) | BoardAction::Replace(choices),
        }) => Some((node, choices)),
        _ => None,
    }
}

/// Gives a successor the labels of the board that leaves, so that constraints allow the successor. A check does that in a draft that is discarded.
pub(super) fn assume_labels(draft: &mut Draft<'_>, spec: &OperationSpec) {
    let Some((node, choices)) = departure_of(spec) else {
        return;
    };
    let Some((old, successor)) = draft.node(node).cloned().zip(choices.successor.as_ref()) else {
        return;
    };

    draft.turn_of(Planner::Operations);
    draft.edit_node_spec(successor, |spec| {
        for (key, value) in old.spec.labels.iter().filter(|(key, _)| *key != model::UPDATING) {
            spec.labels.entry(key.clone()).or_insert_with(|| value.clone());
        }
    });
}

/// An operation on a board, during one decision.
struct Work<'a> {
    operation: &'a mut Operation,
    progress: &'a mut BoardProgress,
    node: Arc<Node>,
}

impl Work<'_> {
    fn name(&self) -> &str {
        &self.node.description.hostname
    }

    /// Begins a stage. The new phase also restarts the clock of [`Self::wait`].
    fn begin(&mut self, stage: BoardStage, phase: Phase, step: Option<Step>) -> Next {
        self.progress.stage = stage;
        Next::Phase(phase, step)
    }

    /// Waits in the current phase, and fails with `why` after the limit.
    fn wait(
        &self,
        draft: &mut Draft<'_>,
        limit: SignedDuration,
        why: impl Into<Notice>,
    ) -> Result<Next, Failure> {
        let end = draft.deadline(self.operation.phase_start(), limit);
        draft.wake(end.ok_or_else(|| Failure::timeout(why))?);
        Ok(Next::Wait)
    }

    /// The part that is under way.
    fn open_part(&self, draft: &Draft<'_>) -> Option<Arc<Operation>> {
        let mut parts = apps::parts_of(draft, self.operation);
        parts.find(|part| !part.status.state.has_ended()).cloned()
    }

    /// The parts that have ended, oldest first.
    fn ended_parts(&self, draft: &Draft<'_>) -> Vec<Arc<Operation>> {
        let parts = apps::parts_of(draft, self.operation).filter(|part| part.status.state.has_ended());
        let mut parts: Vec<Arc<Operation>> = parts.cloned().collect();
        parts.sort_by_key(|part| part.meta.created_at);
        parts
    }
}

pub(super) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &BoardChange,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    if operation.status.step.is_some() && outcome.is_none() {
        return Ok(Next::Wait);
    }
    let Some(node) = draft.node(&spec.node).cloned() else {
        return departure::after_removal(operation, spec);
    };

    let mut progress = operation.status.board.take().unwrap_or_default();
    if progress.stage == BoardStage::New {
        assume_labels(draft, &operation.spec);
    }
    let mut work = Work {
        operation,
        progress: &mut progress,
        node,
    };
    let next = match &spec.action {
        BoardAction::Restart => power::next(draft, &mut work, true, outcome),
        BoardAction::SwitchOff => power::next(draft, &mut work, false, outcome),
        BoardAction::Rename(name) => rename::next(draft, &mut work, name, outcome),
        BoardAction::MoveSystem(disk) => system_move::next(draft, &mut work, disk, outcome),
        BoardAction::Retire(choices) => retirement::next(draft, &mut work, choices, outcome),
        BoardAction::Replace(choices) => replacement::next(draft, &mut work, choices, outcome),
    };
    operation.status.board = Some(progress);
    next
}

/// Lets the board take tasks as before. Containers that were created again on other boards still start.
pub(super) fn undo(draft: &mut Draft<'_>, operation: &Operation, spec: &BoardChange) -> Vec<Step> {
    let Some(progress) = &operation.status.board else {
        return Vec::new();
    };

    if matches!(spec.action, BoardAction::MoveSystem(_)) {
        return system_move::undo(draft, &spec.node);
    }
    if matches!(spec.action, BoardAction::Restart | BoardAction::SwitchOff) {
        draft.edit_node_spec(&spec.node, NodeSpec::end_update);
    }
    if let Some(before) = progress.availability {
        draft.edit_node_spec(&spec.node, |spec| spec.availability = before);
    }
    progress.starts.clone()
}

/// The boards that an operation waits for while they are away.
pub(super) fn needed_boards(operation: &Operation, spec: &BoardChange) -> Vec<NodeId> {
    let stage = operation.status.board.as_ref().map(|progress| progress.stage);
    match &spec.action {
        _ if stage >= Some(BoardStage::Quorum) => Vec::new(),
        BoardAction::Retire(choices) => choices.successor.iter().chain([&spec.node]).cloned().collect(),
        BoardAction::Replace(choices) => Vec::from_iter(choices.successor.clone()),
        BoardAction::MoveSystem(_) if stage >= Some(BoardStage::Told) => Vec::new(),
        BoardAction::MoveSystem(_) => vec![spec.node.clone()],
        BoardAction::Restart | BoardAction::SwitchOff | BoardAction::Rename(_) => Vec::new(),
    }
}

/// The node that is about to leave the cluster, and must be no manager.
pub(crate) fn leaving_node<'d>(draft: &'d Draft<'_>) -> Option<&'d NodeId> {
    draft.operations().find_map(|operation| {
        let status = &operation.status;
        let is_due =
            status.state == OperationState::Running && status.board.as_ref()?.stage >= BoardStage::Quorum;
        departure_of(&operation.spec)
            .filter(|_| is_due)
            .map(|(node, _)| node)
    })
}

/// The tasks that still may run on a board.
pub(super) fn live_tasks<'d>(draft: &'d Draft<'_>, node: &'d NodeId) -> impl Iterator<Item = &'d Arc<Task>> {
    let is_live =
        |task: &&Arc<Task>| task.status.state >= TaskState::Assigned && !task.status.state.is_final();
    draft.tasks_on(node).filter(is_live)
}
