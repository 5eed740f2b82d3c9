//! The anonymous volumes of an app. The store has no objects for them: the leader knows them from specs, and from the boards' backups.

use super::data::is_gone;
use crate::draft::Draft;
use jiff::SignedDuration;
use management::{App, AppAnonymousVolume, AppVolume};
use model::{
    BackupPlace, Contents, InventoryEntry, Mount, MountPoint, NodeId, Service, Task, TaskState, VolumeBackup,
    anonymous_volume_name, container_id, path_parts,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// A board's clock may be so far from the leader's.
const SKEW: SignedDuration = SignedDuration::from_mins(1);

/// An anonymous volume, with its last complete backup at one place.
pub(crate) struct AnonymousVolume {
    pub mounted: MountPoint,
    pub name: String,
    pub node: NodeId,
    pub backup: Option<VolumeBackup>,
}

impl AnonymousVolume {
    /// True if its board reports that it has no files.
    pub(crate) fn is_empty(&self, draft: &Draft<'_>) -> bool {
        let inventory = draft.reports.inventories.get(&self.node);
        let entry = inventory.and_then(|inventory| inventory.volumes.get(&self.name));
        entry.is_some_and(|entry| entry.contents == Contents::Empty)
    }
}

/// The mounts in a member's spec.
pub(crate) fn mounts(member: &Service) -> impl Iterator<Item = &Mount> {
    let container = member.spec.task_template.container_spec.iter();
    container.flat_map(|container| container.mounts.iter().flatten())
}

/// True if a mount is at this path, however the two are spelled.
pub(crate) fn is_at(mount: &Mount, target: &str) -> bool {
    path_parts(mount.target.as_deref().unwrap_or_default()) == path_parts(target)
}

/// The paths at which a member has anonymous volumes: by its spec, or by its image, as a backup has found.
pub(crate) fn targets(app: &App, member: &Service) -> BTreeSet<String> {
    let declared = mounts(member).filter(|mount| {
        let driver = mount
            .volume_options
            .as_ref()
            .and_then(|options| options.driver_config.as_ref());
        mount.kind.as_deref() == Some("volume")
            && mount.source.as_deref().unwrap_or_default().is_empty()
            && driver.is_none_or(|driver| driver.options.iter().all(model::Labels::is_empty))
    });
    let recorded = app.anonymous_backups.iter().map(|one| &one.mounted);
    let recorded = recorded.filter(|point| point.member == member.spec.name);
    declared
        .filter(|mount| !recorded.clone().any(|point| is_at(mount, &point.target)))
        .filter_map(|mount| mount.target.clone())
        .chain(recorded.clone().map(|point| point.target.clone()))
        .collect()
}

/// True if a member's anonymous volumes are data of its app. Those of a job, of several replicas or of a cache have no one successor.
pub(crate) fn are_data(draft: &Draft<'_>, member: &Service) -> bool {
    member.standalone.is_some()
        || member.spec.replicas().is_some_and(|replicas| replicas <= 1)
            && draft.label_options(&member.id).volume_affinity != Some(false)
}

/// The tasks of a member that have their volumes.
pub(crate) fn prepared_tasks<'d>(
    draft: &'d Draft<'_>,
    member: &'d Service,
) -> impl Iterator<Item = &'d Arc<Task>> {
    let is_prepared =
        |task: &&Arc<Task>| (TaskState::Ready..=TaskState::Running).contains(&task.status.state);
    draft
        .tasks_of(&member.id)
        .filter(|task| task.is_wanted())
        .filter(is_prepared)
}

/// The anonymous volumes that may be a task's: those that its board made while the task started.
pub(crate) fn candidates<'d>(draft: &'d Draft<'_>, task: &Task) -> impl Iterator<Item = &'d InventoryEntry> {
    named_candidates(draft, task).map(|(_, volume)| volume)
}

/// The same, with their names.
pub(crate) fn named_candidates<'d>(
    draft: &'d Draft<'_>,
    task: &Task,
) -> impl Iterator<Item = (&'d String, &'d InventoryEntry)> {
    let (made, started) = (task.made_at(), task.status.timestamp);
    let inventory = task
        .node_id
        .as_ref()
        .and_then(|node| draft.reports.inventories.get(node));
    let volumes = inventory.into_iter().flat_map(|inventory| &inventory.volumes);
    volumes.filter(move |(_, volume)| {
        let is_of_start = |at| made.duration_since(at) < SKEW && started.duration_until(at) < SKEW;
        volume.is_anonymous && volume.created_at.is_none_or(is_of_start)
    })
}

/// The boards that may have anonymous volumes of an app.
pub(crate) fn boards(draft: &Draft<'_>, app: &str) -> BTreeSet<NodeId> {
    let (object, mut boards) = (draft.app(app), BTreeSet::new());
    for member in draft
        .members_of(app)
        .iter()
        .filter(|member| are_data(draft, member))
    {
        let is_known = !targets(&object, member).is_empty();
        let tasks =
            prepared_tasks(draft, member).filter(|task| is_known || candidates(draft, task).next().is_some());
        boards.extend(tasks.filter_map(|task| task.node_id.clone()));
    }
    boards
}

/// The anonymous volumes that are an app's data: for each mount point the last volume that was saved, else the task's present volume.
pub(crate) fn volumes(
    draft: &Draft<'_>,
    app: &App,
    members: &[Arc<Service>],
    place: BackupPlace,
) -> Vec<AnonymousVolume> {
    let mut all = Vec::new();
    for member in members.iter().filter(|member| are_data(draft, member)) {
        for target in targets(app, member) {
            let mounted = MountPoint {
                member: member.spec.name.clone(),
                target,
            };
            let saved = app.anonymous_backups_of(&mounted, place).into_iter().next();
            let saved = saved.or_else(|| app.anonymous_backups.iter().rfind(|one| one.mounted == mounted));
            let present = || {
                let task = prepared_tasks(draft, member).next()?;
                let name = anonymous_volume_name(&container_id(&task.id), &mounted.target);
                Some((name, task.node_id.clone()?))
            };
            let found = saved
                .map(|one| (one.name.clone(), one.node.clone()))
                .or_else(present);
            all.extend(found.map(|(name, node)| AnonymousVolume {
                backup: saved.and_then(|one| one.at(place)).cloned(),
                mounted,
                name,
                node,
            }));
        }
    }
    all
}

/// The same for an app's status, without the volumes that the store tracks because a container names them.
pub(super) fn statuses(draft: &Draft<'_>, app: &App, members: &[Arc<Service>]) -> Vec<AppAnonymousVolume> {
    let status = |one: AnonymousVolume| {
        let backup = |place, index: usize| {
            app.anonymous_backups_of(&one.mounted, place)
                .get(index)?
                .at(place)
                .cloned()
        };
        let (second_backup, replaced_backup) =
            (backup(BackupPlace::Second, 0), backup(BackupPlace::First, 1));
        AppAnonymousVolume {
            volume: AppVolume {
                name: one.name,
                boards: vec![draft.node_name(&one.node)],
                is_lost: is_gone(draft, &one.node),
                last_backup: one.backup,
                second_backup,
                ..AppVolume::default()
            },
            mounted: one.mounted,
            replaced_backup,
        }
    };
    let is_named = |name: &str| {
        members
            .iter()
            .any(|member| member.spec.task_template.mounts_volume(name))
            && draft.local_volume(name).is_some()
    };
    let all = volumes(draft, app, members, BackupPlace::First).into_iter();
    all.filter(|one| !is_named(&one.name)).map(status).collect()
}
