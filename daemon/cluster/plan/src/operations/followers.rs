//! The services and containers that follow volumes to another board.

use crate::constraint_enforcer::with_current_placement;
use crate::draft::Draft;
use crate::local_volumes::{self, Binding};
use crate::{new_task, shared_networks};
use model::{NodeId, Task, TaskState};
use std::collections::{BTreeMap, BTreeSet};

/// True if the task mounts one of these volumes, or any part of one of these folders.
pub(super) fn mounts_any(task: &Task, volumes: &[String]) -> bool {
    spec::data_mounts(task).any(|mount| volumes.iter().any(|name| model::data_overlaps(name, &mount.name)))
        || volumes.iter().any(|name| task.spec.mounts_volume(name))
}

/// The wanted tasks that mount one of the volumes, with the placement that their replacements will have. A service without tasks is
/// represented by a task built from its template.
pub(super) fn users(draft: &Draft<'_>, volumes: &[String]) -> Vec<Task> {
    let mut users = Vec::new();
    for service in draft.services() {
        let is_active = |task: &&std::sync::Arc<Task>| task.is_wanted() && !task.status.state.is_final();
        let active: Vec<_> = draft.tasks_of(&service.id).filter(is_active).collect();
        let mounting = active.iter().filter(|task| mounts_any(task, volumes));
        users.extend(mounting.map(|task| with_current_placement(draft, task)));
        if active.is_empty() && service.standalone.is_none() && !service.spec.is_global() {
            users.extend(Some(new_task::sample(draft, &service)).filter(|task| mounts_any(task, volumes)));
        }
    }
    users
}

/// Those of [`users`] that have their data in the copies on one board.
pub(super) fn on_board(draft: &Draft<'_>, volumes: &[String], node: &NodeId) -> Vec<Task> {
    let mut users = users(draft, volumes);
    // The host of a shared network goes where its guests' data is.
    let hosts = users
        .iter()
        .filter_map(|task| shared_networks::host_of(draft, &task.service_id));
    let hosts: BTreeSet<_> = hosts.map(|host| &host.id).collect();
    let tasks = hosts.into_iter().flat_map(|host| draft.tasks_of(host));
    let tasks = tasks.filter(|task| task.is_wanted() && !mounts_any(task, volumes));
    let hosts: Vec<Task> = tasks.map(|task| with_current_placement(draft, task)).collect();
    users.extend(hosts);
    users.retain(|task| {
        let required = Binding::of(draft, task).required;
        let mut needed = required
            .iter()
            .filter(|anchor| volumes.contains(&anchor.volume.name));
        is_on(task, node) || needed.any(|anchor| anchor.node == *node)
    });
    users
}

pub(super) fn is_on(task: &Task, node: &NodeId) -> bool {
    task.node_id.as_ref() == Some(node) && task.status.state >= TaskState::Assigned
}

/// `service web` or `container web`, for messages.
pub(super) fn title(task: &Task) -> String {
    let noun = if task.is_standalone() {
        "container"
    } else {
        "service"
    };
    format!("{noun} {}", task.origin.service_name)
}

/// The newest task of each slot: during an update it stands for the slot on the new board.
pub(super) fn newest(tasks: &[Task]) -> Vec<Task> {
    let mut by_age: Vec<&Task> = tasks.iter().collect();
    by_age.sort_by_key(|task| task.meta.created_at);
    let by_slot = by_age
        .into_iter()
        .map(|task| ((&task.service_id, task.slot), task));
    by_slot
        .collect::<BTreeMap<_, _>>()
        .into_values()
        .cloned()
        .collect()
}

/// The images that a board needs for these tasks. An image that needs credentials and runs nowhere yet is left for its task to pull.
pub(super) fn images(tasks: &[Task]) -> Vec<String> {
    let newest = newest(tasks).into_iter();
    let available = newest.filter(|task| task.node_id.is_some() || !task.origin.registry_auth);
    let images = available.filter_map(|task| task.spec.container_spec?.image);
    images.collect::<BTreeSet<_>>().into_iter().collect()
}

/// Refuses a move if a task also mounts a folder, unless the user says that the new board has the same.
pub(super) fn check_folders(task: &Task, to: &str, same_folders: bool) -> Result<(), String> {
    match spec::data_mounts(task).find(|mount| mount.is_folder() && !same_folders) {
        None => Ok(()),
        Some(folder) => Err(format!(
            "{} uses the folder {} on its board: copy the folder to the same path on {to}, and add --same-folders",
            title(task),
            folder.name
        )),
    }
}

/// Notes that these tasks find their folders on another board from now on.
pub(super) fn assign_folders(draft: &mut Draft<'_>, tasks: &[Task], to: &NodeId) {
    for task in tasks {
        for mount in spec::data_mounts(task).filter(spec::DataMount::is_folder) {
            let service = draft.service(&task.service_id);
            let Some(user) = service.and_then(|service| local_volumes::user(service, task, &mount)) else {
                continue;
            };
            draft.edit_local_volume(&mount.name, |draft, folder| {
                let board = draft.node_name(to);
                folder.copy_entry(to, &board).contents = model::Contents::Files;
                folder.assign(user, to, &board);
            });
        }
    }
}
