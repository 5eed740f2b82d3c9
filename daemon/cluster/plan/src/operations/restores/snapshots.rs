//! The snapshots that an app's restore takes, and the boards that get them.

use crate::draft::Draft;
use crate::operations::{backups, opening, unfinished_restores, updates};
use management::{Operation, Restore, RestoreApp};
use model::{AppSnapshot, Contents, LocalCopy, NodeId, Timestamp};
use std::collections::BTreeSet;

/// The snapshots that the user chose, or else those of the failed update.
pub(super) fn offered(draft: &Draft<'_>, spec: &RestoreApp) -> Result<Vec<AppSnapshot>, String> {
    if !spec.snapshots.is_empty() {
        for one in &spec.snapshots {
            backups::check_snapshot_id(&one.snapshot)?;
            super::check_names(draft, one.source.as_ref().unwrap_or(&one.volume), &one.volume)?;
        }
        let named: BTreeSet<&String> = spec.snapshots.iter().map(|one| &one.volume).collect();
        let is_locked = named == spec.volumes.iter().collect::<BTreeSet<_>>();
        return match is_locked && draft.service(&spec.service).is_some() {
            true => Ok(spec.snapshots.clone()),
            false => Err(
                "a restore needs a service of the app, and one snapshot for each of its volumes".to_owned(),
            ),
        };
    }
    let failure = draft
        .service(&spec.service)
        .and_then(|service| updates::failure(service));
    let failure =
        failure.filter(|failure| failure.digest == spec.digest && failure.volumes() == spec.volumes);
    let snapshots = failure.map(|failure| failure.snapshots.clone());
    snapshots
        .filter(|snapshots| !snapshots.is_empty())
        .ok_or_else(|| "the service has no such failed update with a backup: see bramble app".to_owned())
}

/// Refuses to bring an anonymous volume back over another volume that has its new name.
pub(super) fn check_name_is_free(draft: &Draft<'_>, snapshot: &AppSnapshot) -> Result<(), String> {
    let Some(point) = &snapshot.mounted else {
        return Ok(());
    };
    let name = &snapshot.volume;
    let has_files = draft
        .local_volume(name)
        .is_some_and(|volume| volume.copies.iter().any(|copy| copy.contents == Contents::Files));
    let is_own = draft.service_named(&point.member).is_some_and(|user| {
        user.spec.task_template.mounts_volume(name)
            || unfinished_restores::app_of(draft, name) == Some(user.app())
    });
    match (has_files || is_replicated(draft, snapshot)) && !is_own {
        false => Ok(()),
        true => Err(format!(
            "the anonymous volume at {} of {} comes back as {name}, but a volume of that name exists. Nothing was changed. Mount a named \
             volume at that path, and run bramble restore --app: it replaces that volume's files",
            point.target, point.member
        )),
    }
}

/// The snapshots that have not taken their volumes' places.
pub(super) fn remaining(operation: &Operation) -> &[AppSnapshot] {
    let progress = operation.status.app.as_ref();
    progress.map_or(&[], |progress| &progress.snapshots)
}

pub(super) fn is_replicated(draft: &Draft<'_>, snapshot: &AppSnapshot) -> bool {
    draft.volume_named(&snapshot.volume).is_some()
}

/// The board that has a local volume's copy now: the volume may have moved since its backup.
pub(super) fn home(draft: &Draft<'_>, snapshot: &AppSnapshot) -> NodeId {
    let moved = draft.local_volume(&snapshot.volume).and_then(|volume| {
        let stays = volume.copy_on(&snapshot.node).is_some_and(LocalCopy::has_data);
        // With several copies, the primary one is another task's data.
        let is_single = volume.copies.iter().filter(|copy| copy.has_data()).count() == 1;
        volume.primary().filter(|_| !stays && is_single)
    });
    moved.map_or(&snapshot.node, |copy| &copy.node).clone()
}

/// True if a volume is no longer on the board that has sealed its files.
pub(super) fn has_left(draft: &Draft<'_>, snapshot: &AppSnapshot) -> bool {
    // Until it settles, that board reports the sealed files as a copy of the latest possible time.
    let is_only_sealed = draft.local_volume(&snapshot.volume).is_some_and(|volume| {
        let copy = volume.copy_on(&snapshot.node);
        copy.is_some_and(|copy| copy.created_at == Some(Timestamp::MAX))
            && volume
                .primary()
                .is_some_and(|primary| primary.node != snapshot.node)
    });
    is_only_sealed || home(draft, snapshot) != snapshot.node
}

/// The boards of the local volumes that are still to be restored.
pub(in crate::operations) fn homes(
    draft: &Draft<'_>,
    operation: &Operation,
    spec: &RestoreApp,
) -> Vec<NodeId> {
    let left = match &operation.status.app {
        Some(progress) => progress.snapshots.clone(),
        None => offered(draft, spec).unwrap_or_default(),
    };
    let local = left.iter().filter(|one| !is_replicated(draft, one));
    local.map(|snapshot| home(draft, snapshot)).collect()
}

/// All boards that may get one of the remaining steps.
pub(in crate::operations) fn boards(
    draft: &Draft<'_>,
    operation: &Operation,
    spec: &RestoreApp,
) -> Vec<NodeId> {
    let replicated = spec.volumes.iter().filter_map(|name| draft.volume_named(name));
    let copies = replicated
        .flat_map(|volume| &volume.copies)
        .map(|copy| copy.node.clone());
    copies.chain(homes(draft, operation, spec)).collect()
}

/// A snapshot's restore, on the board that has the volume now.
///
/// # Errors
/// While no board has a replicated volume open.
pub(super) fn restore_of(
    draft: &Draft<'_>,
    spec: &RestoreApp,
    snapshot: &AppSnapshot,
) -> Result<Restore, String> {
    Ok(Restore {
        snapshot: snapshot.snapshot.clone(),
        source: snapshot.source.as_ref().unwrap_or(&snapshot.volume).clone(),
        volume: snapshot.volume.clone(),
        node: match draft.volume_named(&snapshot.volume) {
            Some(volume) => opening::open_on(draft, volume)?,
            None => home(draft, snapshot),
        },
        replace: true,
        place: spec.place,
        undoes: spec.undoes.clone(),
        excluded: crate::apps::scope::excluded(draft, &snapshot.volume),
        ..Restore::default()
    })
}
