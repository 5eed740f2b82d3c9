//! One task on each board that meets the constraints and is neither drained nor down. A paused board keeps what it
//! has.

use super::remove_slot;
use crate::draft::{Draft, Subject};
use crate::new_task::{StartConditions, create};
use crate::slots::{Slot, SlotKey, Slots};
use crate::{Cause, Reason, constraint_enforcer, platforms};
use model::{Node, NodeId, NodeState, Service, TaskState};

pub(crate) fn apply(draft: &mut Draft<'_>, service: &Service) {
    for (slot_key, slot) in &draft.due_slots(&service.id) {
        let SlotKey::Node(id) = slot_key else {
            remove_slot(draft, slot);
            continue;
        };
        match draft.node(id).cloned() {
            // What is left of a board that was removed is nobody's history.
            None => remove_slot(draft, slot),
            Some(_) if draft.reports.is_provisionally_down(id) => {}
            Some(node) if !constraint_enforcer::may_stay(draft, service, &node) => {
                leave(draft, service, &node, slot)
            }
            Some(_) => {}
        }
    }
    // Those changes may have made more slots due.
    let due = draft.due_slots(&service.id);
    fill(draft, service, &due, Slot::is_taken);
}

/// Creates a task on each due board that the service may come to, unless its place there is taken. `slots` must include all due slots.
pub(super) fn fill(
    draft: &mut Draft<'_>,
    service: &Service,
    slots: &Slots,
    is_taken: impl Fn(&Slot) -> bool,
) {
    let boards: Vec<NodeId> = draft
        .due_nodes_of(&service.id)
        .filter(|node| constraint_enforcer::may_come(draft, service, node))
        .map(|node| node.id.clone())
        .collect();
    for id in boards {
        let slot_key = SlotKey::Node(id.clone());
        let slot = slots.get(&slot_key);
        if slot.is_some_and(&is_taken) {
            continue;
        }
        if !draft.may_create(&service.id) {
            draft.retry(Subject::Slot(service.id.clone(), Some(slot_key)));
            continue;
        }
        create(draft, service, &slot_key, slot, StartConditions::default());
        let node = draft.node_name(&id);
        draft.add_reason(Reason::NodeJoined {
            service: service.spec.name.clone(),
            node,
        });
    }
}

/// The service's tasks go from a board that it can't be on.
fn leave(draft: &mut Draft<'_>, service: &Service, node: &Node, slot: &Slot) {
    let cause = match node.status.state {
        NodeState::Down => Cause::NodeDown,
        _ if !platforms::allow(draft, service, node) => Cause::Platform,
        _ if !constraint_enforcer::can_hold(draft, service, node) => Cause::Misfit,
        _ => Cause::NodeDrained,
    };
    if slot.wanted().next().is_none() {
        return;
    }
    for task in slot.wanted() {
        draft.want(&task.id, TaskState::Shutdown);
    }
    let node = draft.node_name(&node.id);
    draft.add_reason(Reason::NodeLeft {
        service: service.spec.name.clone(),
        node,
        cause,
    });
}
