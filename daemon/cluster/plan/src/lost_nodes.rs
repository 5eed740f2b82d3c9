//! Tasks of boards that will not report any more.
//!
//! A board that is down may come back with its tasks running; they are replaced at once (see `restart`) but count as
//! existing until [`ORPHAN_TIMEOUT`] has passed. The time begins anew with each leader. A board that was removed never
//! comes back under its id.
//!
//! Standalone containers are waited for however long it takes: their boards keep one that the store doesn't know, as its store may be too old.

use crate::Reason;
use crate::constraint_enforcer::can_hold;
use crate::draft::time::after;
use crate::draft::{Draft, HostState, Subject};
use crate::local_volumes::Binding;
use crate::slots;
use jiff::SignedDuration;
use model::{Availability, NodeState, Task, TaskState, TaskStatus};

/// The time for which tasks of a board that is down count as existing.
const ORPHAN_TIMEOUT: SignedDuration = SignedDuration::from_hours(24);

pub(crate) fn apply(draft: &mut Draft<'_>) {
    // Another board may become able to run them.
    for task in draft.due_tasks(|task| task.is_wanted() && awaits_board(draft, task)) {
        draft.retry(Subject::of(&task));
    }
    let lost = draft.due_tasks(|task| {
        // A wanted task is first replaced, with the true reason; the next round orphans it.
        !task.is_wanted()
            && !task.status.state.is_final()
            && task.status.state >= TaskState::Assigned
            && matches!(draft.host_state(task), HostState::Down | HostState::Removed)
    });
    for task in lost {
        let host_state = draft.host_state(&task);
        if host_state == HostState::Down {
            if task.is_standalone() {
                continue;
            }
            let report = task.node_id.as_ref().and_then(|id| draft.reports.nodes.get(id));
            let until = report.map(|report| after(report.since, ORPHAN_TIMEOUT));
            if let Some(until) = until.filter(|until| *until > draft.now) {
                draft.wake_for(Subject::of(&task), until);
                continue;
            }
        }
        orphan(draft, &task, host_state);
    }
}

/// True if the task's board is only provisionally down, and no other board could run the task. Replacing it would gain nothing, and restart
/// it after every short pull of a cable.
pub(crate) fn awaits_board(draft: &Draft<'_>, task: &Task) -> bool {
    let home = task.node_id.as_ref();
    let home = home.filter(|node| draft.reports.is_provisionally_down(node));
    let Some((home, service)) = home.zip(draft.service(&task.service_id)) else {
        return false;
    };
    let anchors = Binding::of(draft, task).required;
    if task.slot.is_none() || anchors.iter().any(|anchor| anchor.node == *home) {
        return true;
    }
    let mounted = draft
        .volumes()
        .filter(|volume| task.spec.mounts_volume(&volume.spec.name));
    let mounted: Vec<_> = mounted.collect();
    // A node that has not found a new leader yet counts: it will in a moment.
    !draft.nodes().any(|node| {
        node.status.state != NodeState::Down
            && node.spec.availability == Availability::Active
            && can_hold(draft, service, node)
            && mounted.iter().all(|volume| volume.is_in_step_on(&node.id))
    })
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
