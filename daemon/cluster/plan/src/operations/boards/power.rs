//! A board restarts or switches off. It is drained first, as for a system update: services without data move, and the others stop in order.

use super::{Failure, Next, Outcome, Work, check_able, live_tasks};
use crate::draft::Draft;
use crate::operations::add_note;
use jiff::SignedDuration;
use management::{Action, BoardStage, BoardStep, Phase, Step};
use model::{Ailment, Node, NodeSpec, NodeState};

/// After this time the board goes down with the tasks that are left. A restart is the remedy for a task that hangs.
const DRAIN_LIMIT: SignedDuration = SignedDuration::from_mins(6);

/// For the shutdown and the boot, with a check of the card.
const RETURN_LIMIT: SignedDuration = SignedDuration::from_mins(15);

pub(super) fn check(draft: &Draft<'_>, node: &Node) -> Result<(), String> {
    check_able(draft, node)?;
    if !node.runs_image() {
        return Err(format!(
            "{0} does not run Bramble's image: drain it (docker node update --availability drain {0}), and use its own system's command",
            node.description.hostname
        ));
    }
    Ok(())
}

/// A restart gives the quorum back by itself, but a board that is off needs its owner's hand.
pub(super) fn check_off(draft: &Draft<'_>, node: &Node) -> Result<(), String> {
    let name = &node.description.hostname;
    match node.quorum_refusal(draft.nodes().map(|other| &**other)) {
        Some(refusal) => Err(format!(
            "{refusal}. To switch {name} off anyway: bramble board off {name} --now"
        )),
        None => check(draft, node),
    }
}

/// True while a drained board's services may still stop or move.
pub(super) fn awaits_drain(draft: &mut Draft<'_>, work: &Work<'_>) -> bool {
    let node = &work.node;
    // Without containerd no task can stop, and the restart may be what mends that.
    let is_busy = draft.ailment(&node.id) != Some(Ailment::Containerd)
        && live_tasks(draft, &node.id).any(|task| !task.is_standalone());

    let end = draft.deadline(work.operation.phase_start(), DRAIN_LIMIT);
    let end = end.filter(|_| is_busy && node.status.state != NodeState::Down);
    end.inspect(|end| draft.wake(*end)).is_some()
}

pub(super) fn next(
    draft: &mut Draft<'_>,
    work: &mut Work<'_>,
    restarts: bool,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    let node = work.node.clone();
    let (phase, step) = match restarts {
        true => (Phase::Restarting, BoardStep::Restart),
        false => (Phase::SwitchingOff, BoardStep::SwitchOff),
    };

    match work.progress.stage {
        BoardStage::New => {
            draft.edit_node_spec(&node.id, NodeSpec::begin_update);
            Ok(work.begin(BoardStage::Services, Phase::Draining, None))
        }
        BoardStage::Services if awaits_drain(draft, work) => Ok(Next::Wait),
        BoardStage::Services => {
            work.progress.start.clone_from(&node.membership.start);
            let step = Step::on(&node.id, Action::Board(step));
            Ok(work.begin(BoardStage::Told, phase, Some(step)))
        }
        _ => {
            let has_restarted = node.membership.start != work.progress.start;
            let is_down = node.status.state == NodeState::Down;
            if let Some(outcome) = outcome {
                // The board may have gone down before its answer arrived.
                if !has_restarted && !is_down {
                    outcome?;
                }
                return Ok(Next::Phase(phase, None));
            }

            let is_back = has_restarted && node.status.state == NodeState::Ready;
            if !is_back && (restarts || !is_down) {
                let why = match is_down {
                    true => "has not come back: check its power, and status.txt on its card",
                    false => "has not gone down: see bramble history",
                };
                return work.wait(draft, RETURN_LIMIT, format!("{} {why}", work.name()));
            }

            draft.edit_node_spec(&node.id, NodeSpec::end_update);
            let ending = match is_back {
                true => format!("{} is back.", work.name()),
                false => format!(
                    "{} is switching off. Once its green light stays dark, you can unplug it. It starts when it gets power again.",
                    work.name()
                ),
            };
            add_note(&mut work.operation.status, ending);
            Ok(Next::Finish(Vec::new()))
        }
    }
}
