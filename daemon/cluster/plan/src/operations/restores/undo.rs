//! The checks of a restore that undoes another restore.

use crate::draft::Draft;
use crate::operations::check_managers;
use model::{NodeId, OperationId};
use state::Format;

/// Checks that a board still has the files of a volume that the restore `undone` has replaced. A board of the
/// previous release has none, and would restore the snapshot instead.
pub(super) fn check(
    draft: &Draft<'_>,
    undone: &OperationId,
    volume: &str,
    node: &NodeId,
) -> Result<(), String> {
    check_managers(draft, Format::Facts)?;

    let inventory = draft.reports.inventories.get(node);
    let mut entries = inventory.into_iter().flat_map(|inventory| &inventory.set_aside);
    if entries.any(|entry| entry.id == *undone && entry.volume == volume) {
        return Ok(());
    }
    Err(format!(
        "{} has no files of {volume} from before that restore: see bramble undo",
        draft.node_name(node)
    ))
}
