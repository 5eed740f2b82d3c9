//! The choice of managers in a cluster that boards founded by themselves.
//!
//! Wanted are 1 manager of 1 or 2 boards, 3 from three boards, 5 from seven: odd numbers, since an even one survives
//! no more losses than the odd one below it. What is decided is the wanted role (`NodeSpec::role`); membership in Raft
//! follows it and shows in `Membership::role`. Boards whose role a person chose count, also while they are down, and are left alone.
//! A witness counts as a board, and can be a manager although it is drained.
//!
//! Of several boards the best made for it is chosen (see [`manager_rank`]), but none loses its seat to a better one: to change managers
//! costs more than a better one brings.

use crate::Reason;
use crate::draft;
use crate::draft::{Draft, UNREACHABLE_LIMIT};
use jiff::SignedDuration;
use model::{Ailment, Availability, Node, NodeId, NodeRole, NodeState, Timestamp};
use std::cmp::Reverse;
use std::sync::Arc;

/// The time for which a manager has to be down, or its card broken, before another takes its place.
const LOST_AFTER: SignedDuration = SignedDuration::from_secs(60);

pub(crate) fn apply(draft: &mut Draft<'_>) {
    if let Some(leaving) = crate::operations::boards::leaving_node(draft).cloned() {
        return release(draft, &leaving);
    }

    let keys = draft.cluster().and_then(|cluster| cluster.keys.as_ref());
    if keys.is_none_or(|keys| keys.join_key.is_none()) {
        return;
    }
    let boards: Vec<Arc<Node>> = draft.nodes().cloned().collect();
    let wanted = wanted(boards.len());
    let managers: Vec<&Arc<Node>> = boards
        .iter()
        .filter(|node| node.spec.role == NodeRole::Manager)
        .collect();
    let voters: Vec<&Arc<Node>> = boards
        .iter()
        .filter(|node| node.membership.role == NodeRole::Manager)
        .collect();
    let up = voters.iter().filter(|node| is_up(node)).count();
    if up * 2 <= voters.len() {
        // Without a quorum nothing could be committed, and what is seen here may be one side of a cut.
        return;
    }
    let good = managers.iter().filter(|node| !is_lost(draft, node)).count();
    let mut candidates: Vec<&Arc<Node>> = boards
        .iter()
        .filter(|node| good < wanted && may_promote(draft, node))
        .collect();
    candidates.sort_by_key(|node| (manager_rank(draft, node), node.id.clone()));
    let mut promoted = wanted.saturating_sub(good).min(candidates.len());
    if (good + promoted).is_multiple_of(2) {
        promoted = promoted.saturating_sub(1);
    }
    for manager in &managers {
        let missing = missing_since(draft, manager);
        if let Some(until) = missing.and_then(|(since, limit)| draft.deadline(since, limit)) {
            draft.wake(until);
        }
    }
    for node in candidates.into_iter().take(promoted) {
        draft.set_role(&node.id, NodeRole::Manager);
        draft.add_reason(Reason::Promoted {
            node: draft.node_name(&node.id),
            managers: wanted,
        });
    }
    if promoted == 0
        && let Some(node) = surplus(draft, &managers, &voters, wanted)
    {
        draft.set_role(&node, NodeRole::Worker);
        draft.add_reason(Reason::Demoted {
            node: draft.node_name(&node),
            managers: wanted,
        });
    }
}

/// Takes the seat from a board that leaves the cluster. Another board gets the seat first, if the remaining boards should have one more.
fn release(draft: &mut Draft<'_>, leaving: &NodeId) {
    if draft
        .node(leaving)
        .is_none_or(|node| node.spec.role != NodeRole::Manager)
    {
        return;
    }
    let others: Vec<Arc<Node>> = draft
        .nodes()
        .filter(|node| node.id != *leaving)
        .cloned()
        .collect();
    let managers = || others.iter().filter(|node| node.spec.role == NodeRole::Manager);
    let seats = wanted(others.len());

    let candidates = others
        .iter()
        .filter(|node| managers().count() < seats && may_promote(draft, node));
    if let Some(best) = candidates.min_by_key(|node| (manager_rank(draft, node), node.id.clone())) {
        draft.set_role(&best.id, NodeRole::Manager);
        return draft.add_reason(Reason::Promoted {
            node: draft.node_name(&best.id),
            managers: seats,
        });
    }

    let is_voter = |node: &&Arc<Node>| node.membership.role == NodeRole::Manager;
    let is_settled = managers().all(|node| is_voter(&node) || !is_up(node));
    let up = managers().filter(is_voter).filter(|node| is_up(node)).count();
    if is_settled && up * 2 > managers().filter(is_voter).count() {
        draft.set_role(leaving, NodeRole::Worker);
        draft.add_reason(Reason::Demoted {
            node: draft.node_name(leaving),
            managers: seats,
        });
    }
}

/// True if the cluster may make this board a manager by itself.
pub(crate) fn may_promote(draft: &Draft<'_>, node: &Node) -> bool {
    is_candidate(node) && useless_since(draft, &node.id).is_none() && draft.store_format().is_read_by(node)
}

/// The number of managers that so many boards should have.
fn wanted(boards: usize) -> usize {
    match boards {
        0..=2 => 1,
        3..=6 => 3,
        _ => 5,
    }
}

/// The next manager to go, if there are too many and it is safe.
fn surplus(
    draft: &Draft<'_>,
    managers: &[&Arc<Node>],
    voters: &[&Arc<Node>],
    wanted: usize,
) -> Option<NodeId> {
    // One at a time: the last change must have come into force, except on boards that can't be asked.
    let settled = managers
        .iter()
        .all(|node| node.membership.role == NodeRole::Manager || !is_up(node) || is_lost(draft, node))
        && voters.iter().all(|node| node.spec.role == NodeRole::Manager);
    if managers.len() <= wanted || !settled {
        return None;
    }
    let up = voters.iter().filter(|node| is_up(node)).count();
    managers
        .iter()
        .filter(|node| may_go(draft, node))
        .filter(|node| {
            // Those that are left must be a majority of themselves.
            let is_voter = node.membership.role == NodeRole::Manager;
            let left = up - usize::from(is_voter && is_up(node));
            left * 2 > voters.len() - usize::from(is_voter)
        })
        .max_by_key(|node| {
            let active = node.spec.availability == Availability::Active;
            (
                is_lost(draft, node),
                !is_up(node),
                !active,
                manager_rank(draft, node),
                node.id.clone(),
            )
        })
        .map(|node| node.id.clone())
}

fn is_up(node: &Node) -> bool {
    node.status.state == NodeState::Ready
}

fn is_candidate(node: &Node) -> bool {
    node.spec.role == NodeRole::Worker
        && node.membership.role == NodeRole::Worker
        && !node.membership.by_hand
        && (draft::takes_tasks(node) || node.description.witness && is_up(node))
}

/// True if a manager may be made a worker.
fn may_go(draft: &Draft<'_>, node: &Node) -> bool {
    !node.membership.by_hand && draft.reports.leader.as_ref() != Some(&node.id)
}

fn since(draft: &Draft<'_>, id: &NodeId) -> Timestamp {
    draft
        .reports
        .nodes
        .get(id)
        .map_or(draft.now, |report| report.since)
}

/// The rank of a board as a manager, the smallest is best: one that is well, at a cable, with its store on something
/// better than an SD card, and that has been there for long. What a board doesn't say doesn't count against it.
fn manager_rank(draft: &Draft<'_>, node: &Node) -> (bool, bool, bool, (Reverse<bool>, Timestamp)) {
    let engine = &node.description.engine;
    (
        draft.ailment(&node.id).is_some(),
        engine.label("bramble.wired") == Some("false"),
        engine.label("bramble.boot") == Some("sd"),
        ready_since(draft, node),
    )
}

/// Of boards that are ready, since when; longest ready is best.
fn ready_since(draft: &Draft<'_>, node: &Node) -> (Reverse<bool>, Timestamp) {
    (Reverse(is_up(node)), since(draft, &node.id))
}

/// True if the manager has been missing for long enough not to be waited for.
fn is_lost(draft: &Draft<'_>, node: &Node) -> bool {
    missing_since(draft, node).is_some_and(|(since, limit)| draft.deadline(since, limit).is_none())
}

/// Since when a manager is missing, and for how long it is waited for; none if it is not, or if no other one may take its place.
fn missing_since(draft: &Draft<'_>, node: &Node) -> Option<(Timestamp, SignedDuration)> {
    match node.status.state {
        _ if !may_go(draft, node) => None,
        NodeState::Down => Some((since(draft, &node.id), LOST_AFTER)),
        _ => useless_since(draft, &node.id),
    }
}

/// Since when a board that is there would be of no use as a manager, and for how long that may pass.
fn useless_since(draft: &Draft<'_>, id: &NodeId) -> Option<(Timestamp, SignedDuration)> {
    match draft.ailment(id) {
        // A full card still takes the store, which has a reserve.
        Some(Ailment::Incompatible | Ailment::ReadOnly | Ailment::Failing) => {
            let report = draft.reports.nodes.get(id);
            report.map(|report| (report.unfit_since, LOST_AFTER))
        }
        _ => {
            let since = draft.reports.unreachable_managers.get(id);
            since.map(|since| (*since, UNREACHABLE_LIMIT))
        }
    }
}
