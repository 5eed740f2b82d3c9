//! A board for each task.
//!
//! Tasks of one spec are looked at together: what they need is worked out once, then each goes to the best of the
//! boards that no filter refuses. Tasks of global services already have their board, which must pass the same
//! filters; they come first. A task without a board says why, and is tried again with every plan.
//!
//! The best board is chosen in three steps: by what the spec asks for ([`rank`]), by the app's board and measured use ([`preference`]), and by
//! the number of tasks.

mod app_core;
mod better_node;
mod filter;
mod followers;
mod forecast;
pub(crate) mod generic_resources;
mod kept_room;
mod node_info;
mod preference;
mod rank;
mod requirements;
mod room;
mod volumes;

pub(crate) use app_core::{AppCore, board_to_continue};
pub(crate) use better_node::Rebalancer;
pub use followers::move_obstacle;
pub(crate) use followers::{check_fit, followers};
pub use forecast::app_fit;
pub(crate) use node_info::{NodeInfo, NodeSet, is_recent_failure};
pub(crate) use room::{Demand, Room, demand_of_placed, lacks_memory};

use crate::allocator::addresses;
use crate::draft::time::held_until;
use crate::draft::{Draft, Planner, SlotKey, Subject};
use crate::orchestrator::handover;
use crate::slots;
use crate::{Reason, constraint_enforcer, dependencies, local_volumes, usage};
use filter::{Rejection, rejection};
use kept_room::KeptRoom;
use model::errdefs;
use model::{NodeId, ServiceId, Task, TaskState, TaskStatus, Version};
use preference::Preference;
use rank::{Rank, Ranking};
use requirements::Requirements;
use spec::LabelOptions;
use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Tasks that were made from the same spec; those with a board of their own apart, and first.
type Groups = BTreeMap<(bool, ServiceId, Version), Vec<Arc<Task>>>;

pub(crate) fn apply(draft: &mut Draft<'_>) {
    let mut groups = Groups::new();
    for (id, why) in draft.take_unaddressed() {
        if let Some(task) = draft.task(&id).cloned() {
            refuse(draft, &task, why, None);
        }
    }
    let unplaced = draft.due_tasks(|task| task.is_wanted() && task.status.state < TaskState::Assigned);
    for task in unplaced.iter().cloned() {
        // In case no board takes it.
        draft.retry(Subject::of(&task));
        if !addresses::is_ready(draft, &task) {
            continue;
        }
        if let Some(why) = backs_off(draft, &task) {
            refuse(draft, &task, why, Some(errdefs::Reason::Backoff));
            continue;
        }
        let key = (
            task.node_id.is_none(),
            task.service_id.clone(),
            task.origin.spec_version,
        );
        groups.entry(key).or_default().push(task);
    }
    if groups.is_empty() {
        return;
    }
    let mut node_set = NodeSet::collect(draft);
    let mut groups = Vec::from_iter(groups);
    if !draft.reports.usage.is_empty() {
        groups.sort_by_cached_key(|((is_free, service, _), _)| (*is_free, turn(draft, service)));
    }

    // Slots that have had a board go first. Those that still wait afterwards keep their room from all others.
    let kept: Vec<KeptRoom> = unplaced
        .iter()
        .filter_map(|task| KeptRoom::of(draft, &node_set, task))
        .collect();
    let returning: BTreeSet<&ServiceId> = kept.iter().map(|room| &room.task.service_id).collect();
    let (first, rest): (Vec<_>, Vec<_>) = groups
        .into_iter()
        .partition(|((is_free, service, _), _)| !is_free || returning.contains(service));

    for ((is_free, service, _), tasks) in first {
        place_group(draft, &mut node_set, &service, tasks, is_free);
    }
    for room in &kept {
        room.set_aside(draft, &mut node_set);
    }
    for ((is_free, service, _), tasks) in rest {
        place_group(draft, &mut node_set, &service, tasks, is_free);
    }
}

/// Places tasks of one spec, unless they wait for a dependency. `is_free` is false of tasks that were made for their boards.
fn place_group(
    draft: &mut Draft<'_>,
    node_set: &mut NodeSet,
    service: &ServiceId,
    mut tasks: Vec<Arc<Task>>,
    is_free: bool,
) {
    let label_options = draft.label_options(service);
    let service = draft.service(service).cloned();
    if let Some(unmet) =
        service.and_then(|service| dependencies::waits_for(draft, &service.spec, &label_options))
    {
        for task in &tasks {
            await_dependency(draft, task, &unmet);
        }
        return;
    }

    tasks.sort_by(|a, b| (a.meta.created_at, a.slot, &a.id).cmp(&(b.meta.created_at, b.slot, &b.id)));
    let has_data = |task: &Arc<Task>| {
        !local_volumes::mounts(draft, task).is_empty() || !local_volumes::Binding::of(draft, task).is_free()
    };
    if !is_free {
        for task in &tasks {
            place_at_home(draft, node_set, task);
        }
    } else if tasks.iter().any(has_data) {
        for task in tasks {
            place_by_data(draft, node_set, task, &label_options);
        }
    } else {
        place_anywhere(draft, node_set, &tasks, &label_options);
    }
}

/// The order in which services get boards. Those with data have the least choice, and small tasks fit into the gaps that large tasks leave.
fn turn(draft: &Draft<'_>, service: &ServiceId) -> Option<(bool, Reverse<u64>, String)> {
    let service = draft.service(service)?;
    let memory = usage::service_memory(draft.reports, service);
    Some((
        !app_core::has_data(draft, service),
        Reverse(memory),
        service.spec.name.clone(),
    ))
}

/// The reason why a task is not placed yet after failures in a row. A first restart has its board at once, where it makes itself
/// ready in the meantime; what keeps failing, or could not even be made ready, is left alone until its time has come.
fn backs_off(draft: &Draft<'_>, task: &Task) -> Option<String> {
    let until = held_until(task, draft.now)?;
    let before = task.origin.replaces.as_ref().and_then(|id| draft.task(id));
    let failures = task.origin.failures;
    let is_hopeless =
        failures >= 2 || before.is_some_and(|before| before.status.state == TaskState::Rejected);
    let until = until.strftime("%H:%M:%S UTC");
    is_hopeless.then(|| match failures {
        0 | 1 => format!("backing off after a failure: not before {until}"),
        _ => format!("backing off after {failures} failures in a row: not before {until}"),
    })
}

/// Places a task with local volumes or folders by itself: each slot has its own data.
fn place_by_data(
    draft: &mut Draft<'_>,
    node_set: &mut NodeSet,
    task: Arc<Task>,
    label_options: &LabelOptions,
) {
    match local_volumes::wait(draft, &task, &local_volumes::Binding::of(draft, &task)) {
        Some(wait) => refuse(
            draft,
            &task,
            wait.to_string(),
            Some(errdefs::Reason::WaitsForData),
        ),
        None => place_anywhere(draft, node_set, &[task], label_options),
    }
}

/// Places tasks of one spec.
fn place_anywhere(
    draft: &mut Draft<'_>,
    node_set: &mut NodeSet,
    tasks: &[Arc<Task>],
    label_options: &LabelOptions,
) {
    let Some(first) = tasks.first() else { return };
    let mut requirements = Requirements::to_place(draft, first);
    let permanent: Vec<Option<Rejection>> = node_set
        .list
        .iter()
        .map(|node_info| filter::permanent_rejection(node_info, &requirements))
        .collect();
    let rejections_of = |node_set: &NodeSet, requirements: &Requirements| -> Vec<Option<Rejection>> {
        let nodes = node_set.list.iter().zip(&permanent);
        nodes
            .map(|(node_info, permanent)| rejection(node_info, requirements, *permanent))
            .collect()
    };
    let mut rejections = rejections_of(node_set, &requirements);
    let mut ranking = Ranking::over(node_set, first, &requirements, label_options);
    let preference = Preference::of(draft, node_set, &first.service_id);
    let mut refused = None;
    for task in tasks {
        let predecessor = handover::predecessor(draft, task).cloned();
        // What one of them did not find, the next won't: boards only get fuller. But each predecessor frees its own place.
        if refused.is_none() || predecessor.is_some() {
            let mut own = Cow::Borrowed(rejections.as_slice());
            if let Some(at) = predecessor
                .as_ref()
                .and_then(|old| node_set.position(old.node_id.as_ref()?))
            {
                let node_info = node_set.list[at].after(predecessor.as_deref());
                own.to_mut()[at] = rejection(&node_info, &requirements, permanent[at]);
            }
            let position = |id: Option<NodeId>| node_set.position(&id?);
            let target = position(volumes::target(&requirements.volumes));
            let home = position(home(draft, task, &requirements, label_options));
            let suitable = (0..own.len()).filter(|&at| own[at].is_none());
            let ranks: Vec<Rank> = suitable
                .map(|at| ranking.rank(at, home, || draft.random_number()))
                .collect();
            let best = target.filter(|&at| own[at].is_none()).or_else(|| {
                rank::best(&ranks, |equal| match &preference {
                    Some(preference) => {
                        preference.narrow(draft, node_set, (&**task, predecessor.as_deref()), equal)
                    }
                    None => equal,
                })
            });
            if let Some(at) = best {
                assign(
                    draft,
                    node_set,
                    at,
                    task,
                    &requirements,
                    "scheduler assigned task to node",
                );
                // Only this node has changed, unless the others have to follow the task's volumes to it.
                let node_info = &node_set.list[at];
                ranking.add(at, node_info);
                rejections[at] = rejection(node_info, &requirements, permanent[at]);
                if !requirements.volumes.is_empty() {
                    volumes::open(draft, &mut requirements.volumes, &node_info.node.id);
                    rejections = rejections_of(node_set, &requirements);
                }
                continue;
            }
            let all: Vec<Rejection> = own.iter().flatten().copied().collect();
            refused = Some((filter::explain(&all, &requirements), Some(filter::reason(&all))));
        }
        let (err, reason) = refused.clone().unwrap_or_default();
        refuse(draft, task, err, reason);
    }
}

/// The board that a task prefers: the one with its data or, with volume affinity, the one that had its slot before it.
fn home(
    draft: &Draft<'_>,
    task: &Task,
    requirements: &Requirements,
    label_options: &LabelOptions,
) -> Option<NodeId> {
    let of_slot = || {
        let slot = draft.slot(&task.service_id, &SlotKey::of(task)?)?;
        let mut others = slot.0.iter().rev().filter(|other| other.id != task.id);
        others.find_map(|other| other.node_id.clone())
    };
    volumes::home(&requirements.volumes)
        .or_else(|| requirements.binding.preferred.clone())
        .or_else(|| (label_options.volume_affinity == Some(true)).then(of_slot)?)
}

/// Confirms the board that a task was made for.
fn place_at_home(draft: &mut Draft<'_>, node_set: &mut NodeSet, task: &Task) {
    let Some(at) = task.node_id.as_ref().and_then(|id| node_set.position(id)) else {
        return;
    };
    let current = constraint_enforcer::with_current_placement(draft, task);
    let requirements = Requirements::to_place(draft, &current);
    let permanent = filter::permanent_rejection(&node_set.list[at], &requirements);
    let predecessor = handover::predecessor(draft, task).map(|old| &**old);
    let rejected = rejection(&node_set.list[at].after(predecessor), &requirements, permanent);
    match rejected {
        None => assign(
            draft,
            node_set,
            at,
            task,
            &requirements,
            "scheduler confirmed task can run on preassigned node",
        ),
        Some(rejection) => refuse(
            draft,
            task,
            filter::explain(&[rejection], &requirements),
            Some(filter::reason(&[rejection])),
        ),
    }
}

fn assign(
    draft: &mut Draft<'_>,
    node_set: &mut NodeSet,
    at: usize,
    task: &Task,
    requirements: &Requirements,
    message: &str,
) {
    let node_info = Arc::make_mut(&mut node_set.list[at]);
    let predecessor = handover::predecessor(draft, task).filter(|old| node_info.runs(old));
    let predecessor = predecessor.cloned();
    let mut free = node_info.after(predecessor.as_deref()).generic_resources.clone();
    let given = free.take(&requirements.generic_resources);
    node_info.generic_resources.claim(&given);
    let (id, now) = (node_info.node.id.clone(), draft.now);
    draft.edit_task(&task.id, |task| {
        task.node_id = Some(id.clone());
        task.origin.network_of = requirements.network_of.as_ref().map(|host| host.id.clone());
        task.assigned_generic_resources = Some(given).filter(|given| !given.is_empty());
        task.status = TaskStatus {
            timestamp: now,
            state: TaskState::Assigned,
            message: message.to_owned(),
            ..TaskStatus::default()
        };
    });
    node_info.add(task);
    // The load already has a task that was made for this board.
    if let Some(room) = node_info.room.as_mut().filter(|_| task.node_id.is_none()) {
        room.add(&demand_of_placed(draft, task));
    }
    if let Some(old) = predecessor {
        node_info.share(&old, task);
    }
    let node = draft.node_name(&id);
    let Some(task) = draft.task(&task.id).cloned() else {
        return;
    };
    draft.turn_of(Planner::Volumes);
    local_volumes::claim(draft, &task);
    draft.turn_of(Planner::Scheduler);
    let name = slots::name(draft, &task);
    draft.add_reason(Reason::Placed {
        task: name,
        id: task.id.clone(),
        node,
    });
}

/// A missing service or a cycle is an error, and has no reason.
fn await_dependency(draft: &mut Draft<'_>, task: &Task, unmet: &dependencies::Unmet) {
    let reason = unmet.awaited.as_ref().map(|_| errdefs::Reason::WaitsForService);
    leave_unplaced(draft, task, unmet.why.clone(), reason, unmet.awaited.clone());
}

fn refuse(draft: &mut Draft<'_>, task: &Task, err: String, reason: Option<errdefs::Reason>) {
    leave_unplaced(draft, task, err, reason, None);
}

fn leave_unplaced(
    draft: &mut Draft<'_>,
    task: &Task,
    err: String,
    reason: Option<errdefs::Reason>,
    awaited: Option<String>,
) {
    let status = &task.status;
    if status.err.as_deref() == Some(err.as_str()) && status.reason == reason && status.awaited == awaited {
        return;
    }

    let now = draft.now;
    draft.edit_task(&task.id, |task| {
        (task.status.err, task.status.reason) = (Some(err.clone()), reason);
        task.status.awaited = awaited;
        task.status.timestamp = now;
    });
    let task = slots::name(draft, task);
    draft.add_reason(Reason::Unplaced { task, err });
}
