//! The state of an update as a whole: it begins, stops, goes back, or is done.

use super::settings::Settings;
use super::{Stage, Step};
use crate::Reason;
use crate::draft::Draft;
use crate::draft::time::in_words;
use crate::orchestrator::handover;
use crate::slots::SlotKey;
use model::errdefs;
use model::{
    FailureAction, NodeState, Service, TaskId, TaskState, UpdateState, UpdateStatus, Version, failure_ratio,
};

/// True if an update goes on; one begins here if there is something to do.
pub(super) fn is_going(draft: &mut Draft<'_>, service: &Service, steps: &[Step]) -> bool {
    let is_old = steps
        .iter()
        .any(|step| step.stage == Stage::Old && super::may_change(draft, &step.slot_key));
    match service.update_status.as_ref().map(|status| status.state) {
        Some(UpdateState::Updating | UpdateState::RollbackStarted) => true,
        // It stays stopped until the next spec, which has no tasks yet; then its status is of the past.
        Some(UpdateState::Paused | UpdateState::RollbackPaused) if was_tried(draft, service) => false,
        state => {
            if is_old {
                let (state, what) = match state {
                    // Of a board that follows late. As an update it could fail, and all boards would go back to what was rolled back.
                    Some(UpdateState::RollbackCompleted) => (UpdateState::RollbackStarted, "rollback"),
                    _ => (UpdateState::Updating, "update"),
                };
                let status = UpdateStatus {
                    state,
                    started_at: Some(draft.now),
                    completed_at: None,
                    message: String::new(),
                    reason: None,
                };
                set_status(draft, service, status, format!("{what} in progress"));
            }
            is_old
        }
    }
}

/// True if tasks were made from this very version.
fn was_tried(draft: &Draft<'_>, service: &Service) -> bool {
    let version = service.spec_version.unwrap_or_default();
    draft
        .tasks_of(&service.id)
        .any(|task| task.origin.spec_version == version)
}

/// Ends the update if it is time to; true if it did, or turned back.
pub(super) fn judge(draft: &mut Draft<'_>, service: &Service, settings: &Settings, steps: &[Step]) -> bool {
    let Some(status) = draft
        .service(&service.id)
        .and_then(|service| service.update_status.clone())
    else {
        return true;
    };
    if let Some(task) = fatal_failure(settings, steps)
        && fail(draft, service, settings, &status, task)
    {
        return true;
    }
    let is_over = is_through(draft, steps);
    if is_over {
        complete(draft, service, status);
    }
    is_over
}

/// A task that failed, if more slots did than the update allows.
fn fatal_failure<'s>(settings: &Settings, steps: &'s [Step]) -> Option<&'s TaskId> {
    let failed = steps.iter().filter_map(|step| match &step.stage {
        Stage::Failed(task) => Some(task),
        _ => None,
    });
    let failed: Vec<&TaskId> = failed.collect();
    let is_fatal = failure_ratio(failed.len(), steps.len()).0 > settings.ratio;
    failed.last().copied().filter(|_| is_fatal)
}

/// Does what the service wants of an update that failed; false if it is to go on.
fn fail(
    draft: &mut Draft<'_>,
    service: &Service,
    settings: &Settings,
    status: &UpdateStatus,
    task: &TaskId,
) -> bool {
    let why = why(draft, settings, task)
        .map(|why| format!(": {why}"))
        .unwrap_or_default();
    let words = format!("due to failure or early termination of task {task}{why}");
    let back = status.state == UpdateState::RollbackStarted;
    match settings.action {
        FailureAction::Continue => return false,
        FailureAction::Rollback if !back && has_other_tasks_before(service) => {
            roll_back(draft, service, format!("update rolled back {words}"));
        }
        FailureAction::Pause | FailureAction::Rollback => {
            let (state, what) = if back {
                (UpdateState::RollbackPaused, "rollback")
            } else {
                (UpdateState::Paused, "update")
            };
            let status = UpdateStatus {
                state,
                ..status.clone()
            };
            set_status(draft, service, status, format!("{what} paused {words}"));
        }
    }
    true
}

/// True if there is a spec to go back to, and one with other tasks. After a scaling during the update it has those that fail.
fn has_other_tasks_before(service: &Service) -> bool {
    let previous = service.previous_spec.as_ref();
    previous.is_some_and(|previous| spec::touches_tasks(previous, &service.spec))
}

/// True if every slot that can has had its turn, and has one task in the store, too. The service is committed before its tasks: should the
/// leader end in between, the update would count as completed with a task too many. In a slot that failed, the old task runs on beside the
/// retries of the new one.
fn is_through(draft: &Draft<'_>, steps: &[Step]) -> bool {
    let changed = steps
        .iter()
        .filter(|step| !matches!(step.stage, Stage::Failed(_)));
    let tasks = changed.flat_map(|step| &step.slot.0);
    let stored = tasks.filter_map(|task| draft.stored(&task.id));
    let stored = stored.filter(|task| !handover::is_waiting(draft, task));
    steps.iter().all(|step| had_its_turn(draft, step)) && !super::has_doubles(draft, stored)
}

/// True if the update has nothing left to do in a slot, or can't change it now.
fn had_its_turn(draft: &Draft<'_>, step: &Step) -> bool {
    match step.stage {
        Stage::Settled | Stage::Failed(_) => true,
        // It is watched to the end, even if its board takes no tasks meanwhile.
        Stage::Young(_) => false,
        Stage::Old | Stage::Changing(_) => {
            !super::may_change(draft, &step.slot_key) && !is_unknown(draft, &step.slot_key)
        }
    }
}

/// True if a global service's board has not reported to this new leader yet: it may take tasks in a moment.
fn is_unknown(draft: &Draft<'_>, slot_key: &SlotKey) -> bool {
    let SlotKey::Node(node) = slot_key else {
        return false;
    };
    draft
        .node(node)
        .is_some_and(|node| node.status.state == NodeState::Unknown)
}

fn complete(draft: &mut Draft<'_>, service: &Service, status: UpdateStatus) {
    let back = status.state == UpdateState::RollbackStarted;
    let (state, what) = if back {
        (UpdateState::RollbackCompleted, "rollback")
    } else {
        (UpdateState::Completed, "update")
    };
    // The cause of an automatic rollback stays visible afterwards.
    let why = status
        .reason
        .map(|_| format!(": {}", status.message))
        .unwrap_or_default();
    let status = UpdateStatus {
        state,
        completed_at: Some(draft.now),
        ..status
    };
    set_status(draft, service, status, format!("{what} completed{why}"));
}

/// The failure of a task that an update failed by, in words.
fn why(draft: &Draft<'_>, settings: &Settings, id: &TaskId) -> Option<String> {
    let task = draft.task(id)?;
    let (state, err) = (task.status.state, task.status.err.clone());
    if state.is_final() {
        return err.or_else(|| (state == TaskState::Complete).then(|| "it exited with code 0".to_owned()));
    }
    let limit = in_words(settings.start_limit);
    let err = err.map(|err| format!(": {err}")).unwrap_or_default();
    Some(format!("it did not run within {limit} and is {state}{err}"))
}

/// Back to the spec before: a new version with old content, so that tasks which never left it are left alone.
fn roll_back(draft: &mut Draft<'_>, service: &Service, message: String) {
    let now = draft.now;
    draft.edit_service(&service.id, |service| {
        let Some(spec) = service.previous_spec.clone() else {
            return;
        };
        service.switch_registry_auth(&spec);
        (service.previous_spec, service.previous_registry_auth) = (None, None);
        service.spec = spec;
        service.spec_version = Some(Version {
            index: service.spec_version.unwrap_or_default().index + 1,
        });
        service.update_status = Some(UpdateStatus {
            state: UpdateState::RollbackStarted,
            started_at: Some(now),
            completed_at: None,
            message: message.clone(),
            reason: Some(errdefs::Reason::TaskFailed),
        });
    });
    draft.add_reason(Reason::Update {
        service: service.spec.name.clone(),
        message,
    });
}

fn set_status(draft: &mut Draft<'_>, service: &Service, status: UpdateStatus, message: String) {
    draft.edit_service(&service.id, |service| {
        service.update_status = Some(UpdateStatus {
            message: message.clone(),
            reason: None,
            ..status
        });
    });
    draft.add_reason(Reason::Update {
        service: service.spec.name.clone(),
        message,
    });
}
