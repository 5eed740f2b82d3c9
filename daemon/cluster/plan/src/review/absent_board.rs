//! A file that still names a board which was retired or replaced. The cluster has rewritten the service's constraint, but not the file.

use super::{Proposal, Written};
use crate::board_constraints::{boards, names};
use management::{Consequence, ConsequenceKind, Verdict};

/// A new service is left alone: it may wait for a board that is yet to come.
pub(super) fn consequence(change: &Proposal<'_>, one: &Written<'_>) -> Option<Consequence> {
    let old = one.old?;
    let is_absent = |board: &&str| !change.after.nodes().any(|node| names(board, node));
    let mut added = boards(one.new).filter(|board| boards(old).all(|known| known != *board));
    let absent = added.find(is_absent)?;

    let advice = boards(old)
        .next()
        .map(|present| format!(": name {present} in its constraint"));
    let text = format!(
        "{} is bound to {absent}, which is not in the cluster, and can't start without it{}",
        one.new.spec.name,
        advice.unwrap_or_default()
    );
    Some(one.consequence(ConsequenceKind::AbsentBoard, Verdict::Caution, absent, text))
}
