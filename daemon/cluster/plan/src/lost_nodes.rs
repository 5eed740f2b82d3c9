//! Tasks of boards that will not report any more.
//!
//! A board that is down may come back with its tasks running; they are replaced at once (see `restart`) but count as
//! existing until [`ORPHAN_TIMEOUT`] has passed. The time begins anew with each leader. A board that was removed never
//! comes back under its id.
//!
//! Standalone containers are waited for however long it takes: their boards keep one that the store doesn't know, as its store may be too old.

use crate::Reason;
use crate::draft::time::after;
use crate::draft::{Draft, HostState};
use crate::slots;
use jiff::SignedDuration;
use model::{Task, TaskState, TaskStatus};
use std::sync::Arc;

/// The time for which tasks of a board that is down count as existing.
const ORPHAN_TIMEOUT: SignedDuration = SignedDuration::from_hours(24);

pub(crate) fn apply(draft: &mut Draft<'_>) {
    let lost: Vec<(Arc<Task>, HostState)> = draft
        .tasks()
        .filter(|task| !task.status.state.is_final() && task.status.state >= TaskState::Assigned)
        .map(|task| (task.clone(), draft.host_state(task)))
        .filter(|(_, host_state)| matches!(host_state, HostState::Down | HostState::Removed))
        .collect();
    for (task, host_state) in lost {
        // A wanted task is first replaced, with the true reason; the next round orphans it.
        if task.is_wanted() {
            continue;
        }
        if host_state == HostState::Down {
            if task.is_standalone() {
                continue;
            }
            let report = task.node_id.as_ref().and_then(|id| draft.reports.nodes.get(id));
            let until = report.map(|report| after(report.since, ORPHAN_TIMEOUT));
            if let Some(until) = until.filter(|until| *until > draft.now) {
                draft.wake(until);
                continue;
            }
        }
        orphan(draft, &task, host_state);
    }
}

fn orphan(draft: &mut Draft<'_>, task: &Task, host_state: HostState) {
    let now = draft.now;
    let err = match host_state {
        HostState::Removed => "the task's node was removed from the cluster",
        _ => "the task's node has been down for 24 hours",
    };
    draft.edit_task(&task.id, |task| {
        task.status = TaskStatus {
            timestamp: now,
            state: TaskState::Orphaned,
            message: "orphaned".to_owned(),
            err: Some(err.to_owned()),
            reason: None,
            ..task.status.clone()
        };
    });
    let node = draft.host_name(task);
    let task = slots::name(draft, task);
    draft.add_reason(Reason::Orphaned { task, node });
}
