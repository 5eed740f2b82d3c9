//! The boards to which local volumes and folders bind a task.

use super::users::{Sharing, copy_of_single, is_single, sharing};
use crate::constraint_enforcer::can_hold;
use crate::draft::Draft;
use crate::volumes::is_placed;
use model::{Contents, LocalCopy, LocalVolume, Mismatch, NodeId, Service, Task, VolumeUser};
use spec::DataMount;
use std::sync::Arc;

/// A copy that matters for a task's placement.
#[derive(Clone, Debug)]
pub(crate) struct Anchor {
    pub(crate) volume: Arc<LocalVolume>,
    pub(crate) node: NodeId,
    /// The node's host name.
    pub(crate) board: String,
    pub(crate) contents: Contents,
    /// True if the board lacks the files.
    pub(crate) is_unavailable: bool,
    pub(crate) mismatch: Option<Mismatch>,
    /// The data disk that has the files, if the board lacks that disk.
    pub(crate) missing_disk: Option<String>,
}

/// Where a task may run by its data.
#[derive(Clone, Debug, Default)]
pub(crate) struct Binding {
    /// The copies that it needs. It waits if they are on different boards.
    pub(crate) required: Vec<Anchor>,
    /// Copies that are superseded or offline, which it would take for its volumes on those boards.
    pub(crate) forbidden: Vec<Anchor>,
    /// The board on which it should run if it can.
    pub(crate) preferred: Option<NodeId>,
}

impl Anchor {
    fn new(volume: &Arc<LocalVolume>, copy: &LocalCopy) -> Self {
        Self {
            volume: volume.clone(),
            node: copy.node.clone(),
            board: copy.board.clone(),
            contents: copy.contents,
            is_unavailable: copy.is_unavailable(),
            mismatch: copy.mismatch,
            missing_disk: copy
                .data_disk
                .clone()
                .filter(|_| copy.is_unavailable() && copy.mismatch.is_none()),
        }
    }
}

impl Binding {
    pub(crate) fn of(draft: &Draft<'_>, task: &Task) -> Self {
        let mut binding = Self::default();
        let guests = crate::shared_networks::guests_of(draft, &task.service_id);
        for task in [task].into_iter().chain(&guests) {
            // A board that has other files under a share's name can't mount the share.
            let shares = task.spec.volumes().filter(|name| draft.share(name).is_some());
            for volume in shares.filter_map(|name| draft.local_volume(name)) {
                let twins = volume.copies.iter().filter(|copy| copy.has_data());
                binding
                    .forbidden
                    .extend(twins.map(|copy| Anchor::new(volume, copy)));
            }

            for mount in spec::data_mounts(task).filter(|mount| draft.share(&mount.name).is_none()) {
                if let (Some(volume), Some(service)) =
                    (draft.local_volume(&mount.name), draft.service(&task.service_id))
                {
                    binding.add(draft, (service, task), &mount, volume);
                }
            }
        }
        binding
    }

    fn add(
        &mut self,
        draft: &Draft<'_>,
        (service, task): (&Service, &Task),
        mount: &DataMount,
        volume: &Arc<LocalVolume>,
    ) {
        let name = &service.spec.name;
        let (required, preferred) = match sharing(draft, service, mount) {
            Sharing::Unbound if service.standalone.is_some() || task.slot.is_none() => return,
            Sharing::Unbound => (None, None),
            // A folder that is only read may be on all boards.
            Sharing::Single if mount.is_folder() && !mount.is_writable => {
                (None, copy_of_single(volume, name, task.slot))
            }
            Sharing::Single if mount.is_folder() => (copy_of_single(volume, name, task.slot), None),
            Sharing::Single => {
                let own = copy_of_single(volume, name, task.slot);
                let required = own.or_else(|| shared_copy(draft, service, volume));
                let empty = volume.copies.iter().find(|copy| copy.contents == Contents::Empty);
                (
                    required.or_else(|| read_by_others(draft, task, mount, volume)),
                    empty,
                )
            }
            Sharing::Replicas => {
                let of = |slot| volume.copy_of(&VolumeUser::Service(name.clone(), slot));
                let own = of(task.slot).or_else(|| of(None).filter(|_| task.slot == Some(1)));
                let shared = of_other_service(draft, name, volume);
                let is_own = |shared: &&LocalCopy| own.is_none_or(|own| own.node == shared.node);
                // A rebalance is asked for, and would end where it began.
                let offline = own.filter(|own| own.is_offline);
                (
                    offline.or(shared.filter(is_own)),
                    own.filter(|_| !task.origin.moves),
                )
            }
        };
        self.required
            .extend(required.map(|copy| Anchor::new(volume, copy)));
        let unusable = volume
            .copies
            .iter()
            .filter(|copy| copy.is_superseded || copy.is_offline);
        self.forbidden
            .extend(unusable.map(|copy| Anchor::new(volume, copy)));
        self.preferred = self.preferred.take().or(preferred.map(|copy| copy.node.clone()));
    }

    /// True if the task may run on any board.
    pub(crate) fn is_free(&self) -> bool {
        self.required.is_empty() && self.forbidden.is_empty()
    }

    /// True if the task would find its data on this board.
    pub(crate) fn allows(&self, node: &NodeId) -> bool {
        self.required
            .iter()
            .all(|anchor| anchor.node == *node && !anchor.is_unavailable)
            && self.forbidden.iter().all(|anchor| anchor.node != *node)
    }
}

/// The copy for a service that has not used the volume yet. Of twins that no program has chosen, a service that is constrained to a board means the
/// one there.
fn shared_copy<'v>(draft: &Draft<'_>, service: &Service, volume: &'v LocalVolume) -> Option<&'v LocalCopy> {
    let fits = |copy: &&LocalCopy| {
        copy.has_data()
            && draft
                .node(&copy.node)
                .is_some_and(|node| can_hold(draft, service, node))
    };
    let fitting = || {
        volume
            .copies
            .iter()
            .filter(fits)
            .min_by_key(|copy| copy.created_at)
    };
    volume.chosen_copy().or_else(fitting).or_else(|| volume.primary())
}

/// For a task that writes: an empty copy that a task of another service reads.
fn read_by_others<'v>(
    draft: &Draft<'_>,
    task: &Task,
    mount: &DataMount,
    volume: &'v LocalVolume,
) -> Option<&'v LocalCopy> {
    if !mount.is_writable {
        return None;
    }
    let mut others = draft
        .mounting_tasks()
        .filter(|other| other.service_id != task.service_id && is_placed(draft, other));
    let reader = others.find(|other| other.slot.is_some() && other.spec.mounts_volume(&volume.name))?;
    volume
        .copy_on(reader.node_id.as_ref()?)
        .filter(|copy| copy.contents == Contents::Empty)
}

/// The volume's chosen copy, if another service with one task has its data there.
fn of_other_service<'v>(draft: &Draft<'_>, name: &str, volume: &'v LocalVolume) -> Option<&'v LocalCopy> {
    let is_other = |other: &str| other != name && draft.service_named(other).is_some();
    let copy = volume.chosen_copy()?;
    let mut singles = copy.users.iter().filter(|user| is_single(user));
    singles
        .any(|user| user.service().is_some_and(is_other))
        .then_some(copy)
}

/// True if a placed task's data is not on its board: the volume was moved, restored elsewhere, or a user chose another copy.
pub(crate) fn is_misplaced(draft: &Draft<'_>, task: &Task) -> bool {
    let node = task.node_id.as_ref();
    node.is_some_and(|node| !Binding::of(draft, task).allows(node))
}
