//! Boards that lack memory, and boards that could take a share.

use crate::ClusterView;
use management::{BalanceProposal, CrowdedBoard, OperationSpec};
use model::{Condition, ConditionKind, RemedyAction, Severity, Subject, SubjectKind, first_names};
use std::collections::BTreeMap;

pub(super) fn conditions(proposal: &BalanceProposal) -> Vec<Condition> {
    let mut all: Vec<Condition> = proposal
        .crowded
        .iter()
        .map(|board| crowded(proposal, board))
        .collect();
    if let Some(first) = proposal.awaiting_owner().first()
        && all.iter().all(|condition| condition.remedy.is_none())
    {
        let message = format!("most of its memory is free, while {} is busy", first.from);
        let subject = Subject::new(SubjectKind::Board, &first.to, first.to_id.as_str());
        all.push(with_moves(
            Condition::new(ConditionKind::BoardUnderused, message).about(subject),
            proposal,
        ));
    }
    all
}

/// The apps whose newest move was automatic, and has failed.
pub(super) fn failed_moves(cluster: &ClusterView) -> Vec<Condition> {
    let mut operations: Vec<_> = cluster.view.operations().collect();
    operations.sort_by_key(|operation| operation.meta.updated_at);
    let newest: BTreeMap<_, _> = operations
        .into_iter()
        .filter_map(|operation| match &operation.spec {
            OperationSpec::MoveApp(spec) => Some((&spec.app, (operation, &spec.to))),
            _ => None,
        })
        .collect();

    let failed = newest.into_iter().filter_map(|(app, (operation, to))| {
        let is_current = cluster.seconds_since(operation.meta.updated_at) < plan::APP_REST.as_secs()
            && cluster.view.members_of(app).next().is_some();
        let is_unasked = operation.is_automatic && !operation.cancel;
        let error = operation
            .status
            .error
            .as_ref()
            .filter(|_| is_current && is_unasked)?;

        let board = cluster.board_name(to);
        let condition = Condition::new(
            ConditionKind::MoveFailed,
            format!("its move to {board} failed: {error}"),
        );
        let advice = format!(
            "the cluster waits a week before the next attempt. To try now: bramble app move {app} {board}"
        );
        Some(
            condition
                .about(Subject::new(SubjectKind::App, app, ""))
                .advise(advice),
        )
    });
    failed.collect()
}

fn crowded(proposal: &BalanceProposal, board: &CrowdedBoard) -> Condition {
    let subject = Subject::new(SubjectKind::Board, &board.name, board.id.as_str());
    let mut condition = Condition::new(ConditionKind::BoardCrowded, board.shortage()).about(subject);
    // The apps' peaks may never coincide.
    if board.used <= board.capacity {
        condition.severity = Severity::Hint;
    }
    if proposal.is_moving {
        condition
            .advise("a move is under way: see bramble operation ls")
            .passing()
    } else if proposal.moves.first().is_some_and(|first| !first.has_data) {
        condition.advise("tasks without data move to other boards by themselves: see bramble balance")
    } else if proposal.moves.iter().any(|one| one.from_id == board.id) {
        with_moves(condition, proposal)
    } else {
        condition
            .advise("no move helps: let an app sleep (bramble app sleep APP), stop an app, or add a board")
    }
}

fn with_moves(condition: Condition, proposal: &BalanceProposal) -> Condition {
    let moves: Vec<String> = proposal
        .awaiting_owner()
        .iter()
        .map(ToString::to_string)
        .collect();
    condition
        .advise(format!("move {}: bramble balance", first_names(&moves)))
        .offer(RemedyAction::Balance, "")
}

#[cfg(test)]
mod tests {
    use super::*;
    use management::ProposedMove;

    #[test]
    fn only_moves_with_data_are_offered_and_only_a_present_shortage_warns() {
        use ConditionKind::{BoardCrowded, BoardUnderused};
        for (used, has_data, expected) in [
            (Some(11), Some(true), Some((BoardCrowded, true, true))),
            (Some(9), Some(true), Some((BoardCrowded, false, true))),
            (Some(11), Some(false), Some((BoardCrowded, true, false))),
            (Some(11), None, Some((BoardCrowded, true, false))),
            (None, Some(true), Some((BoardUnderused, false, true))),
            (None, Some(false), None),
        ] {
            let proposal = BalanceProposal {
                crowded: Vec::from_iter(used.map(|used| CrowdedBoard {
                    capacity: 10,
                    needed: 12,
                    used,
                    ..CrowdedBoard::default()
                })),
                moves: Vec::from_iter(has_data.map(|has_data| ProposedMove {
                    has_data,
                    ..ProposedMove::default()
                })),
                is_moving: false,
            };
            let found: Vec<_> = conditions(&proposal)
                .iter()
                .map(|one| (one.kind, one.is_warning(), one.remedy.is_some()))
                .collect();
            assert_eq!(found, Vec::from_iter(expected), "{proposal:?}");
        }
    }
}
