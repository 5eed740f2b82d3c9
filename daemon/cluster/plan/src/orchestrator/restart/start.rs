//! Replacements start once their time has come and their predecessor has stopped.

use crate::Reason;
use crate::draft::time::{held_until, nanos};
use crate::draft::{Draft, Subject};
use crate::new_task::goal;
use crate::operations::stops;
use crate::orchestrator::{handover, rebalance};
use crate::slots::{self, SlotKey};
use jiff::SignedDuration;
use model::{ServiceId, Task, TaskState, Timestamp};
use std::collections::BTreeMap;

/// The longest that a replacement waits for the task before it to stop, beyond the grace period that its service names. A board that is
/// down is not waited for at all.
pub const STOP_TIMEOUT: SignedDuration = SignedDuration::from_mins(1);

pub(crate) fn apply(draft: &mut Draft<'_>) {
    let held = draft.due_tasks(|task| task.desired_state == TaskState::Ready);
    if held.is_empty() {
        return;
    }
    let stopping = stopping(draft);
    for task in held {
        // One that is to take another's place on a better board starts when `rebalance` has stopped that one.
        if rebalance::is_under_way(draft, &task) || stops::holds(draft, &task) {
            continue;
        }
        let timeout = stopping.get(&(task.service_id.clone(), SlotKey::of(&task)));
        let patience = timeout.and_then(|timeout| draft.deadline(waits_since(draft, &task), *timeout));
        if let Some(ready_at) = held_until(&task, draft.now) {
            draft.wake_for(Subject::of(&task), ready_at);
        } else if handover::is_waiting(draft, &task) {
            // `update` stops the predecessor first.
        } else if let Some(patience) = patience {
            // The stop itself wakes the plan: a node tells it.
            draft.wake_for(Subject::of(&task), patience);
        } else {
            draft.want(&task.id, goal(&task));
            let name = slots::name(draft, &task);
            draft.add_reason(Reason::Started {
                task: name,
                waited_in_vain: timeout.is_some(),
            });
        }
    }
}

/// Since when a task waits for its predecessor to stop: since it was made, or since a move or a handover stopped the predecessor.
fn waits_since(draft: &Draft<'_>, task: &Task) -> Timestamp {
    let predecessor = match &task.origin.handover {
        Some(handover) => Some(&handover.predecessor),
        None => task.origin.replaces.as_ref().filter(|_| task.origin.moves),
    };
    let stopped = predecessor
        .and_then(|id| draft.task(id))
        .map(|old| old.meta.updated_at);
    stopped.map_or(task.made_at(), |stopped| stopped.max(task.made_at()))
}

/// The due places with a task that is to stop and has not yet, and the longest that the next one waits for it.
fn stopping(draft: &Draft<'_>) -> BTreeMap<(ServiceId, Option<SlotKey>), SignedDuration> {
    let mut stopping = BTreeMap::new();
    for task in &draft.due_tasks(|task| !task.is_wanted() && !draft.is_stopped(task)) {
        let place = (task.service_id.clone(), SlotKey::of(task));
        let longest: &mut SignedDuration = stopping.entry(place).or_default();
        *longest = stop_timeout(task).max(*longest);
    }
    stopping
}

/// The longest wait for a task to stop.
pub(crate) fn stop_timeout(task: &Task) -> SignedDuration {
    let container = task.spec.container_spec.as_ref();
    let grace = container.and_then(|container| container.stop_grace_period);
    STOP_TIMEOUT + nanos(grace, SignedDuration::ZERO)
}
