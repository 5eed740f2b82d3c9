//! Waiting for a volume's last writer after a power cut of both boards.
//!
//! When a program overwrites a file and calls `fdatasync`, DRBD returns once the writer's card is flushed and the other board has the
//! data. That board flushes its card a moment later. If it loses power in that moment, only the writer's copy has the data, although the
//! store says that both copies are in step.

use super::{is_gone, report};
use crate::draft::Draft;
use jiff::SignedDuration;
use model::{NodeId, ReplicatedVolume, Timestamp};

/// The time that the last writer's board gets to start, with a check of its card. After that the program matters more than its last writes.
const LIMIT: SignedDuration = SignedDuration::from_mins(5);

/// A copy that is in step, but must not be opened yet.
pub(crate) struct Wait {
    /// The board of that copy.
    pub(crate) copy: NodeId,
    /// The board that wrote last.
    pub(crate) writer: NodeId,
    /// The end of the wait.
    pub(crate) until: Timestamp,
}

/// The copy of a volume that may lack the writer's last writes, unless the time to wait for the writer is over.
pub(crate) fn wait(draft: &Draft<'_>, volume: &ReplicatedVolume) -> Option<Wait> {
    // Closing a volume flushes both cards.
    let writer = volume.writer.as_ref().or(volume.closing.as_ref())?;
    let copy = &volume.copies.iter().find(|copy| copy.node != *writer)?.node;
    let are_in_step = volume.is_in_step_on(writer) && volume.is_in_step_on(copy);
    // Draining the lost board is how a person ends the wait.
    let is_given_up = is_gone(draft, writer) && draft.is_drained(writer);
    // A writer that has kept running notices by itself that the other board has restarted, and has its copy marked as outdated.
    let is_running = !is_gone(draft, writer)
        && report(draft, volume, writer).is_some_and(|report| report.open && !report.restarted);
    if volume.is_new || !are_in_step || is_given_up || is_running {
        return None;
    }
    let status = draft.reports.nodes.get(copy)?;
    // Boards that lose power together count as down one after the other.
    let kept_power =
        !status.unreachable && report(draft, volume, copy).is_some_and(|report| !report.restarted);
    if kept_power {
        return None;
    }
    let writer_since = draft.reports.nodes.get(writer).map(|status| status.since);
    let since = writer_since.map_or(status.since, |since| since.max(status.since));
    Some(Wait {
        copy: copy.clone(),
        writer: writer.clone(),
        until: draft.deadline(since, LIMIT)?,
    })
}
