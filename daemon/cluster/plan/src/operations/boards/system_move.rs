//! A board's system moves to another disk: the board copies while its apps run, is drained, and restarts.
//!
//! The commit is the board's own, a write to its old disk during that restart, when no leader can be asked. So the operation can be cancelled
//! only until the board is told to restart, and afterwards asks the board what has happened.

use super::{Failure, Next, Outcome, Work, check_able, power};
use crate::draft::Draft;
use jiff::SignedDuration;
use management::{Action, BoardStage, Phase, Step, SystemDisk, SystemMoveStep};
use model::{Node, NodeId, NodeSpec, NodeState};

/// The board gives its last pass an hour at most.
const RETURN_LIMIT: SignedDuration = SignedDuration::from_mins(75);

/// The longest name of a device, and the longest digest.
const MAX_WORD: usize = 32;

/// The board checks the disk itself.
pub(super) fn check(draft: &Draft<'_>, node: &Node, disk: &SystemDisk) -> Result<(), String> {
    let name = &node.description.hostname;
    let is_device = (1..=MAX_WORD).contains(&disk.device.len())
        && disk.device.bytes().all(|byte| byte.is_ascii_alphanumeric());
    if !is_device || disk.consent.len() > MAX_WORD {
        return Err("name the disk by its device, such as nvme0n1, and by the code of its plan".to_owned());
    }

    check_able(draft, node)?;
    if !node.runs_image() {
        return Err(format!(
            "{name} does not run Bramble's image, so its system can't be moved"
        ));
    }
    if node.description.is_on_trial() {
        return Err(format!(
            "{name} has a system on trial: wait until it is confirmed or rolled back"
        ));
    }
    check_quorum(draft, node)
}

/// The board may be away for much longer than in a restart.
fn check_quorum(draft: &Draft<'_>, node: &Node) -> Result<(), String> {
    let refusal = node.quorum_refusal(draft.nodes().map(AsRef::as_ref));
    refusal.map_or(Ok(()), Err)
}

fn step(node: &NodeId, step: SystemMoveStep) -> Step {
    Step::on(node, Action::MoveSystem(step))
}

pub(super) fn next(
    draft: &mut Draft<'_>,
    work: &mut Work<'_>,
    disk: &SystemDisk,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    let node = work.node.clone();
    match work.progress.stage {
        BoardStage::New => {
            let copy = step(&node.id, SystemMoveStep::Copy(disk.clone()));
            Ok(work.begin(BoardStage::Data, Phase::Copying, Some(copy)))
        }
        BoardStage::Data => {
            outcome.transpose()?;
            check_quorum(draft, &node)?;
            draft.edit_node_spec(&node.id, NodeSpec::begin_update);
            Ok(work.begin(BoardStage::Services, Phase::Draining, None))
        }
        BoardStage::Services if power::awaits_drain(draft, work) => Ok(Next::Wait),
        BoardStage::Services => {
            check_quorum(draft, &node)?;
            work.progress.start.clone_from(&node.membership.start);
            let restart = step(&node.id, SystemMoveStep::Restart);
            Ok(work.begin(BoardStage::Told, Phase::Restarting, Some(restart)))
        }
        _ if work.operation.status.phase == Phase::Restarting => await_return(draft, work, outcome),
        _ => {
            outcome.transpose()?;
            Ok(Next::Finish(Vec::new()))
        }
    }
}

fn await_return(draft: &mut Draft<'_>, work: &Work<'_>, outcome: Option<Outcome>) -> Result<Next, Failure> {
    let node = &work.node;
    let has_restarted = node.membership.start != work.progress.start;
    if let Some(outcome) = outcome {
        // The board may have gone down before its answer arrived.
        if !has_restarted && node.status.state != NodeState::Down {
            outcome?;
        }
        return Ok(Next::Phase(Phase::Restarting, None));
    }

    if !has_restarted || node.status.state != NodeState::Ready {
        let why = format!(
            "{} has not come back: check its power and its new disk, and read status.txt on its old card",
            work.name()
        );
        return work.wait(draft, RETURN_LIMIT, why);
    }
    draft.edit_node_spec(&node.id, NodeSpec::end_update);
    Ok(Next::Phase(
        Phase::Checking,
        Some(step(&node.id, SystemMoveStep::Report)),
    ))
}

pub(super) fn undo(draft: &mut Draft<'_>, node: &NodeId) -> Vec<Step> {
    draft.edit_node_spec(node, NodeSpec::end_update);
    vec![step(node, SystemMoveStep::Abandon)]
}
