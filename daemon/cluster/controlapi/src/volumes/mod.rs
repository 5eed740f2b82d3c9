//! Replicated volumes: create, change, remove. Where their copies are, and who writes, is decided by `plan`.

mod accept;
mod lost;
mod mounted;
mod moves;
mod room;

pub use accept::accept_outdated;
pub use lost::replace_lost;
pub use mounted::add_mounted;
pub(crate) use mounted::name_driver;
pub use moves::{move_obstacle, move_to};
pub use room::missing_copy;

use crate::releases;
use model::errdefs::{Error, Reason};
use model::{
    Hidden, MAX_VOLUMES, Meta, NodeId, ReplicatedVolume, ReplicatedVolumeSpec, Service, Task, Timestamp,
    VolumeId, container_id,
};
use plan::Reports;
use rand::Rng;
use state::{Format, Transaction, View};
use std::sync::Arc;

/// The number of removed volumes remembered for boards that were off. Such a board keeps its copies of any other volume until a user
/// removes them.
const REMEMBERED: usize = 200;

/// Creates a volume with this ID. A no-op if it exists: an earlier leader created it but could not reply. Its boards are chosen
/// afterwards; the second copy may have to wait for a suitable board.
///
/// # Errors
/// [`Error`] if its name is taken, it was removed since, a manager could not read it, or no board has room for it.
pub fn create(
    view: &View,
    reports: &Reports,
    id: &VolumeId,
    spec: ReplicatedVolumeSpec,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Result<Transaction, Error> {
    if view.volume(id).is_some() {
        return Ok(Transaction::new());
    }
    let keys = view.cluster_keys();
    if keys.is_some_and(|keys| keys.removed_volumes.contains(id)) {
        return Err(Error::exists(format!(
            "volume {} was created by an earlier attempt of this request, and has since been removed",
            spec.name
        )));
    }
    model::check_volume_name(&spec.name).map_err(Error::Invalid)?;
    if view.volumes().any(|volume| volume.spec.name == spec.name) {
        return Err(Error::exists(format!("volume {} already exists", spec.name)));
    }
    releases::all_read(view, Format::ReplicatedVolumes, "replicated volumes")?;
    room::for_new(view, reports, &spec)?;
    let is_free = |number: &u16| !view.volumes().any(|volume| volume.number == *number);
    // Pick a random free number, not the lowest: boards may keep a removed volume's device for another minute.
    let first = u16::try_from(rng.next_u64() % u64::from(MAX_VOLUMES)).unwrap_or_default();
    let mut numbers = (first..MAX_VOLUMES).chain(0..first).map(|number| number + 1);
    let number = numbers.find(is_free).ok_or_else(|| {
        Error::precondition(format!(
            "a cluster can have at most {MAX_VOLUMES} replicated volumes"
        ))
    })?;
    let volume = ReplicatedVolume {
        id: id.clone(),
        meta: Meta::new(now),
        spec,
        number,
        secret: Hidden::new(VolumeId::generate(rng).to_string()),
        is_new: true,
        ..ReplicatedVolume::default()
    };
    let mut transaction = Transaction::new();
    transaction.create(volume);
    Ok(transaction)
}

/// A volume with another size, other labels, another number of copies, or another name.
///
/// # Errors
/// [`Error`] if there is no such volume, it would get smaller, or a board with a copy has no room for more; and if it is renamed while it is
/// in use, or the name is taken.
pub fn update(
    view: &View,
    reports: &Reports,
    id: &VolumeId,
    spec: ReplicatedVolumeSpec,
    now: Timestamp,
) -> Result<Transaction, Error> {
    let old = find(view, id)?;
    if spec.name != old.spec.name {
        may_rename(view, old, &spec.name)?;
    }
    if spec.size < old.spec.size {
        return Err(Error::invalid(format!(
            "volume {} has {} and can't shrink: create a smaller volume and copy the files into it",
            old.spec.name,
            room::in_words(old.spec.size)
        )));
    }
    room::for_growth(view, reports, old, spec.size)?;
    let mut transaction = Transaction::new();
    if spec != old.spec {
        let mut volume = (**old).clone();
        volume.spec = spec;
        volume.meta.updated_at = now;
        transaction.update(volume);
    }
    Ok(transaction)
}

/// Its file system is mounted by its name, so it must be closed.
fn may_rename(view: &View, volume: &ReplicatedVolume, name: &str) -> Result<(), Error> {
    model::check_volume_name(name).map_err(Error::Invalid)?;
    if view.volumes().any(|other| other.spec.name == name) {
        return Err(Error::exists(format!("volume {name} already exists")));
    }
    let mut users = users(view, &volume.spec.name);
    if volume.writer.is_some() || volume.closing.is_some() || users.next().is_some() {
        return Err(Error::Conflict(format!(
            "rename {}: the volume is in use, or was in use a moment ago",
            volume.spec.name
        )));
    }
    Ok(())
}

/// Services and standalone containers that mount a volume.
fn users<'a>(view: &'a View, name: &'a str) -> impl Iterator<Item = &'a Arc<Service>> {
    view.services()
        .filter(move |service| service.spec.task_template.mounts_volume(name))
}

/// Tasks of removed services that may still be using the volume, which must not be removed before they stop. Boards that are down don't
/// count: they stop their tasks and remove their copy when they return.
fn left_users<'a>(
    view: &'a View,
    reports: &'a Reports,
    name: &'a str,
) -> impl Iterator<Item = &'a Arc<Task>> {
    view.tasks().filter(move |task| {
        let may_run = |node: &NodeId| !reports.is_down(node);
        let is_left = task.node_id.as_ref().is_some_and(may_run) && !task.status.state.is_final();
        is_left && view.service(&task.service_id).is_none() && task.spec.mounts_volume(name)
    })
}

/// True if nothing is to use a volume any more, and only tasks that are about to end still do.
pub fn is_being_released(view: &View, reports: &Reports, id: &VolumeId) -> bool {
    view.volume(id).is_some_and(|volume| {
        let name = &volume.spec.name;
        users(view, name).next().is_none() && left_users(view, reports, name).next().is_some()
    })
}

/// Removes a volume, with its files on all boards.
///
/// # Errors
/// [`Error`] if there is no such volume, or something uses it: in the words of Docker's engine.
pub fn remove(view: &View, reports: &Reports, id: &VolumeId) -> Result<Transaction, Error> {
    let volume = find(view, id)?;
    let name = &volume.spec.name;
    let mut users: Vec<String> = users(view, name)
        .map(|service| match &service.standalone {
            None => format!("service {}", service.spec.name),
            Some(_) => format!("container {}", service.spec.name),
        })
        .collect();
    users.extend(left_users(view, reports, name).map(|task| container_id(&task.id)));
    if !users.is_empty() {
        let text = format!("remove {name}: volume is in use - [{}]", users.join(", "));
        return Err(Error::Conflict(text).because(Reason::VolumeInUse));
    }
    let mut transaction = Transaction::new();
    transaction.remove((**volume).clone());
    if let Some(cluster) = view.cluster() {
        let mut cluster = (**cluster).clone();
        if let Some(keys) = &mut cluster.keys {
            keys.removed_volumes.push(id.clone());
            let surplus = keys.removed_volumes.len().saturating_sub(REMEMBERED);
            keys.removed_volumes.drain(..surplus);
            transaction.update(cluster);
        }
    }
    Ok(transaction)
}

/// Marks the peer's copy as outdated, at the request of a writer that has lost its peer. Returns the volume's new generation.
///
/// # Errors
/// [`Error::precondition`] if the node is not the volume's writer in this epoch.
pub fn outdate_peer(
    view: &View,
    node: &NodeId,
    id: &VolumeId,
    epoch: u64,
    now: Timestamp,
) -> Result<(Transaction, u64), Error> {
    let volume = view.volume(id);
    let next = volume
        .and_then(|volume| volume.with_outdated_peer(node, epoch, now))
        .ok_or_else(|| {
            Error::precondition(format!(
                "node {node} is not the writer of volume {id} in epoch {epoch}"
            ))
        })?;
    let generation = next.generation;
    let mut transaction = Transaction::new();
    transaction.update(next);
    Ok((transaction, generation))
}

/// Rejects the removal of a node that has the only up-to-date copy of a volume.
pub(crate) fn others_in_step(view: &View, node: &NodeId) -> Result<(), Error> {
    let is_last = |volume: &&Arc<ReplicatedVolume>| {
        let mut others = volume.copies.iter().filter(|copy| copy.node != *node);
        volume.is_in_step_on(node) && !others.any(|copy| volume.is_in_step_on(&copy.node))
    };
    match view.volumes().find(is_last) {
        None => Ok(()),
        Some(volume) => Err(Error::precondition(format!(
            "node {node} has the only copy of volume {} that is in step: wait until another node has one, or force the removal \
             and lose the volume (docker node rm --force)",
            volume.spec.name
        ))),
    }
}

fn find<'a>(view: &'a View, id: &VolumeId) -> Result<&'a Arc<ReplicatedVolume>, Error> {
    view.volume(id)
        .ok_or_else(|| Error::not_found(format!("volume {id}")))
}

#[cfg(test)]
mod tests;
