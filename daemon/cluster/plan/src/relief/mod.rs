//! Relief for crowded boards, and a share of the work for idle boards.
//!
//! ```text
//!  boards: the loads ─┐                        ┌─▶ the proposal: conditions, `bramble balance`, the page
//!  movable: the units ┴─▶ search ─▶ transfers ─┴─▶ automatic: a task without data; an app with data in the owner's window
//! ```
//! No list of moves is stored. The leader makes the first move, and searches again.

pub(crate) mod automatic;
mod boards;
mod movable;
mod search;

use crate::Reports;
use crate::draft::Draft;
use boards::Boards;
use management::{BalanceProposal, OperationSpec, ProposedMove};
use model::{NodeId, Timestamp};
use movable::Movable;
use rand::Rng;
use search::Unit;
use state::View;

/// A move that the search has chosen.
struct Transfer {
    movable: Movable,
    from: NodeId,
    to: NodeId,
}

/// The crowded boards, and the moves that the cluster proposes.
pub fn relief_proposal(
    view: &View,
    reports: &Reports,
    now: Timestamp,
    rng: &mut impl Rng,
) -> BalanceProposal {
    if reports.usage.is_empty() {
        return BalanceProposal::default();
    }
    let is_moving = is_moving_data(view);
    // Every list of conditions asks, and a draft costs a look at the whole cluster.
    if !view
        .nodes()
        .filter_map(|node| reports.usage.board(&node.id))
        .any(boards::may_be_busy)
    {
        return BalanceProposal {
            is_moving,
            ..BalanceProposal::default()
        };
    }
    let draft = Draft::new(view, reports, now, rng);
    let boards = Boards::collect(&draft);
    let found = match is_moving {
        true => Vec::new(),
        false => transfers(&draft, &boards, &|_| true),
    };
    let proposed = |Transfer { movable, from, to }: Transfer| ProposedMove {
        from: draft.node_name(&from),
        to: draft.node_name(&to),
        from_id: from,
        to_id: to,
        memory: movable.needs(&draft),
        has_data: movable.has_data,
        app: movable.app,
    };
    BalanceProposal {
        crowded: boards.crowded(&draft),
        moves: found.into_iter().map(proposed).collect(),
        is_moving,
    }
}

/// True while an operation moves volumes: the loads are about to change.
fn is_moving_data(view: &View) -> bool {
    view.operations().any(|one| {
        !one.status.state.has_ended()
            && matches!(
                one.spec,
                OperationSpec::Balance(_)
                    | OperationSpec::Board(_)
                    | OperationSpec::ApplySettings(_)
                    | OperationSpec::MoveApp(_)
                    | OperationSpec::Move(_)
                    | OperationSpec::MoveReplicated(_)
            )
    })
}

/// The next moves, in order. Relief comes before shares, and tasks without data come before apps with data.
fn transfers(draft: &Draft<'_>, boards: &Boards, may_move: &dyn Fn(&Movable) -> bool) -> Vec<Transfer> {
    if !boards.is_uneven() {
        return Vec::new();
    }
    let mut all = movable::units(draft, boards);
    all.retain(|(movable, _)| may_move(movable));
    all.sort_by_key(|(movable, _)| movable.has_data);
    let (movables, units): (Vec<Movable>, Vec<Unit>) = all.into_iter().unzip();
    let without_data = &units[..movables.partition_point(|movable| !movable.has_data)];
    for find in [search::relief, search::shares] {
        for candidates in [without_data, units.as_slice()] {
            let steps = find(&boards.memory, candidates);
            if !steps.is_empty() {
                let transfers = steps.into_iter().map(|step| Transfer {
                    movable: movables[step.unit].clone(),
                    from: boards.ids[units[step.unit].board].clone(),
                    to: boards.ids[step.to].clone(),
                });
                return transfers.collect();
            }
        }
    }
    Vec::new()
}
