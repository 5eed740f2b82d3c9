//! Tasks that can't go on give their place to another: they ended, or their board can't keep them.
//!
//! The successor is made at once, wanted READY, and says itself when it may start ([`start`]). One that lost its
//! board waits for nothing but the old one's stop, unless that one was still waiting itself; one that ended waits for
//! the policy's delay or the back-off.

pub(crate) mod planned;
pub(crate) mod policy;
pub(crate) mod start;

use crate::draft::time::{after, held_until};
use crate::draft::{Draft, HostState, Subject};
use crate::new_task::{StartConditions, create};
use crate::operations::{automatic, stops};
use crate::orchestrator::{handover, rebalance};
use crate::slots::{self, SlotKey};
use crate::{
    Cause, Reason, constraint_enforcer, local_volumes, platforms, scheduler, shared_networks, volumes,
};
use jiff::SignedDuration;
use model::{Service, Task, TaskId, TaskState, Timestamp};
use std::collections::BTreeSet;

/// Tasks that have to leave boards which are there.
struct Displaced {
    /// Their boards no longer have what they reserve.
    roomless: BTreeSet<TaskId>,
    /// Their volumes are being moved.
    followers: BTreeSet<TaskId>,
}

pub(crate) fn apply(draft: &mut Draft<'_>) {
    let displaced = Displaced {
        roomless: constraint_enforcer::without_room(draft),
        followers: scheduler::followers(draft),
    };
    // The task that has to go need not be the one that has changed.
    for id in &displaced.roomless {
        if let Some(slot) = draft.task(id).map(|task| Subject::of(task)) {
            draft.mark(slot);
        }
    }
    // Standalone containers are started again by their boards.
    for service in draft
        .due_services()
        .into_iter()
        .filter(|service| service.standalone.is_none())
    {
        // Cheap in the usual case that nothing is amiss: no slot is copied.
        if !draft
            .due_tasks_of(&service.id)
            .any(|task| cause(draft, task, &displaced).is_some())
        {
            continue;
        }
        for (slot_key, slot) in draft.due_slots(&service.id) {
            // The newest first: a task that has a successor already needs no other.
            let mut has_successor = false;
            for task in slot.wanted().rev() {
                let Some(cause) = cause(draft, task, &displaced) else {
                    has_successor = true;
                    continue;
                };
                if cause == Cause::VolumeHeld
                    && task.status.state == TaskState::Running
                    && stops::awaits_dependants(draft, &service)
                {
                    has_successor = true;
                    continue;
                }
                if matches!(cause, Cause::NodeDrained | Cause::Misfit)
                    && planned::keeps_running(draft, &service, &slot, task)
                {
                    has_successor = true;
                    continue;
                }
                draft.want(&task.id, TaskState::Shutdown);
                note_run(draft, task);
                // One that was to take another's place on a better board, and can't, is not missed.
                if has_successor || rebalance::is_under_way(draft, task) {
                    continue;
                }
                // Its retry would have the newer spec, and take over before the update has come to this slot.
                let is_outdated = Some(task.origin.spec_version) != service.spec_version;
                if is_outdated && handover::is_waiting(draft, task) {
                    continue;
                }
                has_successor = replace(draft, &service, &slot_key, &slot, task, cause);
            }
        }
    }
}

/// Makes the successor of `task`, if it is to have one.
fn replace(
    draft: &mut Draft<'_>,
    service: &Service,
    slot_key: &SlotKey,
    slot: &slots::Slot,
    task: &Task,
    cause: Cause,
) -> bool {
    let name = slots::name(draft, task);
    let mut attempts = slot.0.clone();
    attempts.retain(|other| !platforms::is_misplaced(draft, other));
    // A task that a move has stopped did not end by itself, and a misplaced task has never run.
    let is_restarted = matches!(
        cause,
        Cause::VolumeMoves | Cause::VolumeHeld | Cause::NetworkGone | Cause::Platform
    ) || policy::should_restart(task, &attempts);
    if !is_restarted || !is_kept(draft, service, slot_key, task) {
        draft.add_reason(Reason::Stopped { task: name, cause });
        return false;
    }
    let same = task.origin.spec_version == service.spec_version.unwrap_or_default();
    let (failures, delay) = match cause {
        Cause::Ended { .. } => {
            let failures = policy::failures(task, ran_from(draft, task), same);
            let lost = leaves_drained(draft, task) || draft.host_state(task) != HostState::Present;
            let policy = service.spec.task_template.restart_policy.as_ref();
            (
                failures,
                if lost {
                    SignedDuration::ZERO
                } else {
                    policy::delay(policy, failures)
                },
            )
        }
        _ => (task.origin.failures, SignedDuration::ZERO),
    };
    let not_before = match cause {
        // Counted from the end that the node reported, so that a slow leader adds nothing. Its clock may be ahead.
        Cause::Ended { .. } => {
            let end = task.status.timestamp.min(draft.now);
            (delay > SignedDuration::ZERO).then_some(after(end, delay))
        }
        // Some services run once a day by their delay: another board is no reason to run them now.
        _ => held_until(task, draft.now).filter(|_| same),
    };
    let conditions = StartConditions {
        replaces: Some(task.id.clone()),
        not_before,
        failures,
        ends: policy::ends(task).filter(|_| same),
        predecessor: handover::predecessor(draft, task).cloned(),
        ..StartConditions::default()
    };
    let by = create(draft, service, slot_key, Some(slot), conditions);
    draft.add_reason(Reason::Replaced {
        task: name,
        cause,
        by,
        delay,
    });
    true
}

/// Keeps when a task that ended had begun to run.
fn note_run(draft: &mut Draft<'_>, task: &Task) {
    if let Some(from) = ran_from(draft, task).filter(|_| task.status.state.is_final()) {
        draft.edit_task(&task.id, |task| task.origin.ran_from = Some(from));
    }
}

/// The cause for which a wanted task can't go on; none if it can.
fn cause(draft: &Draft<'_>, task: &Task, displaced: &Displaced) -> Option<Cause> {
    if !task.is_wanted() {
        return None;
    }
    if platforms::is_misplaced(draft, task) {
        return Some(Cause::Platform);
    }
    if task.status.state.is_final() {
        let done = task.is_job() && task.status.state == TaskState::Complete;
        let ended = Cause::Ended {
            state: task.status.state,
            err: task.status.err.clone(),
        };
        return (!done).then_some(ended);
    }
    match draft.host_state(task) {
        HostState::Unassigned => None,
        HostState::Removed => Some(Cause::NodeGone),
        HostState::Down if crate::lost_nodes::awaits_board(draft, task) => None,
        HostState::Down => Some(Cause::NodeDown),
        HostState::Present if task.desired_state > TaskState::Ready && stops::holds(draft, task) => {
            Some(Cause::VolumeHeld)
        }
        HostState::Present if local_volumes::is_misplaced(draft, task) => Some(Cause::VolumeMoves),
        HostState::Present if shared_networks::is_cut_off(draft, task) => Some(Cause::NetworkGone),
        HostState::Present if automatic::is_awaited(draft, task) => None,
        HostState::Present if leaves_drained(draft, task) => Some(Cause::NodeDrained),
        HostState::Present if constraint_enforcer::violates_constraints(draft, task) => Some(Cause::Misfit),
        HostState::Present if volumes::is_elsewhere(draft, task) => Some(Cause::VolumeUnavailable),
        HostState::Present if displaced.followers.contains(&task.id) => Some(Cause::VolumeMoves),
        HostState::Present => displaced.roomless.contains(&task.id).then_some(Cause::NoRoom),
    }
}

/// True if the task has to leave a drained board, and can.
fn leaves_drained(draft: &Draft<'_>, task: &Task) -> bool {
    let node = task.node_id.as_ref();
    node.is_some_and(|node| draft.is_drained(node)) && !volumes::waits_for_copy(draft, task)
}

/// False if the place itself is no more: a board that a global service can't be on, an old iteration of a job.
fn is_kept(draft: &Draft<'_>, service: &Service, slot_key: &SlotKey, task: &Task) -> bool {
    let current = task.job_iteration == crate::new_task::iteration(service);
    match slot_key {
        SlotKey::Slot(_) => current,
        SlotKey::Node(node) => {
            current
                && draft
                    .node(node)
                    .is_some_and(|node| constraint_enforcer::may_stay(draft, service, node))
        }
    }
}

/// The time at which the task began to run, if it ever did: the status in the store before its end was reported.
fn ran_from(draft: &Draft<'_>, task: &Task) -> Option<Timestamp> {
    let stored = &draft.stored(&task.id)?.status;
    (stored.state == TaskState::Running).then_some(stored.timestamp)
}
