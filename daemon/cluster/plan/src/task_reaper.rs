//! Tasks that are of no more use are forgotten: those of places that are no more, history beyond its limit, and history that holds
//! superseded files.

use crate::draft::{Draft, HostState};
use crate::orchestrator::restart::policy::MAX_COUNTED;
use crate::slots::{self, Slot};
use crate::{Reason, local_volumes, platforms};
use model::{Service, Task, TaskState};
use std::sync::Arc;

/// Tasks kept in a place, the running one included.
const HISTORY: i64 = 5;
/// The same, whatever the cluster's settings say: a service that crashes for weeks would fill the managers' memory.
const MAX_HISTORY: usize = 1_000;

pub(crate) fn apply(draft: &mut Draft<'_>) {
    let leaving = draft.due_tasks(|task| match task.desired_state {
        TaskState::Remove => is_over(draft, task),
        // There is nothing that a user could learn from it.
        _ => never_was(task) && !is_stored_as_wanted(draft, task),
    });
    for task in leaving {
        reap(draft, &task);
    }
    let limit = draft
        .cluster()
        .and_then(|cluster| cluster.spec.orchestration.task_history_retention_limit);
    let limit = history(limit.unwrap_or(HISTORY));
    for service in draft.due_services() {
        let limit = kept(&service, limit);
        // Cheap in the usual case: only the slots of services with old tasks are copied.
        if !draft.due_tasks_of(&service.id).any(|task| is_history(task)) {
            continue;
        }
        for slot in draft.due_slots(&service.id).values() {
            trim(draft, slot, limit);
        }
    }
}

/// Tasks kept for users. As in Swarm, a negative limit means all of them.
fn history(limit: i64) -> usize {
    usize::try_from(limit).unwrap_or(usize::MAX).min(MAX_HISTORY)
}

/// Restarts are counted from what is kept, so as many are kept as may be counted, within reason.
fn kept(service: &Service, limit: usize) -> usize {
    let policy = service.spec.task_template.restart_policy.as_ref();
    match policy.and_then(|policy| policy.max_attempts).unwrap_or(0) {
        0 => limit,
        attempts => limit.max(attempts.saturating_add(1).min(MAX_COUNTED) as usize),
    }
}

fn trim(draft: &mut Draft<'_>, slot: &Slot, limit: usize) {
    let surplus = slot.0.iter().filter(|task| !never_was(task)).count();
    let surplus = surplus.saturating_sub(limit);
    let newest = slot.newest().filter(|task| !task.origin.is_archived);
    let newest = newest.map(|task| task.id.clone());
    let old: Vec<&Arc<Task>> = slot
        .0
        .iter()
        // The last one says why its place is empty, even where no history is wanted.
        .filter(|task| is_history(task) && Some(&task.id) != newest.as_ref())
        .filter(|task| !platforms::is_evidence(draft, task))
        .enumerate()
        // Its container would make `docker volume rm` refuse the volume.
        .filter(|(index, task)| *index < surplus || local_volumes::mounts_superseded_copy(draft, task))
        .map(|(_, task)| task)
        .collect();
    for task in old {
        reap(draft, task);
    }
}

fn is_history(task: &Task) -> bool {
    !task.is_wanted() && task.status.state.is_final()
}

/// True if the task was never placed and never will be.
fn never_was(task: &Task) -> bool {
    !task.is_wanted() && task.status.state < TaskState::Assigned
}

/// True if the store does not know yet that the task is not wanted. Removals are committed last: should the leader end before that, the
/// next one would place the task beside its successor.
fn is_stored_as_wanted(draft: &Draft<'_>, task: &Task) -> bool {
    draft.stored(&task.id).is_some_and(|stored| stored.is_wanted())
}

/// True if nothing is left of the task anywhere: it stopped, never was, or its board is no more.
fn is_over(draft: &Draft<'_>, task: &Task) -> bool {
    let state = task.status.state;
    state.is_final() || state < TaskState::Assigned || draft.host_state(task) == HostState::Removed
}

fn reap(draft: &mut Draft<'_>, task: &Task) {
    draft.remove_task(&task.id);
    let name = slots::name(draft, task);
    draft.add_reason(Reason::Reaped {
        task: name,
        id: task.id.clone(),
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::RestartPolicy;

    #[test]
    fn a_users_limit_has_a_limit() {
        assert_eq!(
            [0, 7, i64::MAX, -1].map(history),
            [0, 7, MAX_HISTORY, MAX_HISTORY]
        );
    }

    #[test]
    fn as_many_tasks_are_kept_as_are_counted_but_not_without_end() {
        let kept = |max_attempts| {
            let mut service = Service::default();
            service.spec.task_template.restart_policy = Some(RestartPolicy {
                max_attempts,
                ..RestartPolicy::default()
            });
            super::kept(&service, 5)
        };
        let rows = [
            (None, 5),
            (Some(3), 5),
            (Some(20), 21),
            // The end after the last attempt has to be counted too.
            (Some(100), 101),
            (Some(u64::MAX), 101),
        ];
        for (attempts, expected) in rows {
            assert_eq!(kept(attempts), expected, "{attempts:?}");
        }
    }
}
