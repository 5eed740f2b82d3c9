//! Which program has its data in which copy.

use crate::draft::Draft;
use model::{LocalCopy, LocalVolume, Service, Task, VolumeUser};
use spec::DataMount;

/// Users of one copy beyond which those that are no service any more are forgotten.
const MAX_USERS: usize = 256;

/// The way in which the tasks of a service use a volume.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Sharing {
    /// One task at a time has it, and needs its data.
    Single,
    /// Several replicas have a copy on each board, and each prefers the one that its slot had.
    Replicas,
    /// Its tasks don't follow it: those of a global service, standalone containers, and services without volume affinity.
    Unbound,
}

fn has_affinity(draft: &Draft<'_>, service: &Service) -> bool {
    let of_cluster = || {
        draft
            .cluster()
            .is_none_or(|cluster| model::settings::VOLUME_AFFINITY.get(&cluster.spec) != Some(false))
    };
    draft
        .label_options(&service.id)
        .volume_affinity
        .unwrap_or_else(of_cluster)
}

/// True of a service whose tasks take whatever volume their board has under a fixed name.
pub(super) fn is_per_board(draft: &Draft<'_>, service: &Service) -> bool {
    service.standalone.is_none() && !(has_affinity(draft, service) && is_one_at_a_time(service))
}

pub(crate) fn sharing(draft: &Draft<'_>, service: &Service, mount: &DataMount) -> Sharing {
    if !has_affinity(draft, service) || service.standalone.is_some() || service.spec.is_global() {
        return Sharing::Unbound;
    }
    match is_one_at_a_time(service) || mount.is_of_slot {
        true => Sharing::Single,
        false => Sharing::Replicas,
    }
}

fn is_one_at_a_time(service: &Service) -> bool {
    let job = service
        .spec
        .mode
        .replicated_job
        .map(|job| job.max_concurrent.unwrap_or(1));
    service.spec.replicas().or(job).is_some_and(|tasks| tasks <= 1)
}

/// The user that a task counts as; none for a task of a global service.
pub(crate) fn user(service: &Service, task: &Task, mount: &DataMount) -> Option<VolumeUser> {
    let name = &service.spec.name;
    if service.standalone.is_some() {
        let labels = task
            .spec
            .container_spec
            .as_ref()
            .and_then(|spec| spec.labels.as_ref());
        // A new container finds a volume by its name alone.
        return mount.is_folder().then(|| VolumeUser::of_container(name, labels));
    }
    let slot = task.slot?;
    let is_single = is_one_at_a_time(service) || mount.is_of_slot;
    Some(VolumeUser::Service(name.clone(), (!is_single).then_some(slot)))
}

/// True of a standalone container whose folder is on another board than the container.
pub(super) fn has_folder_elsewhere(
    draft: &Draft<'_>,
    volume: &LocalVolume,
    task: &Task,
    mount: &DataMount,
) -> bool {
    let container = draft.service(&task.service_id).filter(|_| task.is_standalone());
    let user = container.and_then(|container| user(container, task, mount));
    let copy = user.and_then(|user| volume.copy_of(&user));
    copy.is_some_and(|copy| task.node_id.as_ref() != Some(&copy.node))
}

/// True of a service that had one task at a time.
pub(super) fn is_single(user: &VolumeUser) -> bool {
    matches!(user, VolumeUser::Service(_, None))
}

/// True if a service that exists has its data in the copy.
pub(super) fn is_of_service(draft: &Draft<'_>, copy: &LocalCopy) -> bool {
    let mut names = copy.users.iter().filter_map(VolumeUser::service);
    names.any(|name| draft.service_named(name).is_some())
}

/// The same for any copy.
pub(super) fn has_service(draft: &Draft<'_>, volume: &LocalVolume) -> bool {
    volume.copies.iter().any(|copy| is_of_service(draft, copy))
}

/// The copy with the data of a service that has one task now. If it had several, the copy from before it was scaled up comes first.
pub(super) fn copy_of_single<'v>(
    volume: &'v LocalVolume,
    name: &str,
    slot: Option<u64>,
) -> Option<&'v LocalCopy> {
    let was_used =
        |copy: &&LocalCopy| copy.has_data() && copy.users.iter().any(|user| user.service() == Some(name));
    let of = |slot| volume.copy_of(&VolumeUser::Service(name.to_owned(), slot));
    of(None)
        .or_else(|| volume.chosen_copy().filter(was_used))
        .or_else(|| of(slot))
        .or_else(|| volume.copies.iter().find(was_used))
}

/// Notes that a wanted task has its data in the copy on its board.
pub(super) fn record(draft: &Draft<'_>, volume: &mut LocalVolume, task: &Task, mount: &DataMount) {
    let (Some(service), Some(node)) = (draft.service(&task.service_id), &task.node_id) else {
        return;
    };
    let name = &service.spec.name;
    let is_single = sharing(draft, service, mount) == Sharing::Single;
    let own = copy_of_single(volume, name, task.slot).filter(|_| is_single);
    // Such a task has to leave: its data is elsewhere.
    if own.is_some_and(|own| own.node != *node) || !volume.copy_on(node).is_some_and(LocalCopy::has_data) {
        return;
    }
    let needs_one = is_single || service.standalone.is_some();
    if needs_one && !volume.is_folder() && volume.chosen_copy().is_none() {
        volume.chosen = Some(node.clone());
    }
    let Some(user) = user(service, task, mount) else {
        return;
    };
    if volume.copy_of(&user).is_some_and(|copy| copy.node == *node) {
        return;
    }
    let is_outdated = |other: &VolumeUser| {
        other.service() == Some(name) && (self::is_single(other) || self::is_single(&user))
    };
    for copy in &mut volume.copies {
        copy.users.retain(|other| !is_outdated(other));
        if copy.users.len() >= MAX_USERS {
            let exists = |name: &str| draft.service_named(name).is_some();
            copy.users.retain(|other| other.service().is_some_and(exists));
        }
    }
    volume.assign(user, node, &draft.node_name(node));
}
