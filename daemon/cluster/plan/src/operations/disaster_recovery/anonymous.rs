//! Anonymous volumes in a saved cluster. Only their snapshots' tags say who used them.

use crate::apps::anonymous::{are_data, is_at, mounts};
use crate::draft::Draft;
use model::{
    Contents, LocalVolume, Meta, Mount, MountPoint, NodeId, Service, Snapshot, SnapshotTag, VOLUMES_PATH,
    VolumeUser, first_names, is_anonymous_name, is_being_filled,
};
use std::collections::{BTreeMap, BTreeSet};

/// A cluster's snapshots, in which the anonymous volumes of services have the names under which they come back.
pub(super) struct Listing {
    /// The oldest first.
    pub snapshots: Vec<Snapshot>,
    /// The name in the repository of each snapshot that was renamed, by its ID.
    pub sources: BTreeMap<String, String>,
}

impl Listing {
    pub fn new(draft: &Draft<'_>, all: &[Snapshot]) -> Self {
        let (mut snapshots, mut sources) = (all.to_vec(), BTreeMap::new());
        for snapshot in &mut snapshots {
            let point = mount_point(snapshot).filter(|point| can_be_named(draft, point));
            if let Some((point, source)) = point.zip(snapshot.volume()) {
                sources.insert(snapshot.id.clone(), source.to_owned());
                snapshot.path = format!("{VOLUMES_PATH}{}", point.volume_name());
            }
        }
        Self { snapshots, sources }
    }
}

fn mount_point(snapshot: &Snapshot) -> Option<MountPoint> {
    MountPoint::parse(snapshot.tag(SnapshotTag::Anonymous)?)
}

/// True if the service has the volume's name already, or can get it. Several tasks would share a named volume.
fn can_be_named(draft: &Draft<'_>, point: &MountPoint) -> bool {
    let service = draft.service_named(&point.member);
    let Some(service) = service.filter(|one| one.standalone.is_none() && are_data(draft, one)) else {
        return false;
    };
    let name = point.volume_name();
    match mounts(service).find(|mount| is_at(mount, &point.target)) {
        Some(mount) if mount.kind.as_deref() != Some("volume") => false,
        Some(mount) if !mount.is_anonymous() => mount.source.as_ref() == Some(&name),
        _ => {
            model::check_volume_name(&name).is_ok()
                && draft.local_volume(&name).is_none()
                && draft.volume_named(&name).is_none()
        }
    }
}

/// An anonymous volume that is in use.
pub(super) struct Anonymous {
    /// The name under which it comes back.
    pub name: String,
    /// The app of its user.
    pub app: String,
    /// Its service or container.
    pub user: model::ServiceId,
    target: String,
    node: NodeId,
}

/// The anonymous volumes of the saved services, and with `of_containers` those of standalone containers.
pub(super) fn in_use(draft: &Draft<'_>, listing: &Listing, of_containers: bool) -> Vec<Anonymous> {
    let mut all: Vec<Anonymous> = Vec::new();
    for snapshot in listing.snapshots.iter().rev() {
        let found = match listing.sources.contains_key(&snapshot.id) {
            true => of_service(draft, snapshot),
            false => of_container(draft, snapshot).filter(|_| of_containers),
        };
        let is_new = |one: &Anonymous| {
            draft.local_volume(&one.name).is_none()
                && draft.volume_named(&one.name).is_none()
                && all.iter().all(|other| other.name != one.name)
        };
        let found = found.filter(is_new);
        all.extend(found);
    }
    all
}

fn of_service(draft: &Draft<'_>, snapshot: &Snapshot) -> Option<Anonymous> {
    let point = mount_point(snapshot)?;
    let service = draft.service_named(&point.member)?;
    let mut wanted = draft.tasks_of(&service.id).filter(|task| task.is_wanted());
    let saver = draft
        .nodes()
        .max_by_key(|node| node.description.hostname == snapshot.host);
    let node = wanted.find_map(|task| task.node_id.clone());
    Some(Anonymous {
        name: snapshot.volume()?.to_owned(),
        app: service.app().to_owned(),
        user: service.id.clone(),
        target: point.target,
        node: node.or(saver.map(|node| node.id.clone()))?,
    })
}

fn of_container(draft: &Draft<'_>, snapshot: &Snapshot) -> Option<Anonymous> {
    let (id, target) = snapshot.tag(SnapshotTag::Mounted)?.split_once('=')?;
    let container = draft.service(&id.into())?;
    let node = draft
        .tasks_of(&container.id)
        .find_map(|task| task.node_id.clone());
    Some(Anonymous {
        name: snapshot.volume()?.to_owned(),
        app: container.app().to_owned(),
        user: container.id.clone(),
        target: target.to_owned(),
        node: node?,
    })
}

impl Anonymous {
    /// Makes its user mount it by name, so that the user waits for it as for any lost volume. Returns the volume for the store.
    pub fn name_in(&self, draft: &Draft<'_>, user: &mut Service) -> LocalVolume {
        let container = user.spec.task_template.container_spec.get_or_insert_default();
        let mounts = container.mounts.get_or_insert_default();
        let old = mounts.extract_if(.., |mount| is_at(mount, &self.target)).last();
        mounts.push(Mount {
            kind: Some("volume".to_owned()),
            source: Some(self.name.clone()),
            target: Some(self.target.clone()),
            read_only: old.and_then(|mount| mount.read_only),
            ..Mount::default()
        });
        let mut volume = LocalVolume {
            name: self.name.clone(),
            meta: Meta::new(draft.now),
            ..LocalVolume::default()
        };
        let copy = volume.copy_entry(&self.node, &draft.node_name(&self.node));
        let name = &user.spec.name;
        if user.standalone.is_some() {
            copy.contents = Contents::Files;
            copy.users
                .insert(VolumeUser::of_container(name, container.labels.as_ref()));
        } else {
            // Even a board that has survived has no volume of the new name.
            copy.contents = Contents::Missing;
            copy.users.insert(VolumeUser::Service(name.clone(), None));
        }
        volume
    }
}

/// The programs that may have used an anonymous volume, as a phrase; none if they were removed.
fn users(draft: &Draft<'_>, snapshot: &Snapshot) -> Option<String> {
    if let Some(point) = mount_point(snapshot) {
        let service = draft.service_named(&point.member)?;
        let is_service = service.standalone.is_none();
        return is_service.then(|| format!("service {} (at {})", point.member, point.target));
    }
    if snapshot.tag(SnapshotTag::Mounted).is_some() {
        return None;
    }
    // Earlier releases only name the app, and the earliest ones name nothing.
    let Some(app) = snapshot.tag(SnapshotTag::App) else {
        return Some("programs that their backups don't name".to_owned());
    };
    let members = draft.members_of(app);
    let names = Vec::from_iter(members.iter().map(|member| member.spec.name.clone()));
    (!names.is_empty()).then(|| format!("app {app} (services: {})", first_names(&names)))
}

/// Names the volumes that have backups, and that the restore leaves out because the saved cluster does not list them.
pub(super) fn left_out(draft: &Draft<'_>, listing: &Listing, is_known: &dyn Fn(&str) -> bool) -> Vec<String> {
    let (mut seen, mut unused) = (BTreeSet::new(), BTreeSet::new());
    let mut by_users: BTreeMap<String, Vec<&Snapshot>> = BTreeMap::new();
    for snapshot in listing.snapshots.iter().rev() {
        let other = snapshot
            .volume()
            .filter(|name| !is_known(name) && !is_being_filled(name));
        let Some(name) = other.filter(|name| seen.insert(*name)) else {
            continue;
        };
        match users(draft, snapshot).filter(|_| is_anonymous_name(name)) {
            Some(users) => by_users.entry(users).or_default().push(snapshot),
            // Its container has survived with its board.
            None if of_container(draft, snapshot).is_some() => {}
            None => drop(unused.insert(name.to_owned())),
        }
    }
    let anonymous = by_users.into_iter().map(|(users, newest_first)| {
        let names = Vec::from_iter(newest_first.iter().map(|one| one.subject().to_owned()));
        format!(
            "anonymous volumes of {users}, the newest first ({}): new tasks start on empty ones. \
             bramble restore --volume VOLUME --as NAME brings one back, for the service to mount",
            first_names(&names)
        )
    });
    let unused = (!unused.is_empty()).then(|| {
        format!(
            "volumes that the saved cluster no longer used ({}): bramble restore --volume brings one back",
            first_names(&Vec::from_iter(unused))
        )
    });
    anonymous.chain(unused).collect()
}
