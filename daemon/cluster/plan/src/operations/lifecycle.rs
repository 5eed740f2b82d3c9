//! The state machine of all operations.
//!
//! ```text
//!  cancelled? → its turn? → its boards there? → the kind's rule decides → the turn for what it has decided?
//!      ↓           ↓               ↓                  ↓                            ↓
//!    undo        queued         waiting        commit, or undo                  queued
//! ```

use super::restores::{damage, swap};
use super::{
    Failure, Next, Outcome, absence, add_note, apps, automatic, backups, check_release, claims, followers,
    moves, present, replicated_moves,
};
use crate::draft::Draft;
use crate::local_volumes::{self, Anchor, Binding};
use jiff::SignedDuration;
use management::{FailureKind, Operation, OperationSpec, OperationState, OperationStatus, Step, StepEvent};
use model::{Task, TaskState};
use std::sync::Arc;

/// The time for which a finishing operation waits for its services to run.
const START_TIMEOUT: SignedDuration = SignedDuration::from_mins(2);
/// The times that an operation waits for a board. Its step may be what makes the board restart.
const MAX_RETRIES: u32 = 10;

pub(super) fn advance(draft: &mut Draft<'_>, operation: &mut Operation) {
    if operation.status.state != OperationState::Running {
        if !apps::has_open_part(draft, operation) {
            let outcome = reported_outcome(draft, operation);
            clean_up(draft, operation, outcome);
        }
        return;
    }
    let (state, remaining) = match decide(draft, operation) {
        Ok(Next::Wait) => return,
        Ok(Next::Phase(phase, step)) => {
            operation.status.phase = phase;
            begin(draft, &mut operation.status, step);
            operation.status.waiting = claims::admit(draft, operation)
                .err()
                .map(|conflict| conflict.waiting(draft));
            return;
        }
        Ok(Next::Finish(steps)) => (OperationState::Finishing, steps),
        Ok(Next::Cancel) => {
            (operation.status.error, operation.status.error_kind) = (None, None);
            (OperationState::Undoing, undo(draft, operation))
        }
        Err(failure) => {
            failure.record(&mut operation.status);
            swap::note_obstacle(draft, operation);
            (OperationState::Undoing, undo(draft, operation))
        }
    };
    let status = &mut operation.status;
    (status.state, status.remaining, status.waiting) = (state, remaining, None);
    begin(draft, status, None);
}

fn decide(draft: &mut Draft<'_>, operation: &mut Operation) -> Result<Next, Failure> {
    if operation.cancel || automatic::is_obsolete(draft, operation) || apps::is_abandoned(draft, operation) {
        return Ok(Next::Cancel);
    }
    if let Some(waiting) = crate::power::wait(draft, operation) {
        operation.status.waiting = Some(waiting);
        return Ok(Next::Wait);
    }
    backups::schedule::check_duration(draft, operation)?;
    if !await_turn(draft, operation) || !await_boards(draft, operation) {
        return Ok(Next::Wait);
    }
    let outcome = reported_outcome(draft, operation).or_else(|| {
        let boards = operation.status.step.as_ref()?.boards();
        boards
            .iter()
            .find_map(|node| absence::check_not_lost(draft, node).err())
            .map(Err)
    });
    let notes: Vec<String> = outcome
        .iter()
        .flatten()
        .flat_map(|output| output.notes.clone())
        .collect();
    let rescued = outcome.iter().flatten().flat_map(|output| &output.backup.rescued);
    damage::report_rescued(draft, operation, &Vec::from_iter(rescued.cloned()));

    let next = super::next(draft, operation, outcome);
    if !matches!(next, Ok(Next::Wait)) {
        notes
            .into_iter()
            .for_each(|note| add_note(&mut operation.status, note));
    }
    next
}

/// True if the operation has its turn.
fn await_turn(draft: &Draft<'_>, operation: &mut Operation) -> bool {
    if let Err(conflict) = claims::admit(draft, operation) {
        operation.status.waiting = Some(conflict.waiting(draft));
        return false;
    }
    if operation.status.is_queued() {
        operation.status.waiting = None;
        repeat_step(draft, operation);
    }
    true
}

/// True unless the operation waits for a board. A step that has failed during the wait is repeated.
fn await_boards(draft: &mut Draft<'_>, operation: &mut Operation) -> bool {
    let outcome = reported_outcome(draft, operation);
    let has_succeeded = outcome.map(|outcome| outcome.is_ok_and(|output| output.backup.failures.is_empty()));
    if operation.status.retries < MAX_RETRIES
        && let Some(waiting) = absence::wait(draft, operation, has_succeeded)
    {
        operation.status.waiting = Some(waiting);
        return false;
    }
    if operation.status.waiting.take().is_some() {
        operation.status.retries += 1;
        operation.status.phase_started_at = Some(draft.now);
        replicated_moves::resume(draft, operation);
        if has_succeeded == Some(false) {
            repeat_step(draft, operation);
        }
    }
    true
}

/// Gives the current step a new number. A backup chooses its step anew, as volumes may have moved or been restored.
fn repeat_step(draft: &Draft<'_>, operation: &mut Operation) {
    backups::steps::retract(&mut operation.status);
    let step = operation.status.step.take();
    begin(draft, &mut operation.status, step);
}

/// The current step is undone too, whatever its outcome: a step that failed or went silent may have run.
fn undo(draft: &mut Draft<'_>, operation: &mut Operation) -> Vec<Step> {
    let earlier = super::undo(draft, operation);
    let current = operation.status.step.as_ref().and_then(Step::undo);
    current
        .filter(|step| !earlier.contains(step))
        .into_iter()
        .chain(earlier)
        .collect()
}

fn reported_outcome(draft: &Draft<'_>, operation: &Operation) -> Option<Outcome> {
    let report = draft.reports.steps.get(&operation.id);
    match &report
        .filter(|report| report.number == operation.status.step_number)?
        .event
    {
        StepEvent::Done(output) => Some(Ok(output.clone())),
        StepEvent::Failed(error) => Some(Err(Failure::new(FailureKind::Step, error))),
        StepEvent::Progress(_) | StepEvent::Interrupted(_) => None,
    }
}

fn begin(draft: &Draft<'_>, status: &mut OperationStatus, step: Option<Step>) {
    status.step = step;
    status.step_number += 1;
    status.phase_started_at = Some(draft.now);
}

/// Runs the remaining steps on the reachable boards, and ends the operation without waiting for the others.
fn clean_up(draft: &mut Draft<'_>, operation: &mut Operation, outcome: Option<Outcome>) {
    let patience = draft.deadline(operation.phase_start(), START_TIMEOUT);
    if let (Some(outcome), Some(step)) = (outcome, operation.status.step.clone()) {
        note_clean_up(draft, operation, &step, outcome);
    }
    if swap::awaits_retry(draft, operation) {
        return;
    }
    let status = &mut operation.status;
    status
        .remaining
        .retain(|step| step.node.as_ref().is_none_or(|node| draft.node(node).is_some()));
    let is_possible = |step: &&Step| step.node.as_ref().is_none_or(|node| present(draft, node).is_ok());
    let possible: Vec<&Step> = status.remaining.iter().filter(is_possible).collect();
    let has_more = !possible.is_empty();
    let is_due = |step: &&Step| {
        Some(*step) == status.step.as_ref()
            || !moves::must_wait(draft, &operation.spec, step, patience.is_some())
    };
    let step = possible.into_iter().find(is_due).cloned();
    if step != status.step {
        status.waiting = None;
        return begin(draft, status, step);
    }
    match status.state {
        _ if has_more => patience.into_iter().for_each(|until| draft.wake(until)),
        OperationState::Undoing if status.error.is_some() => status.state = OperationState::Failed,
        OperationState::Undoing => status.state = OperationState::Cancelled,
        OperationState::Finishing => finish(draft, operation),
        _ => {}
    }
}

fn note_clean_up(draft: &mut Draft<'_>, operation: &mut Operation, step: &Step, outcome: Outcome) {
    operation.status.remaining.retain(|other| other != step);
    match outcome {
        Ok(output) => {
            for note in output.notes {
                add_note(&mut operation.status, note);
            }
            swap::note_clean_up(draft, operation, step);
        }
        // The restored files have not taken the volume's place.
        Err(failure) if swap::is_swap(operation, step) => {
            failure.record(&mut operation.status);
            swap::retry(operation, step);
            begin(draft, &mut operation.status, None);
        }
        Err(failure) => add_note(&mut operation.status, failure.message),
    }
}

/// Ends a committed operation once the services run that use its volumes.
fn finish(draft: &mut Draft<'_>, operation: &mut Operation) {
    if swap::awaits_board(draft, operation) {
        return;
    }
    let is_starting = |task: &&Arc<Task>| {
        task.is_wanted()
            && task.status.state < TaskState::Running
            && !(task.is_standalone() || task.is_job())
            && followers::mounts_any(task, operation.spec.volumes())
    };
    // The services of an app that is recovered may wait for its other volumes.
    let is_of_recovery = operation.parent.is_some()
        && matches!(
            operation.spec,
            OperationSpec::Restore(_) | OperationSpec::RestoreLost(_)
        );
    let starting = draft
        .mounting_tasks()
        .find(is_starting)
        .filter(|_| !is_of_recovery && !swap::is_unfinished(operation))
        .cloned();
    if let Some(task) = starting {
        let is_held = waits_for_other_data(draft, operation, &task);
        if let Some(deadline) = draft
            .deadline(operation.phase_start(), START_TIMEOUT)
            .filter(|_| !is_held)
        {
            return draft.wake(deadline);
        }

        let name = &task.origin.service_name;
        add_note(
            &mut operation.status,
            format!("service {name} is not running yet: see docker service ps {name}"),
        );
    }
    operation.status.state = match operation.status.error.is_some() && check_release(draft).is_ok() {
        true => OperationState::Incomplete,
        false => OperationState::Done,
    };
}

/// True if a task waits for the owner's decision about another volume, or for a move that has to follow this
/// operation. An operation's own volume counts as unavailable until its board has reported the new files.
fn waits_for_other_data(draft: &Draft<'_>, operation: &Operation, task: &Task) -> bool {
    let binding = Binding::of(draft, task);
    let is_arriving = |anchor: &Anchor| anchor.is_unavailable && operation.locks(&anchor.volume.name);

    task.status.state < TaskState::Assigned
        && !binding.required.iter().any(is_arriving)
        && local_volumes::wait(draft, task, &binding).is_some()
}
