//! Moves of replicated volumes to boards that users choose. `plan` carries them out.

use super::{find, room};
use model::errdefs::Error;
use model::{Availability, Node, ReplicatedVolume, Timestamp, VolumeId};
use plan::Reports;
use rand::Rng;
use state::{Transaction, View};
use std::sync::Arc;

/// Requests a move of a volume, and the tasks that use it, to a board (by name or ID). Without a board, the volume stays where it is.
///
/// # Errors
/// [`Error`] if there is no such volume or board, or it can't have the volume and all that uses it.
pub fn move_to(
    view: &View,
    reports: &Reports,
    id: &VolumeId,
    board: &str,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Result<Transaction, Error> {
    let old = find(view, id)?;
    let mut volume = (**old).clone();
    (volume.move_to, volume.move_disk) = (None, None);
    if !board.is_empty() {
        let is_named = |node: &&Arc<Node>| {
            node.id.as_str() == board || node.description.hostname.eq_ignore_ascii_case(board)
        };
        let node = view.nodes().find(is_named);
        let node = node.ok_or_else(|| Error::not_found(format!("board {board}")))?;
        if let Some(obstacle) = obstacle(view, reports, old, node, now, rng) {
            let name = &old.spec.name;
            return Err(Error::precondition(format!(
                "volume {name} can't be moved to {}: {obstacle}",
                node.description.hostname
            )));
        }
        volume.move_to = Some(node.id.clone());
    }
    let mut transaction = Transaction::new();
    if volume.move_to != old.move_to {
        volume.meta.updated_at = now;
        transaction.update(volume);
    }
    Ok(transaction)
}

/// The reason why the move of a volume has to wait; none if it goes on, or the volume is not being moved.
pub fn move_obstacle(
    view: &View,
    reports: &Reports,
    volume: &ReplicatedVolume,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Option<String> {
    let node = view.node(volume.move_to.as_ref()?)?;
    obstacle(view, reports, volume, node, now, rng)
}

/// The reason why a board can't have the volume now, or not all that uses it.
fn obstacle(
    view: &View,
    reports: &Reports,
    volume: &ReplicatedVolume,
    node: &Node,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Option<String> {
    let (board, size) = (&node.description.hostname, volume.spec.size);
    if reports.is_down(&node.id) {
        return Some(format!("{board} does not answer"));
    }
    if node.spec.availability != Availability::Active {
        return Some(format!(
            "{board} does not accept tasks (docker node update --availability active {board})"
        ));
    }
    if !node.description.replicates_volumes() {
        return Some(format!("{board} can't hold replicated volumes"));
    }
    let report = reports.nodes.get(&node.id);
    if let Some(unfit) = report.and_then(|report| report.unfit.as_ref()) {
        return Some(format!("{board} is unhealthy ({})", unfit.text));
    }
    let reported = reports.volumes.get(&node.id);
    if let Some(reported) = reported.filter(|reported| reported.room < size)
        && volume.copy_on(&node.id).is_none()
    {
        let (size, left) = (room::in_words(size), room::in_words(reported.room));
        return Some(format!(
            "{board} has no room for {size}: only {left} is available"
        ));
    }
    plan::move_obstacle(view, reports, &volume.id, &node.id, now, rng)
}
