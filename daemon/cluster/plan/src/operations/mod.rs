//! The state machine shared by all operations. Each kind has a rule that chooses the next step, and the steps that undo its work.
//!
//! A rule commits by changing other objects and returning [`Next::Finish`]: `plan` stops there, so the commit is one transaction.
//! Before the commit, an operation can be undone at any point; after it, only clean-up steps remain.

mod apps;
pub(crate) mod automatic;
mod backups;
mod fire;
mod followers;
mod imports;
mod lost_volumes;
mod moves;
mod opening;
mod rehearsals;
mod replicate;
mod replicated_moves;
mod restores;
mod system;
mod updates;

pub use backups::volumes_saved_by;
pub use fire::{Fire, after_fire, place_volumes};
pub(crate) use opening::opens;
pub use rehearsals::{RehearsalCopy, rehearsal_copy};
pub(crate) use updates::hold::holds;
pub use updates::image_updates;

use crate::draft::{Draft, Subject};
use crate::{Reason, Reports};
use jiff::SignedDuration;
use model::{
    Node, NodeId, NodeState, Operation, OperationSpec, OperationState, OperationStatus, Phase, Step,
    StepEvent, StepOutput, Task, TaskState, Timestamp,
};
use rand::Rng;
use state::{Format, View};
use std::sync::Arc;

/// Operations that are kept after their end.
const HISTORY: usize = 50;
/// Notes that an operation keeps.
const MAX_NOTES: usize = 200;
/// The time for which a finishing operation waits for its services to run.
const START_TIMEOUT: SignedDuration = SignedDuration::from_mins(2);

/// The outcome of a step: its output, or the reason why it failed.
type Outcome = Result<StepOutput, String>;

/// A rule's decision about a running operation. An error fails the operation.
enum Next {
    Wait,
    /// Another phase, with the step to perform in it.
    Phase(Phase, Option<Step>),
    /// The commit, with the clean-up steps that follow.
    Finish(Vec<Step>),
    /// The operation is not needed any more, and is undone without an error.
    Cancel,
}

/// `outcome`: that of the current step, once it has one.
fn next(draft: &mut Draft<'_>, operation: &mut Operation, outcome: Option<Outcome>) -> Result<Next, String> {
    match operation.spec.clone() {
        OperationSpec::Import(spec) => imports::next(operation, spec, outcome),
        OperationSpec::Move(spec) => moves::next(draft, operation, &spec, outcome),
        OperationSpec::MoveReplicated(spec) => replicated_moves::next(draft, operation, &spec, outcome),
        OperationSpec::Replicate(spec) => replicate::next(draft, operation, &spec, outcome),
        OperationSpec::Backup(spec) => backups::next_of_apps(draft, operation, spec, outcome),
        OperationSpec::CheckBackups => backups::checks::next(draft, operation, outcome),
        OperationSpec::Rehearse(spec) => rehearsals::next(draft, operation, &spec, outcome),
        OperationSpec::RestoreLost(spec) => lost_volumes::next(draft, operation, &spec, outcome),
        OperationSpec::RestoreCluster(spec) => Ok(fire::next(draft, operation, &spec, outcome)),
        OperationSpec::UpdateSystem(spec) => system::next(draft, operation, &spec, outcome),
        OperationSpec::Restore(spec) => restores::next(draft, operation, &spec, outcome),
        OperationSpec::UpdateApp(spec) => updates::update::next(draft, operation, &spec, outcome),
        OperationSpec::RestoreApp(spec) => updates::restore::next(draft, operation, &spec, outcome),
        OperationSpec::MoveApp(_) | OperationSpec::ProtectApp(_) | OperationSpec::RecoverApp(_) => {
            apps::next(draft, operation)
        }
    }
}

/// Undoes an operation's changes in the store, and returns the steps that undo those on boards.
fn undo(draft: &mut Draft<'_>, operation: &mut Operation) -> Vec<Step> {
    match &operation.spec.clone() {
        OperationSpec::Import(spec) => imports::undo(spec),
        OperationSpec::Move(spec) => moves::undo(draft, operation.status.phase, spec),
        OperationSpec::MoveReplicated(spec) => replicated_moves::undo(draft, spec),
        OperationSpec::Replicate(spec) => replicate::undo(operation, spec),
        OperationSpec::Backup(_) | OperationSpec::CheckBackups => {
            backups::schedule::record_failure(draft, operation);
            Vec::new()
        }
        OperationSpec::UpdateSystem(spec) => system::undo(draft, operation, spec),
        OperationSpec::Restore(_) => restores::settle(operation, false),
        OperationSpec::Rehearse(spec) => rehearsals::undo(draft, operation, spec),
        OperationSpec::RestoreLost(_) => lost_volumes::undo(operation),
        OperationSpec::RestoreCluster(_) => {
            fire::undo(draft, operation);
            Vec::new()
        }
        OperationSpec::UpdateApp(spec) => {
            updates::update::undo(draft, operation, spec);
            Vec::new()
        }
        OperationSpec::RestoreApp(spec) => {
            updates::restore::undo(draft, operation, spec);
            Vec::new()
        }
        OperationSpec::MoveApp(_) | OperationSpec::ProtectApp(_) | OperationSpec::RecoverApp(_) => Vec::new(),
    }
}

/// Checks that an operation can begin, and returns its title.
///
/// # Errors
/// The reason why it can't, for the user.
pub fn check_operation(
    view: &View,
    reports: &Reports,
    spec: &OperationSpec,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Result<String, String> {
    check_spec(&Draft::new(view, reports, now, rng), spec)
}

fn check_spec(draft: &Draft<'_>, spec: &OperationSpec) -> Result<String, String> {
    check_managers(draft, Format::Operations)?;
    if let Some((volume, other)) = lock_holder(draft, spec.volumes()) {
        let (id, title) = (&other.id, &other.title);
        return Err(format!(
            "volume {volume} is in use by the operation \"{title}\": wait for it (bramble operation follow {id}), or cancel it"
        ));
    }
    match spec {
        OperationSpec::Import(spec) => imports::check(draft, spec),
        OperationSpec::Move(spec) => moves::check(draft, spec).map(|()| moves::title(draft, spec)),
        OperationSpec::MoveReplicated(spec) => replicated_moves::check(draft, spec),
        OperationSpec::Replicate(spec) => replicate::check(draft, spec),
        OperationSpec::Backup(spec) => backups::check(draft, spec),
        OperationSpec::CheckBackups => {
            backups::check_set_up(draft, model::BackupPlace::First).map(|()| "backup check".to_owned())
        }
        OperationSpec::Rehearse(spec) => rehearsals::check(draft, spec),
        OperationSpec::RestoreLost(spec) => lost_volumes::check(draft, spec),
        OperationSpec::RestoreCluster(_) => {
            Err("a cluster is restored by bramble restore --cluster".to_owned())
        }
        OperationSpec::UpdateSystem(spec) => system::check(draft, spec),
        OperationSpec::Restore(spec) => restores::check(draft, spec),
        OperationSpec::UpdateApp(spec) => updates::update::check(draft, spec),
        OperationSpec::RestoreApp(spec) => updates::restore::check(draft, spec),
        OperationSpec::MoveApp(_) | OperationSpec::ProtectApp(_) | OperationSpec::RecoverApp(_) => {
            apps::check(draft, spec)
        }
    }
}

pub(crate) fn apply(draft: &mut Draft<'_>) {
    fire::boards::welcome(draft);
    // Scheduled work waits until the store can keep operations.
    if check_managers(draft, Format::Operations).is_err() {
        return;
    }
    let is_open = |operation: &&Arc<Operation>| !is_history(operation);
    for old in draft.operations().filter(is_open).cloned().collect::<Vec<_>>() {
        // Steps wait for all kinds of things.
        draft.retry(Subject::Volumes);
        apps::switch::mark_tasks(draft, &old);
        let mut operation = (*old).clone();
        advance(draft, &mut operation);
        if let Some(message) = news(&old.status, &operation.status) {
            let title = operation.title.clone();
            draft.add_reason(Reason::Operation { title, message });
        }
        draft.set_operation(operation);
    }
    automatic::apply(draft);
    backups::records::apply(draft);
    backups::schedule::apply(draft);
    rehearsals::schedule::apply(draft);
    updates::apply(draft);
    system::releases::apply(draft);
    let ended = draft.operations().filter(|operation| is_history(operation));
    let mut ended: Vec<_> = ended.map(|one| (one.meta.updated_at, one.id.clone())).collect();
    ended.sort();
    for (_, id) in ended.iter().rev().skip(HISTORY) {
        draft.remove_operation(id);
    }
}

/// The operation that has locked one of these volumes, and that volume.
fn lock_holder<'d>(draft: &'d Draft<'_>, volumes: &'d [String]) -> Option<(&'d String, &'d Arc<Operation>)> {
    let holder = |volume: &'d String| Some((volume, draft.operations().find(|one| one.locks(volume))?));
    volumes.iter().find_map(holder)
}

fn is_history(operation: &Operation) -> bool {
    operation.status.state.has_ended() && operation.status.remaining.is_empty()
}

fn advance(draft: &mut Draft<'_>, operation: &mut Operation) {
    let outcome = reported_outcome(draft, operation);
    if operation.status.state != OperationState::Running {
        if !apps::has_open_part(draft, operation) {
            clean_up(draft, operation, outcome);
        }
        return;
    }
    let step_node = operation.status.step.as_ref().and_then(|step| step.node.as_ref());
    let outcome = outcome.or_else(|| present(draft, step_node?).err().map(Err));
    let is_cancelled =
        operation.cancel || automatic::is_obsolete(draft, operation) || apps::is_abandoned(draft, operation);
    let notes = outcome.iter().flatten().flat_map(|output| output.notes.clone());
    let notes: Vec<String> = notes.collect();
    let next = (!is_cancelled).then(|| next(draft, operation, outcome));
    if !matches!(next, Some(Ok(Next::Wait))) {
        notes
            .into_iter()
            .for_each(|note| add_note(&mut operation.status, note));
    }
    let (state, remaining) = match next {
        Some(Ok(Next::Wait)) => return,
        Some(Ok(Next::Phase(phase, step))) => {
            operation.status.phase = phase;
            return begin(&mut operation.status, step);
        }
        Some(Ok(Next::Finish(steps))) => (OperationState::Finishing, steps),
        failure => {
            operation.status.error = failure.and_then(Result::err);
            (OperationState::Undoing, undo(draft, operation))
        }
    };
    (operation.status.state, operation.status.remaining) = (state, remaining);
    begin(&mut operation.status, None);
}

fn reported_outcome(draft: &Draft<'_>, operation: &Operation) -> Option<Outcome> {
    let report = draft.reports.steps.get(&operation.id);
    match &report
        .filter(|report| report.number == operation.status.step_number)?
        .event
    {
        StepEvent::Done(output) => Some(Ok(output.clone())),
        StepEvent::Failed(error) => Some(Err(error.clone())),
        StepEvent::Progress(_) | StepEvent::Interrupted(_) => None,
    }
}

fn begin(status: &mut OperationStatus, step: Option<Step>) {
    status.step = step;
    status.step_number += 1;
}

fn add_note(status: &mut OperationStatus, note: String) {
    if status.notes.len() < MAX_NOTES && !status.notes.contains(&note) {
        status.notes.push(note);
    }
}

/// Runs the remaining steps on the reachable boards, and ends the operation without waiting for the others.
fn clean_up(draft: &mut Draft<'_>, operation: &mut Operation, outcome: Option<Outcome>) {
    let status = &mut operation.status;
    if let (Some(outcome), Some(step)) = (outcome, status.step.clone()) {
        status.remaining.retain(|other| *other != step);
        let notes = outcome.map_or_else(|error| vec![error], |output| output.notes);
        notes.into_iter().for_each(|note| add_note(status, note));
    }
    status
        .remaining
        .retain(|step| step.node.as_ref().is_none_or(|node| draft.node(node).is_some()));
    let is_possible = |step: &&Step| step.node.as_ref().is_none_or(|node| present(draft, node).is_ok());
    let possible: Vec<&Step> = status.remaining.iter().filter(is_possible).collect();
    let (has_more, patience) = (
        !possible.is_empty(),
        draft.deadline(operation.meta.updated_at, START_TIMEOUT),
    );
    let is_due = |step: &&Step| {
        Some(*step) == status.step.as_ref()
            || !moves::must_wait(draft, &operation.spec, step, patience.is_some())
    };
    let step = possible.into_iter().find(is_due).cloned();
    if step != status.step {
        return begin(status, step);
    }
    match status.state {
        _ if has_more => patience.into_iter().for_each(|until| draft.wake(until)),
        OperationState::Undoing if status.error.is_some() => status.state = OperationState::Failed,
        OperationState::Undoing => status.state = OperationState::Cancelled,
        OperationState::Finishing => finish(draft, operation),
        _ => {}
    }
}

/// Ends a committed operation once the services run that use its volumes.
fn finish(draft: &mut Draft<'_>, operation: &mut Operation) {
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
        .filter(|_| !is_of_recovery)
        .cloned();
    if let Some(task) = starting {
        if let Some(deadline) = draft.deadline(operation.meta.updated_at, START_TIMEOUT) {
            return draft.wake(deadline);
        }
        let name = &task.origin.service_name;
        add_note(
            &mut operation.status,
            format!("service {name} is not running yet: see docker service ps {name}"),
        );
    }
    operation.status.state = OperationState::Done;
}

/// A node that has not missed its heartbeats: a short pull of its cable ends no operation.
fn present<'d>(draft: &'d Draft<'_>, id: &NodeId) -> Result<&'d Arc<Node>, String> {
    match draft.node(id) {
        None => Err(format!("node {id} is not in the cluster")),
        Some(node) if node.status.state == NodeState::Down && !draft.reports.is_provisionally_down(id) => {
            Err(format!("{} does not answer", draft.node_name(id)))
        }
        Some(node) => Ok(node),
    }
}

/// Checks that the store can take objects of this format.
fn check_managers(draft: &Draft<'_>, format: Format) -> Result<(), String> {
    draft
        .manager_before(format)
        .map_or(Ok(()), |board| Err(older_release(&board)))
}

fn older_release(board: &str) -> String {
    format!("{board} runs an older release, or has a new one on trial: update it first (bramble update)")
}

fn news(old: &OperationStatus, new: &OperationStatus) -> Option<String> {
    match &new.error {
        _ if old.state == new.state => (old.phase != new.phase).then(|| new.phase.to_string()),
        Some(error) if old.error.is_none() => Some(format!("{}: {error}", new.state)),
        _ => Some(new.state.to_string()),
    }
}

/// Starts an operation that no user asked for. `message` says why.
fn begin_automatic(draft: &mut Draft<'_>, spec: OperationSpec, title: String, message: &str) {
    let mut operation = Operation::new(draft.new_operation_id(), spec, title.clone(), draft.now);
    operation.is_automatic = true;
    draft.set_operation(operation);
    let message = message.to_owned();
    draft.add_reason(Reason::Operation { title, message });
}
