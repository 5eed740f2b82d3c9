//! A user's choice of the authoritative copy of a local volume or folder. No choice removes files.

use crate::wrong_data::{accept, hold_last_backups};
use model::errdefs::Error;
use model::{Contents, LocalCopy, LocalVolume, Node, NodeId, Timestamp};
use plan::Reports;
use state::{Transaction, View};

/// Makes a board's copy authoritative. For a folder, its users find it on that board from now on.
///
/// # Errors
/// [`Error`] if there is no such volume or node, an operation has the volume, or the board has no volume of that name.
pub fn use_copy(
    view: &View,
    reports: &Reports,
    name: &str,
    node: &NodeId,
    now: Timestamp,
) -> Result<Transaction, Error> {
    let node = crate::nodes::find(view, node)?;
    if let Some(accepted) = accept(view, name, Some(&node.id), now) {
        return Ok(accepted);
    }

    let board = &node.description.hostname;
    change(view, name, now, |volume| {
        if volume.is_folder() {
            use_folder(volume, node);
        } else if has_volume(reports, node, volume) {
            volume.make_primary((&node.id, board), now);
        } else {
            return Err(Error::Conflict(format!(
                "{board} has no volume {name}: to move the files there, use bramble volume move {name} {board}"
            )));
        }
        Ok(())
    })
}

fn has_volume(reports: &Reports, node: &Node, volume: &LocalVolume) -> bool {
    let inventory = reports.inventories.get(&node.id);
    inventory.is_some_and(|inventory| inventory.volumes.contains_key(&volume.name))
        || volume
            .copy_on(&node.id)
            .is_some_and(|copy| copy.contents != Contents::Missing)
}

fn use_folder(folder: &mut LocalVolume, node: &Node) {
    let users = folder.copies.drain(..).flat_map(|copy| copy.users).collect();
    let copy = folder.copy_entry(&node.id, &node.description.hostname);
    (copy.contents, copy.users) = (Contents::Files, users);
}

/// Abandons the copies on lost boards. If such a board returns, its files are kept, but no service uses them.
///
/// # Errors
/// [`Error`] if there is no such volume, an operation has it, or no copy is lost.
pub fn start_empty(view: &View, reports: &Reports, name: &str, now: Timestamp) -> Result<Transaction, Error> {
    if let Some(accepted) = accept(view, name, None, now) {
        return Ok(accepted);
    }

    let is_lost = |copy: &LocalCopy| {
        let is_away = view.node(&copy.node).is_none() || reports.is_down(&copy.node);
        copy.has_data() && (is_away || copy.is_unavailable())
    };
    change(view, name, now, |volume| {
        if !volume.copies.iter().any(is_lost) {
            let title = volume.title();
            return Err(Error::Conflict(format!(
                "{title} is on no board that is down or removed, nor on a missing disk, so no task waits for it. To discard its files, remove them on their board"
            )));
        }
        volume.abandon(is_lost);
        Ok(())
    })
}

fn change(
    view: &View,
    name: &str,
    now: Timestamp,
    edit: impl FnOnce(&mut LocalVolume) -> Result<(), Error>,
) -> Result<Transaction, Error> {
    let name = &spec::folder(name).unwrap_or_else(|| name.to_owned());
    let old = view.local_volume(name);
    let old = old.ok_or_else(|| Error::not_found(format!("local volume or folder {name}")))?;
    if let Some(operation) = view.operations().find(|operation| operation.locks(name)) {
        return Err(Error::Conflict(format!(
            "volume {name} is in use by the operation \"{}\": wait for it, or cancel it (bramble operation ls)",
            operation.title
        )));
    }
    let mut volume = (**old).clone();
    edit(&mut volume)?;
    volume.meta.updated_at = now;

    let has_mismatch = |volume: &LocalVolume| volume.primary().is_some_and(|copy| copy.mismatch.is_some());
    let mut transaction = Transaction::new();
    if has_mismatch(old) && !has_mismatch(&volume) {
        transaction = hold_last_backups(view, name);
    }
    match volume.copies.is_empty() {
        true => transaction.remove(volume),
        false => transaction.update(volume),
    };
    Ok(transaction)
}
