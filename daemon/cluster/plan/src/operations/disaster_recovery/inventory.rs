//! What a saved cluster had, matched with its snapshots.

use super::store::RecoveryInput;
use crate::draft::Draft;
use crate::local_volumes;
use crate::operations::backups::apps::all_groups;
use management::{LostImage, LostVolume, Recovery, is_of_rehearsal};
use model::{
    Contents, LocalCopy, LocalVolume, Meta, Mount, NodeId, Service, Snapshot, SnapshotTag, VolumeBackup,
    VolumeUser, first_names, is_being_filled, last_moment,
};
use std::collections::{BTreeMap, BTreeSet};

pub(super) struct Inventory {
    pub recovery: Recovery,
    /// The local volumes, with the anonymous volumes of standalone containers.
    pub volumes: Vec<LocalVolume>,
    /// The services. Standalone containers name their anonymous volumes, whose names would change with a container's ID.
    pub services: Vec<Service>,
}

pub(super) fn take(draft: &Draft<'_>, input: &RecoveryInput) -> Inventory {
    let apps = crate::apps::all(draft);
    let mut inventory = Inventory {
        recovery: Recovery {
            apps: apps
                .keys()
                .filter(|name| !draft.app(name).spec.is_stopped)
                .cloned()
                .collect(),
            ..Recovery::default()
        },
        volumes: draft.local_volumes().map(|volume| (**volume).clone()).collect(),
        services: draft
            .services()
            .iter()
            .map(|service| (**service).clone())
            .collect(),
    };
    let chooser = Chooser::new(draft, input, &mut inventory.recovery);
    if !input.is_same_card {
        inventory.name_anonymous_volumes(draft, input);
    }
    for volume in inventory
        .volumes
        .iter()
        .filter(|volume| !is_of_rehearsal(&volume.name))
    {
        for copy in volume.copies.iter().filter(|copy| copy.has_data()) {
            chooser.add_copy(&mut inventory.recovery, volume, copy);
        }
    }
    for volume in draft
        .volumes()
        .filter(|volume| !volume.is_new && !is_being_filled(&volume.spec.name))
    {
        let from = volume
            .writer
            .as_ref()
            .or(volume.copies.first().map(|copy| &copy.node));
        let name = &volume.spec.name;
        chooser.add(
            &mut inventory.recovery,
            name,
            &from.cloned().unwrap_or_default(),
            chooser.of_primary(name, &|_| true),
            false,
        );
    }
    inventory.add_images(input);
    inventory.note_others(draft, input);
    // The app with the least data runs first.
    let mut sizes: BTreeMap<Vec<String>, u64> = BTreeMap::new();
    for volume in &inventory.recovery.volumes {
        let size = sizes.entry(volume.apps.clone()).or_default();
        *size = size.saturating_add(volume.backup.bytes);
    }
    inventory.recovery.volumes.sort_by_cached_key(|one| {
        (
            one.apps.is_empty(),
            sizes.get(&one.apps).copied(),
            one.apps.clone(),
            one.is_twin,
        )
    });
    inventory
}

impl Inventory {
    fn name_anonymous_volumes(&mut self, draft: &Draft<'_>, input: &RecoveryInput) {
        for snapshot in input.snapshots.iter().rev() {
            let mounted = snapshot
                .tag(SnapshotTag::Mounted)
                .and_then(|tag| tag.split_once('='));
            let Some(((id, target), name)) = mounted.zip(snapshot.volume()) else {
                continue;
            };
            let service = self.services.iter_mut().find(|service| service.id.as_str() == id);
            let node = draft.tasks_of(&id.into()).find_map(|task| task.node_id.clone());
            let Some((service, node)) = service
                .zip(node)
                .filter(|_| self.volumes.iter().all(|known| known.name != name))
            else {
                continue;
            };
            let container = service.spec.task_template.container_spec.get_or_insert_default();
            let mounts = container.mounts.get_or_insert_default();
            mounts.retain(|mount| mount.target.as_deref() != Some(target));
            mounts.push(Mount {
                kind: Some("volume".to_owned()),
                source: Some(name.to_owned()),
                target: Some(target.to_owned()),
                ..Mount::default()
            });
            let mut volume = LocalVolume {
                name: name.to_owned(),
                meta: Meta::new(draft.now),
                ..LocalVolume::default()
            };
            let copy = volume.copy_entry(&node, &draft.node_name(&node));
            copy.contents = Contents::Files;
            copy.users.insert(VolumeUser::of_container(
                &service.spec.name,
                container.labels.as_ref(),
            ));
            self.volumes.push(volume);
        }
    }

    fn add_images(&mut self, input: &RecoveryInput) {
        for image in &input.images {
            let name = &image.name;
            let is_its = |one: &&Snapshot| {
                one.image() == Some(name)
                    && one.tag(SnapshotTag::Image) == Some(&image.image)
                    && one.is_whole()
            };
            match input.snapshots.iter().rfind(is_its) {
                Some(snapshot) => self.recovery.images.push(LostImage {
                    name: name.clone(),
                    digest: image.digest.clone(),
                    snapshot: snapshot.id.clone(),
                }),
                None => self
                    .recovery
                    .missing
                    .push(format!("image {name} has no backup: build or load it again")),
            }
        }
    }

    /// Names the backups of volumes that the saved cluster did not have.
    fn note_others(&mut self, draft: &Draft<'_>, input: &RecoveryInput) {
        let is_known = |name: &str| {
            self.volumes.iter().any(|volume| volume.name == name) || draft.volume_named(name).is_some()
        };
        let others = input
            .snapshots
            .iter()
            .filter_map(Snapshot::volume)
            .filter(|name| !is_known(name) && !is_being_filled(name));
        let others = Vec::from_iter(others.map(str::to_owned).collect::<BTreeSet<_>>());
        self.recovery.missing.extend((!others.is_empty()).then(|| {
            format!("volumes that the saved cluster no longer used ({}): bramble restore --volume brings one back", first_names(&others))
        }));
    }
}

/// Chooses the snapshot of each copy.
struct Chooser<'a> {
    input: &'a RecoveryInput,
    /// The snapshots of the last moment of each group of apps.
    moments: BTreeMap<String, &'a Snapshot>,
    /// The apps that wait for each volume.
    apps: BTreeMap<String, Vec<String>>,
    /// The app of each service and container.
    users: BTreeMap<String, String>,
}

impl<'a> Chooser<'a> {
    fn new(draft: &Draft<'_>, input: &'a RecoveryInput, recovery: &mut Recovery) -> Self {
        let all: Vec<&Snapshot> = input.snapshots.iter().collect();
        let users = draft
            .services()
            .into_iter()
            .map(|service| (service.spec.name.clone(), service.app().to_owned()));
        let mut chooser = Self {
            input,
            moments: BTreeMap::new(),
            apps: BTreeMap::new(),
            users: users.collect(),
        };
        for group in all_groups(draft) {
            let names: Vec<String> = group.iter().map(|app| app.name.clone()).collect();
            let mut volumes = Vec::from_iter(
                group
                    .into_iter()
                    .flat_map(|app| app.volumes)
                    .collect::<BTreeSet<_>>(),
            );
            chooser
                .apps
                .extend(volumes.iter().map(|volume| (volume.clone(), names.clone())));
            volumes.retain(|name| all.iter().any(|one| one.volume() == Some(name)));
            match last_moment(&all, &volumes) {
                Some(snapshots) => chooser.moments.extend(volumes.into_iter().zip(snapshots)),
                None if volumes.len() > 1 => recovery.missing.push(format!(
                    "a backup of {} at one moment: its volumes are from their last backups, and may not match",
                    first_names(&names)
                )),
                None => {}
            }
        }
        // Caches and the volumes of global services are in no group, but a task that started early would create them empty.
        for service in draft.services() {
            let mounts = draft
                .tasks_of(&service.id)
                .flat_map(|task| local_volumes::mounts(draft, task));
            for mount in mounts {
                let apps = chooser.apps.entry(mount.name.clone()).or_default();
                if !apps.iter().any(|app| app == service.app()) {
                    apps.push(service.app().to_owned());
                }
            }
        }
        chooser
    }

    /// The last whole snapshot of a volume that `fits`, or else the last one that does.
    fn last(&self, name: &str, fits: &dyn Fn(&Snapshot) -> bool) -> Option<&'a Snapshot> {
        let fitting = || {
            self.input
                .snapshots
                .iter()
                .rev()
                .filter(|one| one.volume() == Some(name) && fits(one))
        };
        fitting().find(|one| one.is_whole()).or_else(|| fitting().next())
    }

    fn of_primary(&self, name: &str, fits: &dyn Fn(&Snapshot) -> bool) -> Option<&'a Snapshot> {
        self.moments
            .get(name)
            .copied()
            .or_else(|| self.last(name, &|one| !one.twin && fits(one)))
    }

    fn add_copy(&self, recovery: &mut Recovery, volume: &LocalVolume, copy: &LocalCopy) {
        let (name, board) = (&volume.name, &copy.board);
        if volume.is_folder() || copy.contents == Contents::Device {
            let is_in_use = copy.users.iter().any(|user| self.app_of(user).is_some());
            if is_in_use && !(self.input.is_same_card && copy.node == self.input.me) {
                recovery.missing.push(format!("{} of {board}, as backups don't have it: docker service ps shows how its services continue", volume.title()));
            }
            return;
        }
        let is_twin = volume.primary() != Some(copy);
        // Earlier releases do not mark the backups of twins.
        let is_of_twin = |one: &Snapshot| {
            volume
                .copies
                .iter()
                .any(|other| other.node != copy.node && other.has_data() && other.board == one.host)
        };
        let snapshot = match is_twin {
            true => self.last(name, &|one| one.host == *board),
            false => self.of_primary(name, &|one| !is_of_twin(one)),
        };
        let Some(added) = self.add(recovery, name, &copy.node, snapshot, is_twin) else {
            return;
        };
        added.disk.clone_from(&copy.data_disk);
        if added.apps.is_empty() {
            added.apps = Vec::from_iter(
                copy.users
                    .iter()
                    .filter_map(|user| self.app_of(user))
                    .collect::<BTreeSet<_>>(),
            );
        }
    }

    fn app_of(&self, user: &VolumeUser) -> Option<String> {
        match user {
            VolumeUser::Service(name, _) | VolumeUser::Container(name) => self.users.get(name).cloned(),
            VolumeUser::Project(name) => self.users.values().find(|app| *app == name).cloned(),
        }
    }

    fn add<'r>(
        &self,
        recovery: &'r mut Recovery,
        name: &str,
        from: &NodeId,
        snapshot: Option<&Snapshot>,
        is_twin: bool,
    ) -> Option<&'r mut LostVolume> {
        let problem = match snapshot {
            _ if self.input.without.iter().any(|skipped| skipped == name) => {
                format!("volume {name} was skipped: bramble restore --volume {name} brings it back")
            }
            None => {
                format!("volume {name} has no backup: bramble volume start-empty {name} continues without it")
            }
            Some(snapshot) => {
                recovery.missing.extend(
                    snapshot
                        .defect()
                        .map(|defect| format!("a complete backup of {name}: the restored one is {defect}")),
                );
                recovery.volumes.push(LostVolume {
                    name: name.to_owned(),
                    from: from.clone(),
                    apps: self.apps.get(name).cloned().unwrap_or_default(),
                    is_twin,
                    backup: VolumeBackup {
                        time: snapshot.timestamp(),
                        snapshot: snapshot.id.clone(),
                        bytes: snapshot.size,
                        repository: self.input.repository.clone(),
                    },
                    ..LostVolume::default()
                });
                return recovery.volumes.last_mut();
            }
        };
        if !recovery.missing.contains(&problem) {
            recovery.missing.push(problem);
        }
        None
    }
}
