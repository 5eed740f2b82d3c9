//! Accepting an outdated copy, when the up-to-date copy is permanently lost.

use super::find;
use model::errdefs::Error;
use model::{CopyState, NodeId, Timestamp, VolumeId};
use plan::Reports;
use state::{Transaction, View};

/// Declares the copy on a board (by name or ID) complete. The other copies are dropped; if their boards return, they keep their files.
///
/// # Errors
/// [`Error`] if there is no such copy, it was never complete, or a board that may be up has an up-to-date copy.
pub fn accept_outdated(
    view: &View,
    reports: &Reports,
    id: &VolumeId,
    board: &str,
    now: Timestamp,
) -> Result<Transaction, Error> {
    let old = find(view, id)?;
    let (name, host) = (&old.spec.name, |node: &NodeId| {
        view.node(node)
            .map_or("", |node| node.description.hostname.as_str())
    });
    let mut copies = old.copies.iter();
    let copy = copies
        .find(|copy| copy.node.as_str() == board || host(&copy.node).eq_ignore_ascii_case(board))
        .ok_or_else(|| Error::not_found(format!("a copy of volume {name} on board {board}")))?;
    let report = |node: &NodeId| reports.volumes.get(node)?.copies.get(id);
    let lacks_some = |node: &NodeId| report(node).is_some_and(|report| report.mixed || report.behind);
    if copy.state == CopyState::InStep && !lacks_some(&copy.node) {
        return Err(Error::precondition(format!(
            "the copy of volume {name} on board {board} is up to date: there is nothing to accept"
        )));
    }
    let others = old.copies.iter().filter(|other| other.node != copy.node);
    // A copy whose files are gone is not up to date, whatever the store says.
    let mut whole = others.filter(|other| other.state == CopyState::InStep && !lacks_some(&other.node));
    if let Some(other) = whole.find(|other| !reports.is_down(&other.node)) {
        return Err(Error::precondition(format!(
            "board {} has an up-to-date copy of volume {name} and is not down: tasks that use the volume can run there",
            host(&other.node)
        )));
    }
    if copy.has_nothing(report(&copy.node)) {
        return Err(Error::precondition(format!(
            "the copy of volume {name} on board {board} was never complete, or has lost its files: if no other board has a copy, \
             restore the last backup (bramble restore --lost)"
        )));
    }
    // It is unknown when this copy was last up to date.
    let mut volume = old.fork_after(0);
    volume.copies = vec![copy.clone()];
    volume.copies.iter_mut().for_each(model::VolumeCopy::catch_up);
    (volume.writer, volume.closing, volume.accepted) = (None, None, true);
    volume.epoch += 1;
    volume.meta.updated_at = now;
    let mut transaction = Transaction::new();
    transaction.update(volume);
    Ok(transaction)
}
