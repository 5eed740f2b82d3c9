//! The copies of a local volume, by what their boards report.

use super::{data_disks, marks, users};
use crate::draft::Draft;
use jiff::SignedDuration;
use model::{
    Contents, InventoryEntry, LocalCopy, LocalVolume, Mismatch, Node, NodeId, NodeState, Task,
    VolumeInventory,
};
use spec::DataMount;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The time for which an inventory may be older than the files that an operation has put on its board.
const ARRIVAL_GRACE: SignedDuration = SignedDuration::from_mins(1);

/// What a board says of a volume.
enum Sighting<'a> {
    Unknown,
    /// Its description has the name. The board is away.
    Listed,
    Absent,
    Present(&'a InventoryEntry),
}

/// The inventory of a node that has a session. An older one may miss what tasks have written since.
pub(crate) fn inventory<'a>(draft: &Draft<'a>, node: &Node) -> Option<&'a VolumeInventory> {
    let inventory = draft.reports.inventories.get(&node.id)?;
    (node.status.state == NodeState::Ready).then_some(&**inventory)
}

fn sighting<'a>(draft: &Draft<'a>, node: &Node, name: &str) -> Sighting<'a> {
    let names = node.description.volumes.as_deref().unwrap_or_default();
    match inventory(draft, node).map(|inventory| (inventory.volumes.get(name), inventory.is_complete)) {
        Some((Some(entry), _)) => Sighting::Present(entry),
        Some((None, true)) => Sighting::Absent,
        None if names.iter().any(|listed| listed == name) => Sighting::Listed,
        Some((None, false)) | None => Sighting::Unknown,
    }
}

/// Updates the copies. `reporters` say that they have the volume, and `uses` are the placed tasks that mount it.
pub(super) fn observe(
    draft: &Draft<'_>,
    volume: &mut LocalVolume,
    reporters: &BTreeSet<NodeId>,
    uses: &[(Arc<Task>, DataMount)],
) {
    if volume.is_folder() {
        // No inventory lists folders, so none has to confirm a restore.
        volume.copies.iter_mut().for_each(|copy| copy.arrived_at = None);
        let is_needed = |copy: &LocalCopy| {
            !copy.users.is_empty() && (draft.node(&copy.node).is_some() || users::is_of_service(draft, copy))
        };
        return volume.copies.retain(is_needed);
    }
    let known = volume.copies.iter().map(|copy| copy.node.clone());
    let nodes: BTreeSet<NodeId> = known.chain(reporters.iter().cloned()).collect();
    for node in nodes.iter().filter_map(|id| draft.node(id)) {
        // The description of a board that is away still lists the volumes of a disk that has left it.
        let is_new = volume.copy_on(&node.id).is_none();
        if is_new && inventory(draft, node).is_none() && data_disks::may_have_left(draft, volume, &node.id) {
            continue;
        }
        let here = |task: &Task| task.node_id.as_ref() == Some(&node.id) && !task.status.state.is_final();
        let uses = uses.iter().filter(|(task, _)| here(task));
        let is_writable = uses.map(|(_, mount)| mount.is_writable).max();
        observe_copy(draft, volume, node, is_writable);
    }
    data_disks::follow(draft, volume);
    forget_removed_nodes(draft, volume);
    volume.chosen = volume.chosen_copy().map(|copy| copy.node.clone());
}

/// `is_writable`: none if no task on the node mounts the volume.
fn observe_copy(draft: &Draft<'_>, volume: &mut LocalVolume, node: &Node, is_writable: Option<bool>) {
    let sighting = sighting(draft, node, &volume.name);
    let inventory = inventory(draft, node);
    let is_offline = inventory.is_some_and(|inventory| inventory.is_offline(&volume.name));
    let disk = inventory.map(|inventory| inventory.disk.clone());
    let disk = disk.filter(|disk| !disk.is_empty());
    let (is_new, board) = (volume.copy_on(&node.id).is_none(), draft.node_name(&node.id));
    let name = volume.name.clone();
    let copy = volume.copy_entry(&node.id, &board);
    copy.board = board;
    let data_disk = match sighting {
        Sighting::Present(entry) => entry.data_disk.clone(),
        _ => None,
    };
    let seen = match sighting {
        Sighting::Listed if is_new => Some(Contents::Files),
        Sighting::Unknown | Sighting::Listed => return,
        Sighting::Absent => None,
        Sighting::Present(entry) => {
            copy.created_at = entry.created_at.or(copy.created_at);
            Some(entry.contents)
        }
    };

    let had_mismatch = copy.mismatch.is_some();
    if let Some(inventory) = inventory {
        marks::compare(draft, &name, copy, inventory);
    }
    // The owner has to decide about a volume that is there, even if it is empty. The same holds for a volume
    // that has come back.
    let seen = match seen {
        Some(Contents::Empty) if had_mismatch || copy.mismatch.is_some() => Some(Contents::Files),
        seen => seen,
    };

    if let Some(contents) = seen.filter(|contents| *contents != Contents::Empty) {
        (copy.contents, copy.arrived_at) = (contents, None);
        copy.disk = disk.or(copy.disk.take());
        (copy.data_disk, copy.is_offline) = (data_disk, is_offline);
        return;
    }
    if copy
        .arrived_at
        .is_some_and(|at| draft.deadline(at, ARRIVAL_GRACE).is_some())
    {
        return;
    }
    copy.arrived_at = None;
    let was_offline = std::mem::take(&mut copy.is_offline);
    let has_other_card = copy.disk.is_some() && disk.is_some() && copy.disk != disk;
    let is_absent = copy.mismatch == Some(Mismatch::Absent);
    let is_lost = match &copy.data_disk {
        Some(_) if copy.data_disk == data_disk => false,
        // Nobody can remove a volume while its disk is missing.
        Some(name) if was_offline || !inventory.is_some_and(|all| all.data_disks.contains(name)) => true,
        _ => copy.contents == Contents::Missing || has_other_card,
    };
    if copy.has_data() && (is_lost || is_absent) {
        // Another card or a missing disk is the better explanation.
        let has_disk = |name| inventory.is_some_and(|all| all.data_disks.contains(name));
        if !copy.data_disk.as_ref().map_or(!has_other_card, has_disk) {
            copy.mismatch = None;
        }
        copy.contents = Contents::Missing;
        return;
    }
    copy.data_disk = data_disk;
    if seen.is_none() && is_writable.is_none() {
        volume.copies.retain(|copy| copy.node != node.id);
    } else if is_writable != Some(true) || copy.has_data() && copy.contents == Contents::Missing {
        (copy.contents, copy.is_superseded, copy.disk) = (Contents::Empty, false, None);
    }
}

/// The volume of a removed node stays known, so that its services wait for a user's decision. A board that joins again gets its copy back.
fn forget_removed_nodes(draft: &Draft<'_>, volume: &mut LocalVolume) {
    let removed = volume
        .copies
        .iter()
        .filter(|copy| draft.node(&copy.node).is_none());
    for old in removed.cloned().collect::<Vec<_>>() {
        let is_same_disk = |new: &&mut LocalCopy| {
            old.disk.is_some() && new.disk == old.disk && draft.node(&new.node).is_some()
        };
        if let Some(new) = volume.copies.iter_mut().find(is_same_disk) {
            new.users.extend(old.users.iter().cloned());
            new.is_superseded |= old.is_superseded;
            if volume.chosen.as_ref() == Some(&old.node) {
                volume.chosen = Some(new.node.clone());
            }
        } else if old.has_data() && (volume.chosen.as_ref() == Some(&old.node) || is_last(volume, &old)) {
            continue;
        }
        volume.copies.retain(|copy| copy.node != old.node);
    }
}

/// True if no other copy can stand for this one: it is the only one with data, or that of a service with one task.
fn is_last(volume: &LocalVolume, copy: &LocalCopy) -> bool {
    let mut others = volume.copies.iter().filter(|other| other.node != copy.node);
    !others.any(LocalCopy::has_data) || copy.users.iter().any(users::is_single)
}

/// Has the plan made again when an inventory counts that says nothing of an operation's files.
pub(super) fn wake_for_arrivals(draft: &mut Draft<'_>) {
    let copies = draft.local_volumes().flat_map(|volume| &volume.copies);
    let ends = copies.filter_map(|copy| draft.deadline(copy.arrived_at?, ARRIVAL_GRACE));
    if let Some(end) = ends.min() {
        draft.wake(end);
    }
}
