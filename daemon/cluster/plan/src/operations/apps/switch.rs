//! The single stop of an app whose volumes become replicated volumes.
//!
//! Each part copies its volume while the app runs, and then waits. After the last copy the app's tasks are held, and all parts sync and commit
//! together. With a stop for each volume, a service would lose its database while it runs.

use super::parts_of;
use crate::draft::{Draft, Subject};
use jiff::SignedDuration;
use model::{Operation, OperationSpec, OperationState, Phase, Task, TaskState};
use std::sync::Arc;

/// After this time the parts continue, and their boards stop the tasks or say why they can't.
const STOP_TIMEOUT: SignedDuration = SignedDuration::from_mins(5);

/// True of a part that has copied its volume, and waits for the app to stop.
pub(super) fn is_waiting(part: &Operation) -> bool {
    (part.status.state, part.status.phase) == (OperationState::Running, Phase::Queued)
}

/// The operation's app, from the end of the last part's copy until all parts have committed.
fn stopped_app<'o>(draft: &Draft<'_>, operation: &'o Operation) -> Option<&'o str> {
    let (OperationSpec::ProtectApp(spec), OperationState::Running) =
        (&operation.spec, operation.status.state)
    else {
        return None;
    };
    let has_copied = |part: &Arc<Operation>| match part.status.state {
        OperationState::Running => matches!(
            part.status.phase,
            Phase::Queued | Phase::Stopping | Phase::Syncing | Phase::Closing
        ),
        state => matches!(state, OperationState::Finishing | OperationState::Done),
    };
    let is_stopped = operation.status.parts.as_ref()?.remaining.is_empty()
        && parts_of(draft, operation).all(has_copied)
        && parts_of(draft, operation).any(|part| part.status.state == OperationState::Running);
    is_stopped.then_some(&spec.app)
}

/// True if the operation keeps the task from running.
pub(in crate::operations) fn holds(draft: &Draft<'_>, operation: &Operation, task: &Task) -> bool {
    stopped_app(draft, operation).is_some_and(|app| {
        let service = draft.service(&task.service_id);
        !task.is_standalone() && !task.is_job() && service.is_some_and(|service| service.app() == app)
    })
}

/// Makes the app's tasks due: the change of an operation does that only for tasks with volumes.
pub(in crate::operations) fn mark_tasks(draft: &mut Draft<'_>, operation: &Operation) {
    if let OperationSpec::ProtectApp(spec) = &operation.spec {
        for member in draft.members_of(&spec.app) {
            draft.mark(Subject::Slots(member.id.clone()));
        }
    }
}

/// True once a waiting part may take its volume from the app.
pub(in crate::operations) fn may_continue(draft: &mut Draft<'_>, part: &Operation) -> bool {
    let Some(parent) = part.parent.as_ref().and_then(|id| draft.operation(id)).cloned() else {
        return false;
    };
    let Some(app) = stopped_app(draft, &parent) else {
        return false;
    };
    let members = draft.members_of(app);
    let may_run = |task: &Task| task.desired_state != TaskState::Ready && !draft.is_stopped(task);
    let is_stopping = members
        .iter()
        .flat_map(|member| draft.tasks_of(&member.id))
        .any(|task| may_run(task) && holds(draft, &parent, task));
    if !is_stopping {
        return true;
    }
    // The phase `Stopping` began with the parent's last change.
    if parent.status.phase != Phase::Stopping {
        return false;
    }
    let deadline = draft.deadline(parent.meta.updated_at, STOP_TIMEOUT);
    deadline.inspect(|until| draft.wake(*until)).is_none()
}
