//! The end of an app's restore. After the commit the only way is forward: each board puts its sealed files in place, however long it is away.
//! Until the last board has done so, the app has the mark of an unfinished restore, so no program starts and no backup counts.

use super::aftermath;
use super::snapshots::{has_left, home, homes, offered, remaining};
use crate::draft::Draft;
use crate::operations::{
    Failure, Next, absence, add_note, check_managers, passed_over, unfinished_restores, updates,
};
use jiff::SignedDuration;
use management::{Action, FailureKind, Operation, OperationSpec, OperationState, RestoreApp, Step};
use model::{AppSnapshot, Backoff, NodeId, Notice};
use state::Format;
use std::time::Duration;

/// Between the attempts at a swap that fails. After a power cut, for example, a board may answer before its USB disk does.
const BACKOFF: Backoff = Backoff::new(Duration::from_secs(2), Duration::from_secs(600));
/// The longest backoff while the app is meant to run.
const MAX_DELAY_OF_START: Duration = Duration::from_secs(15);
/// After so many retries, about two minutes, the operation is incomplete.
const PATIENT_RETRIES: u32 = 5;
/// About a day's worth.
const MAX_RETRIES: u32 = 150;

/// The name of the app that is restored.
pub(in crate::operations) fn app_of(
    draft: &Draft<'_>,
    operation: &Operation,
    spec: &RestoreApp,
) -> Option<String> {
    let recorded = operation
        .status
        .app
        .as_ref()
        .and_then(|progress| progress.name.clone());
    recorded.or_else(|| Some(draft.service(&spec.service)?.app().to_owned()))
}

/// Marks the app before a step that replaces one of several volumes at once.
pub(super) fn mark_if_at_risk(draft: &mut Draft<'_>, operation: &Operation, spec: &RestoreApp) {
    if spec.volumes.len() > 1 {
        mark(draft, operation, spec);
    }
}

fn mark(draft: &mut Draft<'_>, operation: &Operation, spec: &RestoreApp) {
    if let (Some(app), Some(progress)) = (app_of(draft, operation, spec), &operation.status.app)
        && check_managers(draft, Format::Claims).is_ok()
    {
        let taken = progress.snapshots.iter().chain(&progress.replaced);
        let restore = RestoreApp {
            snapshots: offered(draft, spec).unwrap_or_else(|_| taken.cloned().collect()),
            ..spec.clone()
        };
        unfinished_restores::mark(draft, &app, restore);
    }
}

/// Takes the snapshots that are in place off the list.
pub(super) fn note_replaced(operation: &mut Operation, is_replaced: impl Fn(&AppSnapshot) -> bool) {
    let progress = operation.status.app.get_or_insert_default();
    let replaced: Vec<AppSnapshot> = progress
        .snapshots
        .extract_if(.., |one| is_replaced(one))
        .collect();
    progress.replaced.extend(replaced.iter().cloned());
    for AppSnapshot { volume, time, .. } in replaced {
        let time = time.strftime("%Y-%m-%d %H:%M:%S UTC");
        add_note(
            &mut operation.status,
            Notice::volume(&volume).and(format!(" is as it was at {time}")),
        );
    }
}

pub(super) fn commit(draft: &mut Draft<'_>, operation: &mut Operation, spec: &RestoreApp) -> Next {
    let first = homes(draft, operation, spec);
    operation.status.retries = 0;
    let progress = operation.status.app.get_or_insert_default();
    // A volume whose disk goes to another board from now on has left its sealed files behind.
    for snapshot in &mut progress.snapshots {
        snapshot.node = home(draft, snapshot);
    }
    let all = progress.snapshots.iter().chain(&progress.replaced);
    for AppSnapshot { volume, node, .. } in all.filter(|one| one.mounted.is_some()) {
        let (board, now) = (draft.node_name(node), draft.now);
        draft.edit_local_volume(volume, |_, volume| volume.restore(None, (node, &board), now));
    }
    let mut boards = Vec::from_iter(progress.staged_on.clone());
    boards.sort_by_key(|node| !first.contains(node));
    match progress.snapshots.is_empty() {
        true => complete(draft, operation, spec),
        // Also for a single volume: a task that its board has prepared already would start on the old files.
        false => mark(draft, operation, spec),
    }
    let settle = |node: &NodeId| Step::on(node, Action::Settle { committed: true });
    Next::Finish(boards.iter().map(settle).collect())
}

/// True of a clean-up step that puts restored files in place.
pub fn is_swap(operation: &Operation, step: &Step) -> bool {
    step.action == (Action::Settle { committed: true })
        && match operation.spec {
            OperationSpec::Restore(_) => true,
            OperationSpec::RestoreApp(_) => {
                let mut left = remaining(operation).iter();
                left.any(|snapshot| step.node.as_ref() == Some(&snapshot.node))
            }
            _ => false,
        }
}

/// Takes note of a clean-up step that has succeeded.
pub(in crate::operations) fn note_clean_up(draft: &mut Draft<'_>, operation: &mut Operation, step: &Step) {
    let OperationSpec::RestoreApp(spec) = operation.spec.clone() else {
        return;
    };
    if !is_swap(operation, step) {
        return;
    }
    let is_of_step = |snapshot: &AppSnapshot| step.node.as_ref() == Some(&snapshot.node);
    // A board also settles if a volume has left it since the commit, as with its disk.
    note_replaced(operation, |snapshot| {
        is_of_step(snapshot) && !has_left(draft, snapshot)
    });
    if let Some(left) = remaining(operation).iter().find(|one| is_of_step(one)).cloned() {
        let (volume, board) = (&left.volume, draft.node_name(&left.node));
        let message =
            format!("{volume} left {board} before its restored files were in place: repeat the restore");
        Failure::new(FailureKind::MissingData, message).record(&mut operation.status);
    }
    if !remaining(operation).is_empty() {
        return;
    }
    let status = &mut operation.status;
    (status.error, status.error_kind) = (None, None);
    if status.state == OperationState::Incomplete {
        status.state = OperationState::Done;
    }
    complete(draft, operation, &spec);
}

/// True of a restore that has volumes left to put in place.
pub(in crate::operations) fn is_unfinished(operation: &Operation) -> bool {
    matches!(operation.spec, OperationSpec::RestoreApp(_)) && !remaining(operation).is_empty()
}

/// Puts an app's failed swap back on the list.
pub(in crate::operations) fn retry(operation: &mut Operation, step: &Step) {
    if is_unfinished(operation) && operation.status.retries < MAX_RETRIES {
        operation.status.retries += 1;
        operation.status.remaining.push(step.clone());
    }
}

fn has_failed_swap(operation: &Operation) -> bool {
    let status = &operation.status;
    is_unfinished(operation) && status.state.is_committed() && status.error_kind == Some(FailureKind::Step)
}

/// Tells a failed operation of an earlier restore whose swap keeps one of its volumes sealed. The board only says that the volume is held.
pub(in crate::operations) fn note_obstacle(draft: &Draft<'_>, failed: &mut Operation) {
    let is_stuck = |earlier: &Operation| has_failed_swap(earlier) && !earlier.status.remaining.is_empty();
    for earlier in draft.operations().filter(|earlier| is_stuck(earlier)) {
        let mut sealed = remaining(earlier).iter().map(|left| &left.volume);
        if let Some(volume) = sealed.find(|volume| failed.spec.volumes().contains(volume))
            && let Some(error) = &earlier.status.error
        {
            let note =
                format!("an earlier restore can't put {volume} in place: {error}. Remove that cause first");
            add_note(&mut failed.status, note);
        }
    }
}

/// True during the backoff after a failed swap.
pub(in crate::operations) fn awaits_retry(draft: &mut Draft<'_>, operation: &mut Operation) -> bool {
    let status = &operation.status;
    let has_failed = has_failed_swap(operation);
    let delay = SignedDuration::try_from(retry_delay(draft, operation)).unwrap_or_default();
    let retry = draft.deadline(operation.phase_start(), delay);
    let Some(retry) = retry.filter(|_| has_failed && status.step.is_none() && !status.remaining.is_empty())
    else {
        return false;
    };
    draft.wake(retry);
    if status.retries > PATIENT_RETRIES {
        operation.status.state = OperationState::Incomplete;
    }
    true
}

/// The backoff, unless the owner has repeated the restore or started the app anyway: the volumes stay sealed until the swap.
fn retry_delay(draft: &Draft<'_>, operation: &Operation) -> Duration {
    let volumes = || remaining(operation).iter().map(|left| &left.volume);
    let is_needed = |volume: &String| {
        let mut others = draft.operations();
        others.any(|other| other.meta.created_at > operation.phase_start() && other.locks(volume))
    };
    let backoff = BACKOFF.nth(operation.status.retries);
    if volumes().any(is_needed) {
        Duration::ZERO
    } else if volumes().all(|volume| unfinished_restores::app_of(draft, volume).is_none()) {
        backoff.min(MAX_DELAY_OF_START)
    } else {
        backoff
    }
}

/// True while a committed restore waits for a board that has yet to swap. After that wait the operation ends as incomplete.
pub(in crate::operations) fn awaits_board(draft: &mut Draft<'_>, operation: &mut Operation) -> bool {
    if !is_unfinished(operation) || operation.status.error.is_some() {
        return false;
    }
    let boards: Vec<NodeId> = remaining(operation).iter().map(|one| one.node.clone()).collect();
    let Some(first) = remaining(operation).first().cloned() else {
        return false;
    };
    let awaited = absence::awaited(draft, operation, &boards);
    operation.status.waiting = awaited.map(|node| absence::waiting_for(draft, node));
    if awaited.is_none() {
        let (volume, board) = (&first.volume, draft.node_name(&first.node));
        absence::lost(format!(
            "{board} has not put {volume} in place. The restore ends by itself when that board is back"
        ))
        .record(&mut operation.status);
    }
    awaited.is_some()
}

/// Lets the app run on the restored volumes.
fn complete(draft: &mut Draft<'_>, operation: &Operation, spec: &RestoreApp) {
    let progress = operation.status.app.as_deref().cloned().unwrap_or_default();
    for snapshot in &progress.replaced {
        if spec.undoes.is_none() {
            passed_over::release(draft, &snapshot.snapshot);
        }
        if let Some(point) = &snapshot.mounted {
            aftermath::mount(draft, point, &snapshot.volume);
        }
    }
    passed_over::hold(draft, &spec.passed_over, spec.place);
    if let Some(app) = app_of(draft, operation, spec) {
        let failed = (!spec.digest.is_empty()).then_some(&spec.service);
        aftermath::restart_app(draft, &app, failed);
        updates::forget_failure(draft, &app, &spec.digest);
    }
    unfinished_restores::clear(draft, &spec.volumes);
}
