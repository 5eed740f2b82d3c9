//! A task that has to leave a board that works, for a drain or a constraint. Nothing is urgent, so the task runs until its successor is ready.
//!
//! The handover is that of [`rebalance`]. A task that can't be handed over, as its data is on the board, stops after its dependants there.

use super::{leaves_drained, policy};
use crate::constraint_enforcer::{violates_constraints, with_current_placement};
use crate::draft::{Draft, takes_tasks};
use crate::local_volumes::Binding;
use crate::operations::{automatic, stops};
use crate::orchestrator::rebalance::{self, stateless::is_stateless};
use crate::slots::Slot;
use crate::{scheduler, shared_networks};
use model::{Service, Task, TaskState, UpdateOrder, UpdateState};

/// True if the task's board is drained, or no longer meets its constraints.
pub(crate) fn must_leave(draft: &Draft<'_>, task: &Task) -> bool {
    leaves_drained(draft, task) || violates_constraints(draft, task)
}

/// True if a task that must leave keeps running for now. Begins its handover, if one is possible.
pub(super) fn keeps_running(draft: &mut Draft<'_>, service: &Service, slot: &Slot, task: &Task) -> bool {
    if task.status.state != TaskState::Running {
        return false;
    }

    let is_successor = |new: &Task| new.origin.moves && new.origin.replaces.as_ref() == Some(&task.id);
    if draft
        .moved_tasks_of(&service.id)
        .any(|new| is_successor(new) && new.is_wanted())
    {
        return true;
    }
    // After one attempt the task stops in any case, or a successor that fails would hold up the drain for ever.
    let is_alone = slot
        .0
        .iter()
        .all(|other| other.id == task.id || !other.is_wanted() && !is_successor(other));
    if is_alone && can_hand_over(draft, service, slot, task) {
        rebalance::move_task(draft, service, task, None);
        return true;
    }

    let leaves_too = |draft: &Draft<'_>, other: &Task| {
        other.node_id == task.node_id && leaves_drained(draft, other) && !automatic::is_awaited(draft, other)
    };
    stops::awaits_stop_of(draft, service, &leaves_too)
}

fn can_hand_over(draft: &Draft<'_>, service: &Service, slot: &Slot, task: &Task) -> bool {
    let state = service.update_status.as_ref().map(|status| status.state);
    let is_outdated = Some(task.origin.spec_version) != service.spec_version;
    // An update that changes the constraints has a handover of its own.
    let is_updating = matches!(state, Some(UpdateState::Updating | UpdateState::RollbackStarted))
        || is_outdated && !leaves_drained(draft, task) && state.is_none();

    let has_data = !Binding::of(draft, task).required.is_empty()
        || task.spec.volumes().any(|name| draft.volume_named(name).is_some());
    let shares_network = shared_networks::is_guest(draft, task)
        || draft.network_guests().any(|guest| {
            shared_networks::host_of(draft, &guest.id).is_some_and(|host| host.id == service.id)
        });
    if service.spec.mode.replicated.is_none() || is_updating || has_data || shares_network {
        return false;
    }

    let successor = [with_current_placement(draft, task)];
    let mut others = draft
        .nodes()
        .filter(|node| takes_tasks(node) && Some(&node.id) != task.node_id.as_ref());
    policy::should_restart(task, &slot.0)
        && others.any(|node| scheduler::check_fit(draft, &successor, &node.id).is_ok())
}

/// The order of a handover for which the service names none. A server without data answers throughout only if its successor starts first.
/// Any other program may rely on being the only one.
pub(crate) fn default_order(draft: &Draft<'_>, service: &Service) -> UpdateOrder {
    let options = draft.label_options(&service.id);
    let has_ports = service.endpoint.ports.iter().flatten().next().is_some();
    let is_server = has_ports || service.spec.labels.contains_key(spec::ROUTE_LABEL);
    match is_server && is_stateless(service, &options) {
        true => UpdateOrder::StartFirst,
        false => UpdateOrder::StopFirst,
    }
}
