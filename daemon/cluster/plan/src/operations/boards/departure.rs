//! The stages that a retirement and a replacement share: services and containers get their new boards, and the node is removed.

use super::destinations::{needed_folder, tasks_to_move};
use super::survey::Survey;
use super::{Failure, Next, Work};
use crate::board_constraints::{names, retarget_service};
use crate::draft::Draft;
use crate::operations::{add_note, followers, moves};
use jiff::SignedDuration;
use management::{Action, BoardAction, BoardChange, BoardStage, Operation, Phase, Step};
use model::{Node, NodeRole, RestartName, Service, Task};

/// For a container that was created again to be ready, which includes the pull of its image.
const PREPARE_LIMIT: SignedDuration = SignedDuration::from_mins(10);

/// For a change of the managers, which includes the copy of the store to a new one.
const DEMOTE_LIMIT: SignedDuration = SignedDuration::from_mins(10);

/// Gives the services that are bound to the board their new boards, and creates its containers again there.
pub(super) fn rebind(draft: &mut Draft<'_>, work: &mut Work<'_>, survey: &Survey) {
    let old = work.node.clone();
    for (id, home) in &survey.homes {
        let Some((service, new)) = draft.service(id).cloned().zip(draft.node(home).cloned()) else {
            continue;
        };

        let mut with_folders = tasks_to_move(draft, &service, &old);
        with_folders.retain(|task| needed_folder(draft, task, &old).is_some());
        followers::assign_folders(draft, &with_folders, home);

        if service.standalone.is_none() {
            retarget_service(draft, id, &|board| names(board, &old), Some(&new));
            continue;
        }
        let starts = was_running(draft, &service, &old);
        if let Some(recreated) = moves::recreate(draft, id, &old, &new).filter(|_| starts) {
            work.progress
                .starts
                .push(Step::on(home, Action::Start(vec![recreated])));
        }
    }
}

/// A dead board's containers start as they would after its restart.
fn was_running(draft: &Draft<'_>, container: &Service, old: &Node) -> bool {
    let runs = |task: &Task| {
        task.status
            .container_status
            .as_ref()
            .is_some_and(|status| status.pid > 0)
    };
    let restarts = container.standalone.as_ref().is_some_and(|settings| {
        matches!(
            settings.restart.name,
            RestartName::Always | RestartName::UnlessStopped
        )
    });
    let is_dead = crate::apps::data::is_gone(draft, &old.id);
    draft.tasks_of(&container.id).any(|task| runs(task)) || is_dead && restarts
}

/// Starts the next container that was created again; none once all are started.
pub(super) fn start_containers(draft: &mut Draft<'_>, work: &mut Work<'_>) -> Option<Next> {
    let step = work.progress.starts.last()?;
    let end = draft.deadline(work.operation.phase_start(), PREPARE_LIMIT);
    if moves::must_wait(draft, &work.operation.spec, step, end.is_some()) {
        end.into_iter().for_each(|end| draft.wake(end));
        return Some(Next::Wait);
    }
    Some(Next::Phase(Phase::Draining, work.progress.starts.pop()))
}

/// Waits until [`crate::quorum`] has made the board a worker; none once it is one.
pub(super) fn await_demotion(draft: &mut Draft<'_>, work: &Work<'_>) -> Option<Result<Next, Failure>> {
    let is_manager =
        work.node.spec.role == NodeRole::Manager || work.node.membership.role == NodeRole::Manager;
    let why = format!("{} is still a manager: see docker node ls", work.name());
    is_manager.then(|| work.wait(draft, DEMOTE_LIMIT, why))
}

/// Has the leader remove the node, and bar its certificate.
pub(super) fn remove(work: &mut Work<'_>) -> Next {
    let step = Step::on_leader(Action::RemoveNodes(vec![work.node.id.clone()]));
    work.begin(BoardStage::Removal, Phase::Removing, Some(step))
}

/// Ends an operation whose node is no longer in the cluster.
pub(super) fn after_removal(operation: &mut Operation, spec: &BoardChange) -> Result<Next, Failure> {
    let stage = operation.status.board.as_ref().map(|progress| progress.stage);
    let ending = match spec.action {
        _ if stage < Some(BoardStage::Quorum) => None,
        BoardAction::Retire(_) => Some(management::RETIRED),
        BoardAction::Replace(_) => Some(
            "The old card has left the cluster, but may still have its keys. Destroy the card, or run bramble swarm lock-out.",
        ),
        BoardAction::Restart
        | BoardAction::SwitchOff
        | BoardAction::Rename(_)
        | BoardAction::MoveSystem(_) => None,
    };

    let ending = ending.ok_or_else(|| "the board was removed from the cluster meanwhile".to_owned())?;
    add_note(&mut operation.status, ending);
    Ok(Next::Finish(Vec::new()))
}
