//! Replacing a volume with a restored backup, when all boards with its files are lost.

use super::{find, update};
use model::errdefs::Error;
use model::{NodeId, Timestamp, VolumeId};
use plan::Reports;
use state::{Transaction, View};

/// Gives the restored volume `new` the name and settings of the lost volume, whose users then continue with it.
///
/// # Errors
/// [`Error`] if one of them is not there, the old one is not lost, or the new one is in use: [`Error::Conflict`] if that may pass by itself.
pub fn replace_lost(
    view: &View,
    reports: &Reports,
    lost: &VolumeId,
    new: &VolumeId,
    now: Timestamp,
) -> Result<Transaction, Error> {
    let old = find(view, lost)?;
    let is_gone = |node: &NodeId| view.node(node).is_none() || reports.is_down(node);
    let report = |node: &NodeId| reports.volumes.get(node)?.copies.get(lost);
    if !old.is_lost(is_gone, report) {
        let text = format!(
            "volume {name} is not lost: a board with a copy may still be available (docker volume inspect {name})",
            name = old.spec.name
        );
        // After a failover, not all boards have reported yet. The client may retry.
        let is_silent = |node: &NodeId| is_gone(node) || report(node).is_none();
        return Err(match old.is_lost(is_silent, report) {
            true => Error::Conflict(text),
            false => Error::precondition(text),
        });
    }
    let mut transaction = Transaction::new();
    // Not recorded as removed: if a board does return, it keeps its files for the user.
    transaction.remove((**old).clone());
    let without = view.apply(view.index() + 1, &transaction)?;
    let renamed = update(&without, reports, new, old.spec.clone(), now)?;
    transaction.changes.extend(renamed.changes);
    Ok(transaction)
}
