//! The overall state of an update: started, paused, rolled back or completed.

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

/// True if an update is in progress; starts one if there is work to do.
pub(super) fn is_going(draft: &mut Draft<'_>, service: &Service, steps: &[Step]) -> bool {
    let is_old = steps
        .iter()
        .any(|step| step.stage == Stage::Old && super::may_change(draft, &step.slot_key));
    match service.update_status.as_ref().map(|status| status.state) {
        Some(UpdateState::Updating | UpdateState::RollbackStarted) => true,
        // The update stays paused until a new spec arrives. That spec has no tasks yet, and makes the status obsolete.
        Some(UpdateState::Paused | UpdateState::RollbackPaused) if was_tried(draft, service) => false,
        state => {
            if is_old {
                let (state, what) = match state {
                    // A board is catching up late. Treated as an update, this could fail and return all boards to the spec that was
                    // rolled back.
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

/// Ends the update if it is finished; true if it ended or was rolled back.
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

/// A failed task, if more slots have failed than the update tolerates.
fn fatal_failure<'s>(settings: &Settings, steps: &'s [Step]) -> Option<&'s TaskId> {
    let failed = steps.iter().filter_map(|step| match &step.stage {
        Stage::Failed(task) => Some(task),
        _ => None,
    });
    let failed: Vec<&TaskId> = failed.collect();
    let is_fatal = failure_ratio(failed.len(), steps.len()).0 > settings.ratio;
    failed.last().copied().filter(|_| is_fatal)
}

/// Applies the service's failure action; false if the update continues.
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

/// True if there is a previous spec, and its tasks differ. After scaling during an update, the previous spec has the failing tasks too.
fn has_other_tasks_before(service: &Service) -> bool {
    let previous = service.previous_spec.as_ref();
    previous.is_some_and(|previous| spec::touches_tasks(previous, &service.spec))
}

/// True if every eligible slot is updated, and has exactly one task in the store. The service is committed before its tasks, so after a
/// failover in between, the update would otherwise complete with one task too many. In a failed slot, the old task keeps running beside
/// the retries of the new one.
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
        // The task is monitored to the end, even if its board stops accepting tasks.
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

/// Describes the task failure that failed the update.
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

/// Rolls back to the previous spec: a new version with the old content, so that tasks still on that spec are left alone.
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
