//! The volumes and folders that an app's programs can't do without.

use super::scope;
use crate::draft::Draft;
use crate::local_volumes::{self, Sharing};
use crate::new_task;
use model::{Contents, LocalCopy, NodeId, NodeState, ReplicatedVolume, Service, Task, VolumeBackup};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The data of an app.
#[derive(Default)]
pub(crate) struct AppData {
    /// Its local volumes, and the folders that it writes to.
    pub local: Vec<LocalData>,
    pub replicated: Vec<Arc<ReplicatedVolume>>,
    /// The names of the volumes and folders that a program of the app can write to.
    pub written: BTreeSet<String>,
}

impl AppData {
    /// True if the app can write to a volume, or to any part of a folder.
    pub(crate) fn is_written(&self, name: &str) -> bool {
        self.written
            .iter()
            .any(|written| model::data_overlaps(written, name))
    }

    /// The names of the volumes and folders that backups save, sorted.
    pub(crate) fn saved_volumes(&self) -> Vec<String> {
        let is_saved = |local: &&LocalData| local.is_saved && local.copy.is_some();
        let local = self.local.iter().filter(is_saved).map(|local| &local.name);
        let used = self.replicated.iter().filter(|volume| !volume.is_new);
        let names: BTreeSet<&String> = local.chain(used.map(|volume| &volume.spec.name)).collect();
        names.into_iter().cloned().collect()
    }
}

/// A local volume or folder.
pub(crate) struct LocalData {
    pub name: String,
    /// The copy that the app uses; none until a task has created it.
    pub copy: Option<LocalCopy>,
    /// False of a folder, or a volume with `device`, that no app includes.
    pub is_saved: bool,
    pub last_backup: Option<VolumeBackup>,
    pub second_backup: Option<VolumeBackup>,
}

impl LocalData {
    pub(crate) fn is_folder(&self) -> bool {
        self.name.starts_with('/')
    }

    /// `volume db` or `folder /srv/db`.
    pub(crate) fn title(&self) -> String {
        let noun = if self.is_folder() { "folder" } else { "volume" };
        format!("{noun} {}", self.name)
    }

    /// The copy, if it had files that no board can reach now. A volume that has failed the check at the mount is
    /// not lost while its board is there: a restore replaces it in place.
    pub(crate) fn lost_copy(&self, draft: &Draft<'_>) -> Option<&LocalCopy> {
        let copy = self.copy.as_ref().filter(|copy| copy.has_data());
        copy.filter(|copy| copy.is_unavailable() && copy.mismatch.is_none() || is_gone(draft, &copy.node))
    }
}

/// True of a board that is down, or was removed.
pub(crate) fn is_gone(draft: &Draft<'_>, node: &NodeId) -> bool {
    draft
        .node(node)
        .is_none_or(|node| node.status.state == NodeState::Down)
}

/// The boards that have a complete copy of a replicated volume.
pub(crate) fn complete_copies(volume: &ReplicatedVolume) -> impl Iterator<Item = &NodeId> {
    let nodes = volume.copies.iter().map(|copy| &copy.node);
    nodes.filter(|node| volume.is_in_step_on(node))
}

/// The other apps that mount a volume, sorted.
pub(crate) fn other_users(draft: &Draft<'_>, app: &str, volume: &str) -> Vec<String> {
    let services = draft.services();
    let users = services
        .iter()
        .filter(|service| service.app() != app && scope::mounts(draft, service, volume));
    let names: BTreeSet<&str> = users.map(|service| service.app()).collect();
    names.into_iter().map(str::to_owned).collect()
}

/// Caches, and the volumes that a global service has on each board, are left out.
pub(crate) fn of(draft: &Draft<'_>, members: &[Arc<Service>]) -> AppData {
    let (mut data, mut seen) = (AppData::default(), BTreeSet::new());
    for service in members {
        let sample = new_task::sample(draft, service);
        let wanted = draft.tasks_of(&service.id).filter(|task| task.is_wanted());
        for task in wanted.map(AsRef::as_ref).chain([&sample]) {
            let containers = task.spec.container_spec.iter();
            let mounts = containers.flat_map(|container| container.mounts.iter().flatten());
            let writable = mounts.filter(|mount| mount.read_only != Some(true));
            data.written
                .extend(writable.filter_map(|mount| mount.source.clone()));

            let replicated = task.spec.volumes().filter_map(|name| draft.volume_named(name));
            data.replicated.extend(
                replicated
                    .filter(|volume| seen.insert(volume.spec.name.clone()))
                    .cloned(),
            );
            for mount in local_volumes::mounts(draft, task) {
                // Its name may differ from the source, which can be a template.
                data.written.extend(mount.is_writable.then(|| mount.name.clone()));

                let is_cache = service.standalone.is_none()
                    && local_volumes::sharing(draft, service, &mount) == Sharing::Unbound;
                let is_only_read = mount.is_folder()
                    && !mount.is_writable
                    && !scope::choice(service).included.contains(&mount.name);
                if !is_cache && !is_only_read && seen.insert(mount.name.clone()) {
                    data.local.extend(local(draft, (service, task), &mount));
                }
            }
        }
    }
    data
}

/// None of a volume whose files are on a server.
fn local(
    draft: &Draft<'_>,
    (service, task): (&Service, &Task),
    mount: &spec::DataMount,
) -> Option<LocalData> {
    let volume = draft.local_volume(&mount.name);
    let copy = volume.and_then(|volume| {
        let own = local_volumes::user(service, task, mount).and_then(|user| volume.copy_of(&user));
        let usable = || volume.copies.iter().find(|copy| !copy.is_superseded);
        own.or_else(|| volume.home()).or_else(usable)
    });
    let is_optional = mount.is_folder() || copy.is_some_and(|copy| copy.contents == Contents::Device);
    let is_saved = !is_optional || scope::included(draft).contains(&mount.name);
    // The backup of another copy has another program's files.
    let is_primary = volume.and_then(|volume| volume.home()) == copy;
    copy.is_none_or(|copy| copy.contents != Contents::Remote)
        .then(|| LocalData {
            name: mount.name.clone(),
            copy: copy.cloned(),
            is_saved,
            last_backup: volume
                .and_then(|volume| volume.last_backup.clone())
                .filter(|_| is_primary && is_saved),
            second_backup: volume
                .and_then(|volume| volume.second_backup.clone())
                .filter(|_| is_primary && is_saved),
        })
}
