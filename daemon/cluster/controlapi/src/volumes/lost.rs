//! Going on with a backup, since all boards with files of a volume are lost.

use super::{find, update};
use model::errdefs::Error;
use model::{NodeId, Timestamp, VolumeId};
use plan::Reports;
use state::{Transaction, View};

/// The volume `new`, to which a backup was restored, gets the name and all settings of the lost one. What uses that goes on with it.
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
        // Managers that have just taken over have not heard of all boards yet. Whoever asks may try again.
        let is_silent = |node: &NodeId| is_gone(node) || report(node).is_none();
        return Err(match old.is_lost(is_silent, report) {
            true => Error::Conflict(text),
            false => Error::precondition(text),
        });
    }
    let mut transaction = Transaction::new();
    // It is not noted as removed: a board that comes back after all keeps its files for a person.
    transaction.remove((**old).clone());
    let without = view.apply(view.index() + 1, &transaction)?;
    let renamed = update(&without, reports, new, old.spec.clone(), now)?;
    transaction.changes.extend(renamed.changes);
    Ok(transaction)
}
