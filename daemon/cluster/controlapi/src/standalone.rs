//! Standalone containers, as users ask for them: made, renamed, put into networks and taken out. What they are in the store says
//! [`model::Standalone`].

mod networks;

pub use networks::{connect, disconnect, reconnect};

pub(super) use networks::{attachable, lose_network};

use crate::name_conflict::name_conflict;
use model::errdefs::Error;
use model::{
    Node, NodeId, RestartName, Service, ServiceId, ServiceSpec, Standalone, StandaloneChange, Task, TaskSpec,
    Timestamp,
};
use spec::validate;
use state::{Transaction, View};

/// The task of a standalone container, once it has one.
pub fn task<'a>(view: &'a View, id: &ServiceId) -> Option<&'a Task> {
    view.tasks_of_service(id).next().map(|task| &**task)
}

/// Keeps a standalone container to the one board that will do: the given one, else that which has a volume that it mounts by its name.
pub(super) fn stay(view: &View, spec: &mut ServiceSpec, node: Option<NodeId>) {
    if let Some(node) = node.or_else(|| home(view, &spec.task_template)) {
        let placement = spec.task_template.placement.get_or_insert_default();
        let constraints = placement.constraints.get_or_insert_default();
        constraints.push(format!("node.id=={node}"));
    }
}

fn home(view: &View, task: &TaskSpec) -> Option<NodeId> {
    let is_replicated = |name: &&str| view.volumes().any(|volume| volume.spec.name == **name);
    task.volumes()
        .filter(|name| !is_replicated(name) && view.share(name).is_none())
        .find_map(|named| {
            let has = |node: &Node| {
                let copy = view
                    .local_volume(named)
                    .and_then(|volume| volume.copy_on(&node.id));
                let mut names = node.description.volumes.iter().flatten();
                names.any(|volume| volume == named) && !copy.is_some_and(|copy| copy.is_superseded)
            };
            let node = view.nodes().find(|node| has(node)).map(|node| node.id.clone());
            // One that was made with its container a moment ago.
            let other = || {
                let mut others = view
                    .tasks()
                    .filter(|task| task.is_standalone() && task.node_id.is_some());
                others
                    .find(|other| other.spec.mounts_volume(named))?
                    .node_id
                    .clone()
            };
            node.or_else(other)
        })
}

/// A standalone container as the store has it.
fn find(view: &View, id: &ServiceId) -> Result<(Service, Standalone), Error> {
    let service = view.service(id).map(|service| (**service).clone());
    let standalone = service.as_ref().and_then(|service| service.standalone.clone());
    service
        .zip(standalone)
        .ok_or_else(|| Error::not_found(format!("container {id}")))
}

/// The container with a change, which its board gets by its number.
fn changed(mut service: Service, standalone: Standalone, now: Timestamp) -> Transaction {
    service.meta.updated_at = now;
    service.standalone = Some(Standalone {
        edition: standalone.edition + 1,
        ..standalone
    });
    let mut transaction = Transaction::new();
    transaction.update(service);
    transaction
}

/// The container goes, with its anonymous volumes if `volumes`. Its board reads that from the task, also if it is away now.
///
/// # Errors
/// [`Error::NotFound`].
pub fn remove(view: &View, id: &ServiceId, volumes: bool) -> Result<Transaction, Error> {
    let (service, _) = find(view, id)?;
    let mut transaction = Transaction::new();
    for task in view.tasks_of_service(id).filter(|_| volumes) {
        let mut task = (**task).clone();
        if let Some(standalone) = &mut task.origin.standalone {
            standalone.remove_volumes = true;
            transaction.update(task);
        }
    }
    transaction.remove(service);
    Ok(transaction)
}

/// Removes containers in one transaction, and keeps their volumes. Those that are gone already are skipped.
pub fn remove_all(view: &View, ids: &[ServiceId]) -> Transaction {
    let mut transaction = Transaction::new();
    for (service, _) in ids.iter().filter_map(|id| find(view, id).ok()) {
        transaction.remove(service);
    }
    transaction
}

/// Another name.
///
/// # Errors
/// [`Error`] if it can't be one, or something has it.
pub fn rename(view: &View, id: &ServiceId, name: &str, now: Timestamp) -> Result<Transaction, Error> {
    let (mut service, standalone) = find(view, id)?;
    validate::container_name(name)?;
    if let Some(other) = view.service_named(name) {
        return Err(name_conflict(view, other));
    }
    name.clone_into(&mut service.spec.name);
    Ok(changed(service, standalone, now))
}

/// Another restart policy, and other limits.
///
/// # Errors
/// [`Error`] if there is no such container, or a limit can't be.
pub fn change(
    view: &View,
    id: &ServiceId,
    change: &StandaloneChange,
    now: Timestamp,
) -> Result<Transaction, Error> {
    let (mut service, mut standalone) = find(view, id)?;
    standalone.restart = change.restart.unwrap_or(standalone.restart);
    if standalone.auto_remove && standalone.restart.name != RestartName::No {
        return Err(Error::Conflict(
            "Restart policy cannot be updated because AutoRemove is enabled for the container".to_owned(),
        ));
    }
    if let Some(new) = &change.resources {
        let all = service.spec.task_template.resources.get_or_insert_default();
        let (limits, wanted) = (
            all.limits.get_or_insert_default(),
            new.limits.clone().unwrap_or_default(),
        );
        let kept = limits.memory_bytes.filter(|_| wanted.memory_bytes.is_none());
        limits.nano_cpus = wanted.nano_cpus.or(limits.nano_cpus);
        limits.memory_bytes = wanted.memory_bytes.or(limits.memory_bytes);
        limits.pids = wanted.pids.or(limits.pids);
        all.reservations = new.reservations.clone().or(all.reservations.take());
        all.swap_bytes = match (new.swap_bytes, kept) {
            // Docker's limit is one of memory and swap together, here with the memory that it has.
            (Some(both), Some(memory)) if (0..memory).contains(&both) => {
                return Err(Error::Invalid(
                    "Minimum memoryswap limit should be larger than memory limit, see usage".to_owned(),
                ));
            }
            (Some(both), Some(memory)) if both >= 0 => Some(both - memory),
            (swap, _) => swap.or(all.swap_bytes),
        };
        all.memory_swappiness = new.memory_swappiness.or(all.memory_swappiness);
        validate::standalone(&service.spec)?;
    }
    let resources = service.spec.task_template.resources.as_ref();
    let swap = resources.and_then(|all| all.swap_bytes);
    if let Some(request) = &mut standalone.request {
        let mut host = request.host_config.changed(&change.host_config);
        // What it may swap beyond its memory stays as it was.
        if change.host_config.memory > 0
            && change.host_config.memory_swap == 0
            && let Some(swap @ 0..) = swap
        {
            host.memory_swap = host.memory.saturating_add(swap);
        }
        *request.host_config = host;
    }
    Ok(changed(service, standalone, now))
}

/// Undoes a [`change`]. `before` is the container's task before that change.
///
/// # Errors
/// [`Error`] if there is no such container.
pub fn revert_settings(
    view: &View,
    id: &ServiceId,
    before: &model::Task,
    now: Timestamp,
) -> Result<Transaction, Error> {
    let (mut service, mut standalone) = find(view, id)?;
    service
        .spec
        .task_template
        .resources
        .clone_from(&before.spec.resources);
    if let Some(old) = &before.origin.standalone {
        standalone.restart = old.restart;
        if let (Some(request), Some(old)) = (&mut standalone.request, &old.request) {
            request.host_config.clone_from(&old.host_config);
        }
    }
    Ok(changed(service, standalone, now))
}

#[cfg(test)]
mod tests;
