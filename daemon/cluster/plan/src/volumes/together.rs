//! Volumes that are used together: each is open on one board, and a task runs where all of its volumes can be opened.

use super::room::room;
use super::wanted_copies;
use crate::draft::Draft;
use model::{NodeId, ReplicatedVolume, Service};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Services and volumes that have to be on one board.
pub(super) struct Together {
    /// The services that use the volume, or one that is used together with it.
    pub services: Vec<Arc<Service>>,
    /// The other volumes of these services.
    others: Vec<Arc<ReplicatedVolume>>,
}

impl Together {
    /// Those that have to be where a volume is.
    pub fn with(draft: &Draft<'_>, volume: &ReplicatedVolume) -> Self {
        let mut names = BTreeSet::from([volume.spec.name.clone()]);
        let (mut services, mut rest) = (Vec::new(), draft.services());
        loop {
            let uses_one = |service: &Arc<Service>| {
                let mut mounted = service.spec.task_template.volumes();
                mounted.any(|name| names.contains(name))
            };
            let (found, others): (Vec<_>, Vec<_>) = rest.into_iter().partition(uses_one);
            if found.is_empty() {
                break;
            }
            for service in &found {
                names.extend(service.spec.task_template.volumes().map(str::to_owned));
            }
            services.extend(found);
            rest = others;
        }
        let is_other =
            |other: &&Arc<ReplicatedVolume>| other.id != volume.id && names.contains(&other.spec.name);
        Self {
            services,
            others: draft.volumes().filter(is_other).cloned().collect(),
        }
    }

    /// The other volumes that have copies elsewhere, and none on this board.
    fn missing<'t>(&'t self, node: &'t NodeId) -> impl Iterator<Item = &'t Arc<ReplicatedVolume>> {
        let others = self.others.iter();
        others.filter(move |other| !other.copies.is_empty() && other.copy_on(node).is_none())
    }

    /// The number of the other volumes that have copies elsewhere, and none on this board.
    pub fn missing_on(&self, node: &NodeId) -> usize {
        self.missing(node).count()
    }

    /// True if all of them can be on this board: those that are missing there leave theirs too, and there is room for all. A room that is not known
    /// yet may be enough.
    pub fn fit_on(&self, draft: &Draft<'_>, volume: &ReplicatedVolume, node: &NodeId) -> bool {
        let missing: Vec<&Arc<ReplicatedVolume>> = self.missing(node).collect();
        // Standalone containers stay on their board, and so do their volumes.
        let stays = self.services.iter().any(|service| service.standalone.is_some());
        if missing.iter().any(|other| stays || !leaves_too(draft, other)) {
            return false;
        }
        let own = Some(volume).filter(|volume| volume.copy_on(node).is_none());
        let coming = missing.into_iter().map(|other| &**other).chain(own);
        let needed: u64 = coming.map(|volume| volume.spec.size).sum();
        !draft.reports.volumes.contains_key(node) || room(draft, node) >= needed
    }
}

/// True if a volume goes to another board as soon as it can: it has nothing yet, or its only copy is on a drained board.
fn leaves_too(draft: &Draft<'_>, volume: &ReplicatedVolume) -> bool {
    let mut copies = volume.copies.iter();
    volume.epoch == 0 || wanted_copies(volume) == 1 && copies.all(|copy| draft.is_drained(&copy.node))
}
