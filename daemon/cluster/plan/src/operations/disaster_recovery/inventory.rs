//! What a cluster has lost, matched with its snapshots.

use super::anonymous::{self, Listing};
use super::chooser::Chooser;
use super::repairs;
use super::store::RecoveryInput;
use crate::apps::data::is_gone;
use crate::draft::Draft;
use crate::operations::lost_volumes;
use management::{LostImage, Recovery, is_of_rehearsal};
use model::{
    Contents, LocalCopy, LocalVolume, NodeId, ReplicatedVolume, Service, Snapshot, SnapshotTag,
    is_being_filled,
};
use std::collections::BTreeMap;
use std::sync::Arc;

pub(super) struct Inventory {
    pub recovery: Recovery,
    /// The local volumes, with the anonymous volumes that are in use.
    pub volumes: Vec<LocalVolume>,
    /// The services. They name their anonymous volumes, which a new task or container would not find again.
    pub services: Vec<Service>,
}

/// The inventory of a saved store, which has lost everything.
pub(super) fn take(draft: &Draft<'_>, input: &RecoveryInput) -> Inventory {
    let mut recovery = Recovery::default();
    let apps = crate::apps::all(draft).into_keys();
    recovery
        .apps
        .extend(apps.filter(|name| !draft.app(name).spec.is_stopped));
    let mut volumes = Vec::from_iter(draft.local_volumes().map(|volume| (**volume).clone()));
    let mut services = Vec::from_iter(draft.services().iter().map(|service| (**service).clone()));
    let listing = Listing::new(draft, &input.snapshots);
    let anonymous = anonymous::in_use(draft, &listing, !input.is_same_card);
    for one in &anonymous {
        let user = services.iter_mut().find(|service| service.id == one.user);
        volumes.extend(user.map(|user| one.name_in(draft, user)));
    }
    let chooser = Chooser::new(draft, input, &listing, &anonymous);
    for volume in volumes.iter().filter(|volume| !is_of_rehearsal(&volume.name)) {
        for copy in volume.copies.iter().filter(|copy| copy.has_data()) {
            chooser.add_copy(&mut recovery, volume, copy);
        }
    }
    for volume in replicated(draft) {
        chooser.add_replicated(&mut recovery, volume);
    }
    record_choices(&recovery, input, &mut volumes);
    add_images(&mut recovery, input, &|_| true);
    let is_known =
        |name: &str| volumes.iter().any(|volume| volume.name == name) || draft.volume_named(name).is_some();
    recovery
        .missing
        .extend(anonymous::left_out(draft, &listing, &is_known));
    put_in_order(&mut recovery, input);
    Inventory {
        recovery,
        volumes,
        services,
    }
}

/// Adds what a running cluster lacks. A board that is merely off has lost nothing, unless it is one of the recovery's old boards.
pub(super) fn add_missing(draft: &Draft<'_>, input: &RecoveryInput, recovery: &mut Recovery) {
    let old: Vec<NodeId> = recovery.boards.iter().map(|old| old.node.clone()).collect();
    let is_lost = |node: &NodeId| draft.node(node).is_none() || old.contains(node) && is_gone(draft, node);
    let is_missing =
        |copy: &&LocalCopy| copy.has_data() && (copy.contents == Contents::Missing || is_lost(&copy.node));
    let listing = Listing::new(draft, &input.snapshots);
    let mut chooser = Chooser::new(draft, input, &listing, &[]);

    // Repairs come first, as they take the last moment, and not the snapshots of an earlier restore.
    repairs::add(draft, &chooser, input.operation.1.place, recovery);

    for volume in draft
        .local_volumes()
        .filter(|volume| !is_of_rehearsal(&volume.name))
    {
        chooser.prefer(&volume.name, [&volume.last_backup, &volume.second_backup]);
        for copy in volume.copies.iter().filter(is_missing) {
            chooser.add_copy(recovery, volume, copy);
        }
    }
    for volume in replicated(draft) {
        if lost_volumes::is_lost(draft, volume) && volume.copies.iter().all(|copy| is_lost(&copy.node)) {
            chooser.prefer(&volume.spec.name, [&volume.last_backup, &volume.second_backup]);
            chooser.add_replicated(recovery, volume);
        }
    }
    add_images(recovery, input, &|name| draft.image_name(name).is_none());
    put_in_order(recovery, input);
}

fn replicated<'d>(draft: &'d Draft<'_>) -> impl Iterator<Item = &'d Arc<ReplicatedVolume>> {
    draft
        .volumes()
        .filter(|volume| !volume.is_new && !is_being_filled(&volume.spec.name))
}

/// Makes the chosen snapshots the volumes' last backups, so that a volume which comes back later is of the same moment as the others.
fn record_choices(recovery: &Recovery, input: &RecoveryInput, volumes: &mut [LocalVolume]) {
    for lost in recovery.volumes.iter().filter(|lost| lost.is_recorded()) {
        let is_whole = |one: &Snapshot| one.id == lost.backup.snapshot && one.is_whole();
        let volume = volumes.iter_mut().find(|volume| volume.name == lost.name);
        if let Some(volume) = volume.filter(|_| input.snapshots.iter().any(is_whole)) {
            volume.last_backup = Some(lost.backup.clone());
        }
    }
}

fn add_images(recovery: &mut Recovery, input: &RecoveryInput, is_lost: &dyn Fn(&str) -> bool) {
    for image in input.images.iter().filter(|image| is_lost(&image.name)) {
        let name = &image.name;
        let is_its = |one: &&Snapshot| {
            one.image() == Some(name) && one.tag(SnapshotTag::Image) == Some(&image.image) && one.is_whole()
        };
        match input.snapshots.iter().rfind(is_its) {
            _ if recovery.images.iter().any(|known| known.name == *name) => {}
            Some(snapshot) => recovery.images.push(LostImage {
                name: name.clone(),
                digest: image.digest.clone(),
                snapshot: snapshot.id.clone(),
            }),
            None => recovery
                .missing
                .push(format!("image {name} has no backup: build or load it again")),
        }
    }
}

/// Drops the volumes that the user skips. Of the others, those of the app with the least data come first.
fn put_in_order(recovery: &mut Recovery, input: &RecoveryInput) {
    for name in &input.without {
        if recovery
            .volumes
            .extract_if(.., |volume| volume.name == *name)
            .count()
            > 0
        {
            recovery.missing.push(format!(
                "volume {name} was skipped: the same command without --without {name} brings it back"
            ));
        }
    }
    let mut sizes: BTreeMap<Vec<String>, u64> = BTreeMap::new();
    for volume in &recovery.volumes {
        let size = sizes.entry(volume.apps.clone()).or_default();
        *size = size.saturating_add(volume.backup.bytes);
    }
    recovery.volumes.sort_by_cached_key(|one| {
        (
            one.apps.is_empty(),
            sizes.get(&one.apps).copied(),
            one.apps.clone(),
            one.is_twin,
        )
    });
}
