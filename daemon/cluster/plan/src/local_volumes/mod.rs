//! Local volumes and folders: where their data is, and which tasks it binds to a board.
//!
//! ```text
//!  a task that can write is placed ──→ files ──(its tasks have ended, the board reports no files)──→ empty, or no copy
//!                                        └─(the board has lost the volume, or has another card)──→ missing
//! ```
//! A copy counts as written from the placement on, because a board can lose power before it reports the first write. Only a report from the board
//! itself ends that.

mod binding;
mod copies;
mod data_disks;
mod marks;
mod users;
mod waiting;

pub(crate) use binding::{Anchor, Binding, is_misplaced};
pub(crate) use copies::inventory;
pub(crate) use users::{Sharing, sharing, user};
pub(crate) use waiting::wait;
pub use waiting::{DataWait, data_waits};

use crate::draft::{Draft, HostState};
use model::{Contents, LocalVolume, NodeId, Task, TaskState};
use spec::DataMount;
use std::cell::LazyCell;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Folders that are remembered though no task uses them. The oldest beyond that are forgotten.
const MAX_IDLE_FOLDERS: usize = 500;

/// What is known of one name beside its object.
#[derive(Default)]
struct Evidence {
    /// Nodes that report a volume of this name.
    nodes: BTreeSet<NodeId>,
    /// Placed tasks that mount it.
    uses: Vec<(Arc<Task>, DataMount)>,
}

/// Brings all local volumes up to date with the nodes' inventories and with the tasks.
pub(crate) fn apply(draft: &mut Draft<'_>) {
    let mut idle_folders = Vec::new();
    for (name, evidence) in evidence(draft) {
        draft.edit_local_volume(&name, |draft, volume| {
            if draft.volume_named(&name).is_some() {
                return volume.copies.clear();
            }
            copies::observe(draft, volume, &evidence.nodes, &evidence.uses);
            for (task, mount) in &evidence.uses {
                record(draft, volume, task, mount);
            }
            marks::forget_unneeded(volume);
            if volume.is_folder() {
                choose_saved_copy(volume, &evidence.uses);
            }
        });
        let folder = draft.local_volume(&name).filter(|volume| volume.is_folder());
        let idle = folder.filter(|folder| evidence.uses.is_empty() && !users::has_service(draft, folder));
        idle_folders.extend(idle.map(|folder| (folder.meta.updated_at, name)));
    }
    idle_folders.sort();
    for (_, name) in idle_folders.iter().rev().skip(MAX_IDLE_FOLDERS) {
        draft.edit_local_volume(name, |_, folder| folder.copies.clear());
    }
    copies::wake_for_arrivals(draft);
}

/// Of several boards' folders at one path, backups record the one that an app includes.
fn choose_saved_copy(folder: &mut LocalVolume, uses: &[(Arc<Task>, DataMount)]) {
    let including = uses.iter().filter(|(task, _)| {
        task.is_wanted()
            && spec::BackupChoice::checked(&task.spec)
                .included
                .contains(&folder.name)
    });
    let mut boards: Vec<NodeId> = including.filter_map(|(task, _)| task.node_id.clone()).collect();
    boards.retain(|node| folder.copy_on(node).is_some_and(model::LocalCopy::has_data));
    if !boards.is_empty() && folder.chosen.as_ref().is_none_or(|node| !boards.contains(node)) {
        folder.chosen = boards.into_iter().next();
    }
}

/// Notes the volumes of a task that was just placed, so that the next task of the same plan follows it.
pub(crate) fn claim(draft: &mut Draft<'_>, task: &Task) {
    for mount in mounts(draft, task) {
        draft.edit_local_volume(&mount.name, |draft, volume| record(draft, volume, task, &mount));
    }
}

/// The task's local volumes and folders.
pub(crate) fn mounts(draft: &Draft<'_>, task: &Task) -> Vec<DataMount> {
    let is_local = |name: &str| draft.volume_named(name).is_none() && draft.share(name).is_none();
    spec::data_mounts(task)
        .filter(|mount| is_local(&mount.name))
        .collect()
}

/// True if the task mounts a volume that the cluster went on without. The source of a move does not count: the move removes it.
pub(crate) fn mounts_superseded_copy(draft: &Draft<'_>, task: &Task) -> bool {
    let is_superseded = |volume: &Arc<LocalVolume>| {
        let is_moving = volume.copies.iter().any(|copy| copy.arrived_at.is_some())
            || draft.operations().any(|operation| operation.locks(&volume.name));
        let copy = task.node_id.as_ref().and_then(|node| volume.copy_on(node));
        copy.is_some_and(|copy| copy.is_superseded) && !is_moving && !volume.is_folder()
    };
    spec::data_mounts(task).any(|mount| draft.local_volume(&mount.name).is_some_and(is_superseded))
}

fn evidence(draft: &Draft<'_>) -> BTreeMap<String, Evidence> {
    let known = draft
        .local_volumes()
        .map(|volume| (volume.name.clone(), Evidence::default()));
    let mut all: BTreeMap<String, Evidence> = known.collect();
    let is_unstored = !draft.stores_local_volumes();
    for task in draft
        .mounting_tasks()
        .filter(|task| task.is_wanted() || !task.status.state.is_final() || is_unstored)
    {
        for mount in mounts(draft, task) {
            let evidence = all.entry(mount.name.clone()).or_default();
            if task.status.state >= TaskState::Assigned {
                evidence.uses.push((task.clone(), mount));
            }
        }
    }
    // A service that adopts an anonymous volume has no task with that mount yet, and its first one must be placed at the files.
    let of_services = LazyCell::new(|| {
        let services = draft.services();
        let names = services
            .iter()
            .flat_map(|service| service.spec.task_template.volumes());
        names.map(str::to_owned).collect::<BTreeSet<String>>()
    });
    for node in draft.nodes() {
        let names: Vec<&String> = match copies::inventory(draft, node) {
            Some(inventory) => {
                let volumes = inventory.volumes.iter();
                let tracked = volumes.filter(|(name, entry)| {
                    !entry.is_anonymous || all.contains_key(*name) || of_services.contains(*name)
                });
                tracked.map(|(name, _)| name).collect()
            }
            None => node.description.volumes.iter().flatten().collect(),
        };
        for name in names {
            all.entry(name.clone()).or_default().nodes.insert(node.id.clone());
        }
    }
    for evidence in all.values_mut() {
        // Of twins that are both in use, the first one becomes the volume: that of a service, and of the oldest.
        // Of tasks that were replaced, the newest has the newest data.
        evidence.uses.sort_by_key(|(task, _)| {
            let replaced = (!task.is_wanted()).then_some(Reverse(task.meta.created_at));
            (task.is_standalone(), replaced, task.meta.created_at)
        });
    }
    all
}

/// Notes a placed task's use of a volume or folder.
fn record(draft: &Draft<'_>, volume: &mut LocalVolume, task: &Task, mount: &DataMount) {
    let Some(node) = &task.node_id else { return };
    let is_known = volume.copy_on(node).is_some();
    let is_used = match mount.is_folder() {
        true => has_folder(draft, task),
        false => !task.status.state.is_final(),
    };
    if !is_known && (!is_used || draft.node(node).is_none() || data_disks::may_have_left(draft, volume, node))
    {
        return;
    }

    // A restore has brought a lost container's folder to another board, and the container is about to follow.
    if draft.host_state(task) != HostState::Present && users::has_folder_elsewhere(draft, volume, task, mount)
    {
        return;
    }

    let copy = volume.copy_entry(node, &draft.node_name(node));
    if is_used && copy.contents == Contents::Empty && (mount.is_writable || mount.is_folder()) {
        copy.contents = Contents::Files;
    }
    // Without a stored volume, only a service's earlier tasks tell which twin has its data.
    let is_only_record = || {
        let service = draft.service(&task.service_id);
        service.is_some_and(|service| sharing(draft, service, mount) == Sharing::Single)
            && !draft.stores_local_volumes()
    };
    if (task.is_wanted() || is_only_record()) && (is_used || !mount.is_folder()) {
        users::record(draft, volume, task, mount);
    }
}

/// True if a task's folders exist on its board, or may have been used there. A task that is rejected for a missing folder has to try other boards.
fn has_folder(draft: &Draft<'_>, task: &Task) -> bool {
    let is_temporary = task
        .origin
        .standalone
        .as_ref()
        .is_some_and(|container| container.auto_remove);
    let is_prepared = (TaskState::Ready..=TaskState::Failed).contains(&task.status.state);
    !is_temporary && task.is_wanted() && (is_prepared || draft.host_state(task) != HostState::Present)
}
