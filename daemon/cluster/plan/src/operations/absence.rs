//! The wait for a board that is away: it may be restarting. The operation keeps its step and its claims meanwhile.

use super::{Failure, apps, backups, present, restores};
use crate::draft::Draft;
use jiff::SignedDuration;
use management::{Action, BackupStep, FailureKind, Operation, OperationSpec, Phase, Waiting};
use model::settings::backup::REPOSITORY;
use model::{BackupPlace, NodeId, NodeState};

/// The wait from the moment at which a board went down.
const PATIENCE: SignedDuration = SignedDuration::from_mins(10);
/// The same if the wait has a price: other boards are not saved, or an app stays down that the undo would start.
const SHORT_PATIENCE: SignedDuration = SignedDuration::from_mins(2);

fn patience(operation: &Operation) -> SignedDuration {
    match (&operation.spec, operation.status.phase) {
        (
            OperationSpec::Backup(_)
            | OperationSpec::CheckBackups
            | OperationSpec::UpdateApp(_)
            | OperationSpec::Rehearse(_),
            _,
        )
        | (OperationSpec::Move(_), Phase::Stopping | Phase::Syncing) => SHORT_PATIENCE,
        _ if operation.is_automatic => SHORT_PATIENCE,
        _ => PATIENCE,
    }
}

/// The boards that a spec names.
fn boards_of_spec(spec: &OperationSpec) -> Vec<NodeId> {
    match spec {
        OperationSpec::Move(spec) => vec![spec.from.clone(), spec.to.clone()],
        OperationSpec::MoveReplicated(spec) => vec![spec.to.clone()],
        OperationSpec::MoveApp(spec) => vec![spec.to.clone()],
        OperationSpec::RecoverApp(spec) => vec![spec.to.clone()],
        OperationSpec::Replicate(spec) => vec![spec.node.clone()],
        OperationSpec::Restore(spec) => vec![spec.node.clone()],
        OperationSpec::PutBack(spec) => vec![spec.node.clone()],
        OperationSpec::RestoreLost(spec) if !spec.node.is_empty() => vec![spec.node.clone()],
        _ => Vec::new(),
    }
}

/// The boards that an operation's rule needs for its next decision.
fn boards_of_rule(draft: &Draft<'_>, operation: &Operation) -> Vec<NodeId> {
    let status = &operation.status;
    // Parts wait by themselves.
    if apps::has_open_part(draft, operation) {
        return Vec::new();
    }
    let mut boards = boards_of_spec(&operation.spec);
    let next_part = status.parts.as_ref().and_then(|parts| parts.remaining.first());
    boards.extend(next_part.into_iter().flat_map(boards_of_spec));
    match (&operation.spec, status.phase, &status.step) {
        (OperationSpec::Backup(spec), Phase::Saving, None) => {
            boards.extend(backups::steps::needed_boards(draft, spec))
        }
        (OperationSpec::RestoreApp(spec), _, None) => {
            boards.extend(restores::snapshots::homes(draft, operation, spec))
        }
        (spec @ (OperationSpec::MoveApp(_) | OperationSpec::ProtectApp(_)), ..) if status.parts.is_none() => {
            let data = crate::apps::data::of(draft, &draft.members_of(spec.app().unwrap_or_default()));
            boards.extend(
                data.local
                    .iter()
                    .filter_map(|local| Some(local.copy.as_ref()?.node.clone())),
            );
        }
        (OperationSpec::Board(spec), ..) => boards.extend(super::boards::needed_boards(operation, spec)),
        (OperationSpec::Rehearse(_), Phase::Watching, _) => {
            boards.extend(
                status
                    .rehearsal
                    .as_ref()
                    .and_then(|progress| progress.asked.last().cloned()),
            );
        }
        (OperationSpec::RestoreCluster(_), Phase::Restoring, _) => {
            let mut volumes = status.recovery.iter().flat_map(|recovery| &recovery.volumes);
            let ended = usize::from(operation.current_part().is_some());
            boards.extend(volumes.nth(ended).and_then(|volume| volume.to.clone()));
        }
        _ => {}
    }
    boards
}

/// The board whose disk has a place's repository. A new board may have the name of a lost board.
pub(super) fn repository_board(draft: &Draft<'_>, place: BackupPlace) -> Option<NodeId> {
    let repository = draft.backup_setting(place, REPOSITORY)?;
    let (board, _) = repository.split_once(":/")?;
    let named = draft.nodes().filter(|node| node.description.hostname == board);
    named
        .max_by_key(|node| node.status.state == NodeState::Ready)
        .map(|node| node.id.clone())
}

/// The name of the board that has a place's repository, if that board is down or was removed.
pub(crate) fn absent_board(draft: &Draft<'_>, place: BackupPlace) -> Option<String> {
    let repository = draft.backup_setting(place, REPOSITORY)?;
    let (board, folder) = repository.split_once(":/")?;
    let is_server = board.contains(':') || folder.starts_with('/');
    let is_gone = repository_board(draft, place).is_none_or(|node| crate::apps::data::is_gone(draft, &node));
    (is_gone && !is_server).then(|| board.to_owned())
}

/// The boards without which the current step can't succeed.
fn boards_of_step(draft: &Draft<'_>, operation: &Operation) -> Vec<NodeId> {
    let Some(step) = &operation.status.step else {
        return Vec::new();
    };
    let place = match &step.action {
        // A system update restarts boards itself, and waits as long as its user has said.
        Action::System(_) => return Vec::new(),
        // These steps take their board away.
        Action::Settings(management::SettingsStep::Try { .. }) => return Vec::new(),
        Action::MoveSystem(management::SystemMoveStep::Restart) => return Vec::new(),
        Action::Board(step) if *step != management::BoardStep::ListImages => return Vec::new(),
        Action::Backup(BackupStep::Check { place, .. } | BackupStep::Relocate { place, .. }) => Some(*place),
        Action::Backup(_) => Some(operation.spec.backup_place()),
        _ => None,
    };
    let mut boards = step.boards();
    boards.extend(place.and_then(|place| repository_board(draft, place)));
    boards
}

/// What the operation waits for, if a board that it needs is away. `has_succeeded`: of the current step, once that has ended.
pub(super) fn wait(
    draft: &mut Draft<'_>,
    operation: &Operation,
    has_succeeded: Option<bool>,
) -> Option<Waiting> {
    if restores::has_failed_over(draft, operation)
        || matches!(&operation.spec, OperationSpec::PutBack(spec) if super::put_back::has_failed_over(draft, spec))
    {
        return None;
    }
    let mut boards = boards_of_rule(draft, operation);
    if has_succeeded != Some(true) {
        boards.extend(boards_of_step(draft, operation));
    }
    // A step fails before its board counts as down, and a new leader does not know at once which boards are.
    let is_wary = has_succeeded == Some(false) || operation.status.waiting.is_some();
    let is_silent = |id: &&NodeId| {
        draft.node(id).is_some_and(|node| match node.status.state {
            NodeState::Ready => draft
                .reports
                .nodes
                .get(*id)
                .is_some_and(|report| report.unreachable),
            state => state != NodeState::Down,
        })
    };
    let silent = boards.iter().find(is_silent).filter(|_| is_wary);
    let away = awaited(draft, operation, &boards).or(silent)?;
    Some(waiting_for(draft, away))
}

pub(super) fn waiting_for(draft: &Draft<'_>, board: &NodeId) -> Waiting {
    Waiting {
        operation: None,
        message: format!("waiting for {}, which does not answer", draft.node_name(board)),
    }
}

/// The first of these boards that is down, and that the operation still waits for.
pub(super) fn awaited<'b>(
    draft: &mut Draft<'_>,
    operation: &Operation,
    boards: &'b [NodeId],
) -> Option<&'b NodeId> {
    let (board, end) = boards.iter().find_map(|id| {
        draft
            .node(id)
            .filter(|node| node.status.state == NodeState::Down)?;
        let since = draft.reports.nodes.get(id)?.since;
        Some((id, draft.deadline(since, patience(operation))?))
    })?;
    draft.wake(end);
    Some(board)
}

/// Checks that a board was neither removed nor waited for in vain.
pub(super) fn check_not_lost(draft: &Draft<'_>, node: &NodeId) -> Result<(), Failure> {
    present(draft, node).map(drop).map_err(lost)
}

/// The failure for an error of [`present`].
pub(super) fn lost(message: String) -> Failure {
    Failure::new(FailureKind::BoardLost, message)
}
