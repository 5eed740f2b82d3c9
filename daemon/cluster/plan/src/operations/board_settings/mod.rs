//! Tries the settings that can cut a board off.
//!
//! ```text
//!  checking: all boards → for each board: writing → queued → draining → restarting, until the board has confirmed or taken back → commit
//! ```
//! Workers go first, then managers, the leader last. A user's change is only a proposal until the commit, so the first failure leaves the
//! stored settings as they were. Boards that have already taken the proposal then return to those by [`upkeep`], like boards that were off.

pub(super) mod upkeep;

use super::boards::live_tasks;
use super::claims::{self, Resource};
use super::{Failure, Next, Outcome, add_note, check_managers, present, system};
use crate::draft::Draft;
use jiff::SignedDuration;
use management::{
    Action, ApplySettings, FailureKind, Operation, Phase, SettingsProgress, SettingsStep, Step,
};
use model::board_settings::{FailedTrial, TrialOrder};
use model::{Node, NodeRole, NodeSpec, NodeState, Notice, OperationId};
use state::Format;
use std::sync::Arc;

/// For services to have their tasks again before the next board restarts, and for tasks to leave that board. The trial then goes on anyway.
const SETTLE_LIMIT: SignedDuration = SignedDuration::from_mins(6);
/// For the other managers, and for a board's report: a failed trial takes two boots, and a hang ends by the watchdog.
const BOARD_LIMIT: SignedDuration = SignedDuration::from_mins(20);

/// Returns the title.
pub(super) fn check(draft: &Draft<'_>, spec: &ApplySettings) -> Result<Notice, String> {
    check_managers(draft, Format::Facts)?;
    if let Some(id) = &spec.node {
        let node = draft.node(id);
        let node = node.ok_or_else(|| format!("node {id} is not in the cluster"))?;
        if let Some(reason) = why_without_settings(node) {
            return Err(format!("{} {reason}", node.description.hostname));
        }
    }

    let is_manager = |node: &&Arc<Node>| node.membership.role == NodeRole::Manager;
    let managers = draft.nodes().filter(is_manager).count();
    let may_restart = |node: &&Arc<Node>| {
        is_in_scope(spec, node) && node.description.settings.is_some() && node.status.state != NodeState::Down
    };
    for node in draft.nodes().filter(is_manager).filter(may_restart) {
        if let Some(refusal) = node.quorum_refusal(draft.nodes().map(AsRef::as_ref)) {
            return Err(refusal);
        }
        if managers == 2 {
            return Err(
                "with two managers the cluster has no quorum while one restarts: demote one, or promote a third (docker node demote, promote)"
                    .to_owned(),
            );
        }
    }

    Ok(match &spec.node {
        Some(id) => format!("try the settings of {}", draft.node_name(id)).into(),
        None => "try the boards' settings".into(),
    })
}

/// The reason why a machine takes no settings from the cluster, as a phrase after its name.
pub fn why_without_settings(node: &Node) -> Option<&'static str> {
    if node.description.settings.is_some() {
        None
    } else if node.runs_image() {
        Some("runs an older release, and follows only its card: update it (bramble update)")
    } else {
        Some("does not run Bramble's image, so its settings are left alone")
    }
}

fn is_in_scope(spec: &ApplySettings, node: &Node) -> bool {
    spec.node.as_ref().is_none_or(|id| *id == node.id)
}

fn order_for(draft: &Draft<'_>, node: &Node, operation: Option<&OperationId>) -> TrialOrder {
    let cluster = draft.cluster().map(AsRef::as_ref);
    draft.board_settings().order_for(node, cluster, operation)
}

/// The boards that lack settings, in the order of their turns.
fn due_boards(draft: &Draft<'_>, operation: Option<&OperationId>) -> Vec<Arc<Node>> {
    // A board that leaves its cluster and founds another must not lose its network or its fan by that.
    if !draft.has_board_settings() {
        return Vec::new();
    }

    let is_due = |node: &&Arc<Node>| {
        node.description.settings.is_some() && order_for(draft, node, operation).is_due_on(node)
    };
    let mut due: Vec<Arc<Node>> = draft.nodes().filter(is_due).cloned().collect();
    due.sort_by_cached_key(|node| {
        let leads = draft.reports.leader.as_ref() == Some(&node.id);
        let manages = node.membership.role == NodeRole::Manager;
        (leads, manages, node.description.hostname.clone())
    });
    due
}

fn is_on_trial(node: &Node) -> bool {
    let report = node.description.settings.as_ref();
    node.description.is_on_trial() || report.is_some_and(|report| report.is_on_trial())
}

/// True if the board can restart now without costing the quorum.
fn can_restart(draft: &Draft<'_>, node: &Node) -> bool {
    let cluster = system::look(draft);
    let board = cluster.boards.iter().find(|board| board.id == node.id.as_str());
    board.is_some_and(|board| board.ready && cluster.can_spare(board)) && !is_on_trial(node)
}

pub(super) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &ApplySettings,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    let mut progress = operation.status.settings.take().unwrap_or_else(|| {
        Box::new(SettingsProgress {
            lacking_before: system::lacking(draft).into_keys().collect(),
            ..SettingsProgress::default()
        })
    });

    let current = progress.current.as_ref().and_then(|id| draft.node(id)).cloned();
    let next = match current {
        Some(node) => {
            let mut turn = Turn {
                operation,
                progress: &mut progress,
                node,
            };
            turn.advance(draft, outcome)
        }
        None => Ok(choose_board(draft, operation, spec, &mut progress)),
    };
    operation.status.settings = Some(progress);
    next
}

/// Begins the next board's check or turn, or commits.
fn choose_board(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &ApplySettings,
    progress: &mut SettingsProgress,
) -> Next {
    let mut due = due_boards(draft, Some(&operation.id));
    due.retain(|node| is_in_scope(spec, node));
    let (up, down): (Vec<_>, Vec<_>) = due.into_iter().partition(|node| present(draft, &node.id).is_ok());

    // All boards are checked before the first one changes.
    let unchecked = up.iter().find(|node| !progress.checked.contains(&node.id));
    let (node, phase, step) = match (unchecked, up.first()) {
        (Some(node), _) => (node, Phase::Checking, SettingsStep::Check),
        (None, Some(node)) => (node, Phase::Writing, SettingsStep::Prepare),
        (None, None) => {
            for node in down {
                let name = &node.description.hostname;
                let note = format!("{name} does not answer, and tries the settings when it is back.");
                add_note(&mut operation.status, note);
            }
            commit(draft, &operation.id);
            return Next::Finish(Vec::new());
        }
    };
    progress.current = Some(node.id.clone());
    Next::Phase(phase, Some(Step::on(&node.id, Action::Settings(step))))
}

fn commit(draft: &mut Draft<'_>, operation: &OperationId) {
    draft.edit_board_settings(|draft, settings| {
        let Some(proposal) = settings
            .proposal
            .take_if(|proposal| proposal.operation == *operation)
        else {
            return;
        };

        let node = proposal.node.as_ref().and_then(|id| draft.node(id));
        let was_removed = proposal.node.is_some() && node.is_none();
        if !was_removed {
            settings.of_mut(node.map(AsRef::as_ref)).tried = proposal.tried;
        }
    });
}

/// One board's turn, during one decision.
struct Turn<'a> {
    operation: &'a mut Operation,
    progress: &'a mut SettingsProgress,
    node: Arc<Node>,
}

impl Turn<'_> {
    fn advance(&mut self, draft: &mut Draft<'_>, outcome: Option<Outcome>) -> Result<Next, Failure> {
        match (self.operation.status.phase, outcome) {
            (Phase::Queued, _) => self.await_turn(draft),
            (Phase::Draining, _) => self.await_drain(draft),
            (Phase::Restarting | Phase::Watching, outcome) => self.await_verdict(draft, outcome),
            (_, None) => Ok(Next::Wait),
            (_, Some(Err(failure))) => Err(self.failure(failure.kind, &failure.message)),
            (Phase::Checking, Some(Ok(_))) => {
                self.progress.checked.extend(self.progress.current.take());
                Ok(Next::Phase(Phase::Checking, None))
            }
            (_, Some(Ok(output))) if output.needs_restart => Ok(Next::Phase(Phase::Queued, None)),
            (_, Some(Ok(_))) => Ok(Next::Phase(Phase::Watching, None)),
        }
    }

    fn await_turn(&mut self, draft: &mut Draft<'_>) -> Result<Next, Failure> {
        // Without a timeout: a first backup takes hours.
        if claims::check(draft, Some(self.operation), &[Resource::Cluster.exclusive()]).is_err() {
            return Ok(Next::Wait);
        }
        if !can_restart(draft, &self.node) {
            return self.wait(
                draft,
                "it can't restart, because it or another manager does not answer",
            );
        }

        let mut lacking = system::lacking(draft).into_keys();
        if lacking.any(|id| !self.progress.lacking_before.contains(&id)) && self.may_settle(draft) {
            return Ok(Next::Wait);
        }
        draft.edit_node_spec(&self.node.id, NodeSpec::begin_update);
        Ok(Next::Phase(Phase::Draining, None))
    }

    fn await_drain(&mut self, draft: &mut Draft<'_>) -> Result<Next, Failure> {
        let is_busy = live_tasks(draft, &self.node.id).any(|task| !task.is_standalone());
        if is_busy && self.may_settle(draft) {
            return Ok(Next::Wait);
        }
        if !can_restart(draft, &self.node) {
            return self.wait(
                draft,
                "it can't restart, because it or another manager does not answer",
            );
        }

        let is_peer = |other: &Arc<Node>| other.id != self.node.id && other.status.state == NodeState::Ready;
        let step = SettingsStep::Try {
            has_peers: draft.nodes().any(is_peer),
        };
        let step = Step::on(&self.node.id, Action::Settings(step));
        Ok(Next::Phase(Phase::Restarting, Some(step)))
    }

    /// The board's report decides, because the step's outcome may be lost in the restart.
    fn await_verdict(&mut self, draft: &mut Draft<'_>, outcome: Option<Outcome>) -> Result<Next, Failure> {
        let report = self.node.description.settings.as_ref();
        let trial = report.and_then(|report| report.trial.as_ref());
        let trial = trial.filter(|trial| trial.operation == self.operation.id);
        if let Some(reason) = trial.and_then(|trial| trial.failure.as_ref()) {
            return Err(self.failure(
                FailureKind::Unhealthy,
                &format!("it took the settings back: {reason}"),
            ));
        }

        let is_due = order_for(draft, &self.node, Some(&self.operation.id)).is_due_on(&self.node);
        if !is_due && !is_on_trial(&self.node) && self.node.status.state == NodeState::Ready {
            self.end_drain(draft);
            self.progress.current = None;
            let note = format!("{} has the settings.", self.node.description.hostname);
            add_note(&mut self.operation.status, note);
            return Ok(Next::Phase(Phase::Watching, None));
        }

        match outcome {
            Some(Err(failure)) if failure.kind == FailureKind::Step && present(draft, &self.node.id).is_ok() => {
                Err(self.failure(failure.kind, &failure.message))
            }
            Some(_) => Ok(Next::Phase(Phase::Restarting, None)),
            None => self.wait(
                draft,
                "it has not confirmed the settings. If it is off or hangs, unplug it and plug it in again: it then starts with its earlier settings",
            ),
        }
    }

    fn end_drain(&self, draft: &mut Draft<'_>) {
        if self.operation.status.phase == Phase::Restarting {
            draft.edit_node_spec(&self.node.id, NodeSpec::end_update);
        }
    }

    /// True until the phase has lasted [`SETTLE_LIMIT`].
    fn may_settle(&self, draft: &mut Draft<'_>) -> bool {
        let end = draft.deadline(self.operation.phase_start(), SETTLE_LIMIT);
        end.inspect(|end| draft.wake(*end)).is_some()
    }

    /// Waits in the current phase, and fails with `why` after [`BOARD_LIMIT`].
    fn wait(&self, draft: &mut Draft<'_>, why: &str) -> Result<Next, Failure> {
        let end = draft.deadline(self.operation.phase_start(), BOARD_LIMIT);
        draft.wake(end.ok_or_else(|| self.failure(FailureKind::Timeout, why))?);
        Ok(Next::Wait)
    }

    fn failure(&self, kind: FailureKind, why: &str) -> Failure {
        Failure::new(kind, format!("{}: {why}", self.node.description.hostname))
    }
}

/// Drops the proposal, and lets the board take tasks again. If the stored settings themselves have failed, that is recorded, so that the
/// leader does not try them again by itself.
pub(super) fn undo(draft: &mut Draft<'_>, operation: &mut Operation, spec: &ApplySettings) {
    let current = operation
        .status
        .settings
        .as_ref()
        .and_then(|progress| progress.current.as_ref());
    let node = current
        .or(spec.node.as_ref())
        .and_then(|id| draft.node(id))
        .cloned();
    if let Some(node) = &node
        && matches!(operation.status.phase, Phase::Draining | Phase::Restarting)
    {
        draft.edit_node_spec(&node.id, NodeSpec::end_update);
    }

    let proposal = draft.board_settings().proposal.clone();
    if proposal.is_some_and(|proposal| proposal.operation == operation.id) {
        draft.edit_board_settings(|_, settings| settings.proposal = None);
        add_note(
            &mut operation.status,
            "The cluster keeps its earlier settings.".to_owned(),
        );
    } else if let Some(node) = node {
        let error = operation
            .status
            .error
            .as_deref()
            .unwrap_or("the trial was cancelled");
        let reason = error.strip_prefix(&format!("{}: ", node.description.hostname));
        let failure = FailedTrial {
            revisions: order_for(draft, &node, None).settings.revisions(),
            reason: reason.unwrap_or(error).to_owned(),
        };
        draft.edit_board_settings(|_, settings| drop(settings.failures.insert(node.id.clone(), failure)));
    }
}
