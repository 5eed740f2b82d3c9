//! Which boards a task may be on: constraints, what is reserved, and for global services the board's own state.

use crate::draft;
use crate::draft::Draft;
use crate::orchestrator::handover;
use crate::platforms;
use crate::scheduler::generic_resources::GenericResources;
use model::{Availability, Node, NodeId, NodeState, Service, Task, TaskId, TaskState};
use spec::fits;
use std::collections::BTreeSet;
use std::sync::Arc;

/// True if one of the task's networks is encrypted.
pub(crate) fn is_encrypted(task: &Task) -> bool {
    task.held().iter().any(|held| held.network.is_encrypted())
}

/// True if one of the networks that a service asks for is encrypted.
fn asks_for_encryption(draft: &Draft<'_>, service: &Service) -> bool {
    let mut networks = service.spec.networks().iter();
    networks.any(|config| {
        draft
            .network(&config.target().into())
            .is_some_and(|network| network.is_encrypted())
    })
}

/// True if the board can be in encrypted networks, where that is wanted.
pub(crate) fn encrypts(wanted: bool, node: &Node) -> bool {
    !wanted || node.description.wireguard.is_some()
}

/// True if a task's board no longer meets its constraints, or can't encrypt what it must any more. Boards that are paused keep what they have, and
/// nothing is known of a board without a report.
///
/// A task is not replaced when only its service's constraints change: what they allow today counts as well.
pub(crate) fn violates_constraints(draft: &Draft<'_>, task: &Task) -> bool {
    let Some(node) = task.node_id.as_ref().and_then(|id| draft.node(id)) else {
        return false;
    };
    let allows = |service: &Arc<Service>| fits(&service.spec.task_template, &service.spec.labels, node);
    let fits = fits(&task.spec, &task.origin.service_labels, node)
        || draft.service(&task.service_id).is_some_and(allows);
    draft::takes_tasks(node) && !(fits && encrypts(is_encrypted(task), node))
}

/// The task with the placement that its successor will have: a task is not replaced when only its service's placement changes.
pub(crate) fn with_current_placement(draft: &Draft<'_>, task: &Task) -> Task {
    let mut task = task.clone();
    if let Some(service) = draft.service(&task.service_id) {
        let placement = &service.spec.task_template.placement;
        task.spec.placement.clone_from(placement);
    }
    task
}

/// True if a global service's task may stay on the board.
pub(crate) fn may_stay(draft: &Draft<'_>, service: &Service, node: &Node) -> bool {
    let may_run = || platforms::allow(draft, service, node) || platforms::is_trying(draft, service, node);
    node.status.state != NodeState::Down
        && node.spec.availability != Availability::Drain
        && (node.spec.availability == Availability::Pause || meets_spec(draft, service, node) && may_run())
}

/// True if a global service may come to the board.
pub(crate) fn may_come(draft: &Draft<'_>, service: &Service, node: &Node) -> bool {
    draft::takes_tasks(node) && can_hold(draft, service, node)
}

/// True if tasks of the service can be on the board.
pub(crate) fn can_hold(draft: &Draft<'_>, service: &Service, node: &Node) -> bool {
    meets_spec(draft, service, node) && platforms::allow(draft, service, node)
}

/// True if the board meets the service's constraints, and has its devices and what its networks need.
fn meets_spec(draft: &Draft<'_>, service: &Service, node: &Node) -> bool {
    fits(&service.spec.task_template, &service.spec.labels, node)
        && encrypts(asks_for_encryption(draft, service), node)
}

/// Tasks for which their board, which has become smaller, has no room any more: the youngest of those that reserve
/// something. As with constraints, boards that are paused, or of which nothing is known, keep what they have.
pub(crate) fn without_room(draft: &Draft<'_>) -> BTreeSet<TaskId> {
    // A task that waits for its predecessor uses nothing yet.
    let takes_room = |task: &Task| {
        reserves(task)
            && task.is_wanted()
            && task.status.state >= TaskState::Assigned
            && !task.status.state.is_final()
            && !handover::is_waiting(draft, task)
    };
    let due = draft.due_tasks(takes_room);
    let nodes: BTreeSet<&NodeId> = due.iter().filter_map(|task| task.node_id.as_ref()).collect();
    let mut without = BTreeSet::new();
    for id in nodes {
        let Some(node) = draft.node(id).filter(|node| draft::takes_tasks(node)) else {
            continue;
        };
        let mut tasks: Vec<&Arc<Task>> = draft.tasks_on(id).filter(|task| takes_room(task)).collect();
        tasks.sort_by(|a, b| (a.meta.created_at, &a.id).cmp(&(b.meta.created_at, &b.id)));
        let has = &node.description.resources;
        // A board that can't read how much it has did not become smaller.
        let known = |amount: Option<i64>| amount.unwrap_or(i64::MAX);
        let (mut cpus, mut memory) = (known(has.nano_cpus), known(has.memory_bytes));
        let mut generic_resources =
            GenericResources::of(has.generic_resources.as_deref().unwrap_or_default());
        for task in tasks {
            let (wanted_cpus, wanted_memory) = reserved(task);
            let given = task.assigned_generic_resources.as_deref().unwrap_or_default();
            // What is not reserved may well be overdrawn: less than nothing is left, and nobody asked.
            let room =
                (wanted_cpus <= 0 || wanted_cpus <= cpus) && (wanted_memory <= 0 || wanted_memory <= memory);
            if room && generic_resources.holds(given) {
                cpus = cpus.saturating_sub(wanted_cpus);
                memory = memory.saturating_sub(wanted_memory);
                generic_resources.claim(given);
            } else {
                without.insert(task.id.clone());
            }
        }
    }
    without
}

/// Billionths of a processor and bytes of memory that a task reserves.
pub(crate) fn reserved(task: &Task) -> (i64, i64) {
    let resources = task.spec.resources.as_ref();
    let reserved = resources.and_then(|resources| resources.reservations.as_ref());
    let of = |field: Option<i64>| field.unwrap_or(0);
    reserved.map_or((0, 0), |reserved| {
        (of(reserved.nano_cpus), of(reserved.memory_bytes))
    })
}

/// True if a task reserves anything.
pub(crate) fn reserves(task: &Task) -> bool {
    reserved(task) != (0, 0)
        || task
            .assigned_generic_resources
            .as_ref()
            .is_some_and(|given| !given.is_empty())
}
