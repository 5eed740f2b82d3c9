//! Operations. Each kind has a rule that chooses the next step, and the steps that undo its work. All kinds share the state machine
//! ([`lifecycle`]), the exclusion ([`claims`]), the wait for a board ([`absence`]) and the way in which apps are stopped ([`stops`]).
//!
//! A rule commits by changing other objects and returning [`Next::Finish`]: `plan` stops there, so the commit is one transaction.
//! Before the commit, an operation can be undone at any point; after it, only clean-up steps remain.

mod absence;
mod apps;
pub(crate) mod automatic;
mod backups;
pub(crate) mod balance;
mod board_settings;
pub(crate) mod boards;
mod claims;
mod disaster_recovery;
mod failure;
mod followers;
mod history;
mod imports;
mod left_volumes;
mod lifecycle;
mod lost_volumes;
mod moves;
mod opening;
mod passed_over;
mod put_back;
mod rehearsals;
mod repairs;
mod replicate;
mod replicated_moves;
mod restores;
pub(crate) mod stops;
mod system;
mod unfinished_restores;
mod updates;

pub(crate) use absence::absent_board;
pub use backups::volumes_saved_by;
pub use board_settings::why_without_settings;
pub use boards::plan_departure;
pub use disaster_recovery::{
    RecoveryInput, RecoveryWay, RestoringBoard, complete_recovery, place_volumes, prepare_recovery,
};
pub(crate) use opening::opens;
pub use rehearsals::{RehearsalCopy, rehearsal_copy};
pub use restores::swap::is_swap;
pub(crate) use updates::update_of_app;
pub use updates::{
    GuardOptions, Protection, guard_change, image_update, image_updates, join_updates, protection,
    served_services,
};

use crate::draft::{Draft, Subject};
use crate::{Reason, Reports};
use claims::Conflict;
use failure::Failure;
use management::{Operation, OperationSpec, OperationStatus, Phase, Step, StepOutput};
use model::{Node, NodeId, NodeState, Notice, OperationId, Timestamp};
use rand::Rng;
use state::{Format, View};
use std::sync::Arc;

/// Notes that an operation keeps.
const MAX_NOTES: usize = 200;

/// The outcome of a step: its output, or the reason why it failed.
type Outcome = Result<StepOutput, Failure>;

/// A rule's decision about a running operation. An error fails the operation.
#[expect(clippy::large_enum_variant, reason = "a decision is returned, never stored")]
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
fn next(draft: &mut Draft<'_>, operation: &mut Operation, outcome: Option<Outcome>) -> Result<Next, Failure> {
    match operation.spec.clone() {
        OperationSpec::Balance(spec) => balance::next(draft, operation, &spec),
        OperationSpec::ApplySettings(spec) => board_settings::next(draft, operation, &spec, outcome),
        OperationSpec::Board(spec) => boards::next(draft, operation, &spec, outcome),
        OperationSpec::PrepareShutdown => Ok(boards::shutdown::next(draft, operation)),
        OperationSpec::Import(spec) => imports::next(operation, spec, outcome),
        OperationSpec::PutBack(spec) => put_back::next(draft, operation, spec, outcome),
        OperationSpec::RepairFiles(spec) => repairs::next(draft, operation, &spec, outcome),
        OperationSpec::Move(spec) => moves::next(draft, operation, &spec, outcome),
        OperationSpec::MoveReplicated(spec) => replicated_moves::next(draft, operation, &spec, outcome),
        OperationSpec::Replicate(spec) => replicate::next(draft, operation, &spec, outcome),
        OperationSpec::Backup(spec) => backups::next_of_apps(draft, operation, spec, outcome),
        OperationSpec::CheckBackups => backups::checks::next(draft, operation, outcome),
        OperationSpec::Rehearse(spec) => rehearsals::next(draft, operation, &spec, outcome),
        OperationSpec::RestoreLost(spec) => lost_volumes::next(draft, operation, &spec, outcome),
        OperationSpec::RestoreCluster(spec) => Ok(disaster_recovery::next(draft, operation, &spec, outcome)),
        OperationSpec::UpdateSystem(spec) => system::next(draft, operation, &spec, outcome),
        OperationSpec::Restore(spec) => restores::volume::next(draft, operation, &spec, outcome),
        OperationSpec::UpdateApp(spec) => updates::update::next(draft, operation, &spec, outcome),
        OperationSpec::RestoreApp(spec) => restores::app::next(draft, operation, &spec, outcome),
        OperationSpec::RemoveApp(spec) => apps::remove::next(draft, operation, spec, outcome),
        OperationSpec::MoveApp(_) | OperationSpec::ProtectApp(_) | OperationSpec::RecoverApp(_) => {
            apps::next(draft, operation)
        }
    }
}

/// Undoes an operation's changes in the store, and returns the steps that undo its earlier steps. The current step has [`Step::undo`].
fn undo(draft: &mut Draft<'_>, operation: &mut Operation) -> Vec<Step> {
    match &operation.spec.clone() {
        OperationSpec::Move(spec) => moves::undo(draft, operation.status.phase, spec),
        OperationSpec::MoveReplicated(spec) => replicated_moves::undo(draft, spec),
        OperationSpec::Replicate(spec) => replicate::undo(operation, spec),
        OperationSpec::Backup(_) | OperationSpec::CheckBackups => {
            backups::schedule::record_failure(draft, operation);
            Vec::new()
        }
        OperationSpec::UpdateSystem(spec) => system::undo(draft, operation, spec),
        OperationSpec::Rehearse(spec) => rehearsals::undo(draft, operation, spec),
        OperationSpec::RestoreLost(_) => lost_volumes::undo(operation),
        OperationSpec::RestoreCluster(_) => {
            disaster_recovery::undo(draft, operation);
            Vec::new()
        }
        OperationSpec::UpdateApp(spec) => {
            left_volumes::hand_back(draft, operation);
            updates::update::undo(draft, operation, spec);
            Vec::new()
        }
        OperationSpec::RestoreApp(spec) => {
            left_volumes::hand_back(draft, operation);
            restores::app::undo(draft, operation, spec)
        }
        OperationSpec::ProtectApp(_) => {
            apps::protect::undo(draft, operation);
            Vec::new()
        }
        OperationSpec::ApplySettings(spec) => {
            board_settings::undo(draft, operation, spec);
            Vec::new()
        }
        OperationSpec::Board(spec) => boards::undo(draft, operation, spec),
        OperationSpec::Import(_)
        | OperationSpec::PrepareShutdown
        | OperationSpec::PutBack(_)
        | OperationSpec::RepairFiles(_)
        | OperationSpec::Balance(_)
        | OperationSpec::Restore(_)
        | OperationSpec::MoveApp(_)
        | OperationSpec::RecoverApp(_)
        | OperationSpec::RemoveApp(_) => Vec::new(),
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
) -> Result<Notice, String> {
    let mut draft = Draft::new(view, reports, now, rng);
    boards::assume_labels(&mut draft, spec);
    claims::check_imports(&draft, spec.volumes())?;
    check_spec(&draft, spec)
}

/// A backup that waits for its turn, and will save all that a new operation with this spec would.
pub fn equal_operation(
    view: &View,
    reports: &Reports,
    spec: &OperationSpec,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Option<OperationId> {
    let OperationSpec::Backup(spec) = spec else {
        return None;
    };
    let draft = Draft::new(view, reports, now, rng);
    check_release(&draft).ok()?;
    backups::equal_queued(&draft, spec)
}

/// True while an update of the app has not ended.
pub fn is_updating(view: &View, reports: &Reports, app: &str, now: Timestamp, rng: &mut impl Rng) -> bool {
    update_of_app(&Draft::new(view, reports, now, rng), app).is_some()
}

fn check_spec(draft: &Draft<'_>, spec: &OperationSpec) -> Result<Notice, String> {
    check_managers(draft, Format::Operations)?;
    claims::check(draft, None, &claims::locks_of_spec(draft, spec)).map_err(Conflict::refusal)?;
    match spec {
        OperationSpec::Balance(spec) => balance::check(draft, spec),
        OperationSpec::ApplySettings(spec) => board_settings::check(draft, spec),
        OperationSpec::Board(spec) => boards::check(draft, spec),
        OperationSpec::PrepareShutdown => boards::shutdown::check(draft),
        OperationSpec::Import(spec) => imports::check(draft, spec),
        OperationSpec::PutBack(spec) => put_back::check(draft, spec),
        OperationSpec::RepairFiles(spec) => repairs::check(draft, spec),
        OperationSpec::Move(spec) => moves::check(draft, spec).map(|()| moves::title(draft, spec)),
        OperationSpec::MoveReplicated(spec) => replicated_moves::check(draft, spec),
        OperationSpec::Replicate(spec) => replicate::check(draft, spec),
        OperationSpec::Backup(spec) => backups::check(draft, spec),
        OperationSpec::CheckBackups => {
            backups::check_set_up(draft, model::BackupPlace::First).map(|()| "backup check".into())
        }
        OperationSpec::Rehearse(spec) => rehearsals::check(draft, spec),
        OperationSpec::RestoreLost(spec) => lost_volumes::check(draft, spec),
        OperationSpec::RestoreCluster(spec) => disaster_recovery::repetition::check(draft, spec),
        OperationSpec::UpdateSystem(spec) => system::check(draft, spec),
        OperationSpec::Restore(spec) => restores::volume::check(draft, spec),
        OperationSpec::UpdateApp(spec) => updates::update::check(draft, spec),
        OperationSpec::RestoreApp(spec) => restores::app::check(draft, spec),
        OperationSpec::RemoveApp(spec) => apps::remove::check(draft, spec),
        OperationSpec::MoveApp(_) | OperationSpec::ProtectApp(_) | OperationSpec::RecoverApp(_) => {
            apps::check(draft, spec)
        }
    }
}

pub(crate) fn apply(draft: &mut Draft<'_>) {
    disaster_recovery::boards::welcome(draft);
    // Scheduled work waits until the store can keep operations.
    if check_managers(draft, Format::Operations).is_err() {
        return;
    }
    backups::data_disk::follow(draft);
    boards::rename::follow_places(draft);
    let is_open = |operation: &&Arc<Operation>| !is_history(operation);
    let mut open: Vec<_> = draft.operations().filter(is_open).cloned().collect();
    // The late clean-up of an ended operation can't be queued, so it takes its turns first.
    open.sort_by_key(|operation| !operation.status.state.has_ended());
    for old in open {
        // The rule of an earlier operation may have edited this one.
        let old = draft.operation(&old.id).cloned().unwrap_or(old);
        // Steps wait for all kinds of things.
        draft.retry(Subject::Volumes);
        stops::mark_tasks(draft, &old);
        let mut operation = (*old).clone();
        lifecycle::advance(draft, &mut operation);
        if let Some(message) = news(&old.status, &operation.status) {
            let title = operation.title.clone();
            draft.add_reason(Reason::Operation { title, message });
        }
        draft.set_operation(operation);
    }
    unfinished_restores::clear(draft, &[]);
    automatic::apply(draft);
    backups::records::apply(draft);
    let has_power = crate::power::allows_long_work(draft);
    if has_power {
        backups::schedule::apply(draft);
        rehearsals::schedule::apply(draft);
    }
    updates::apply(draft, has_power);
    if has_power {
        system::releases::apply(draft);
        board_settings::upkeep::apply(draft);
    }
    system::releases::remember(draft);
    history::trim(draft);
}

fn is_history(operation: &Operation) -> bool {
    operation.status.state.has_ended() && operation.status.remaining.is_empty()
}

fn add_note(status: &mut OperationStatus, note: impl Into<Notice>) {
    let note = note.into();
    if status.notes.len() < MAX_NOTES && !status.notes.contains(&note.text) {
        status.notes.push(status.mentions.record(note));
    }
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

/// Checks that the store can take format 11. A board on trial may return to any earlier release, as a
/// single board may skip releases.
fn check_release(draft: &Draft<'_>) -> Result<(), String> {
    check_managers(draft, Format::Claims)
}

fn older_release(board: &str) -> String {
    format!("{board} runs an older release, or has a new one on trial: update it first (bramble update)")
}

fn news(old: &OperationStatus, new: &OperationStatus) -> Option<String> {
    if let Some(waiting) = new.waiting.as_ref().filter(|_| old.waiting != new.waiting) {
        return Some(waiting.message.clone());
    }
    match &new.error {
        _ if old.state == new.state => (old.phase != new.phase).then(|| new.phase.to_string()),
        Some(error) if old.error.is_none() => Some(format!("{}: {error}", new.state)),
        _ => Some(new.state.to_string()),
    }
}

/// Starts an operation that no user asked for. `message` says why.
fn begin_automatic(draft: &mut Draft<'_>, spec: OperationSpec, title: Notice, message: &str) {
    let mut operation = Operation::new(draft.new_operation_id(), spec, title.clone(), draft.now);
    operation.is_automatic = true;
    draft.set_operation(operation);
    draft.add_reason(Reason::Operation {
        title: title.text,
        message: message.to_owned(),
    });
}
