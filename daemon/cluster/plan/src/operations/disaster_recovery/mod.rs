//! The restore of a cluster on new boards.
//!
//! ```text
//!  the store is corrected, with all apps stopped → queued, until the new boards are there → measuring → pulling: the images
//!    → restoring: each volume is a part, and an app starts when it has all of its own → the old nodes are removed
//! ```
//! A failure stops nothing: it goes to the list of what did not come back, and the programs concerned wait for their data.
//! A [`repetition`] runs the same phases on the running cluster, for what is still missing.

mod anonymous;
pub(super) mod boards;
mod chooser;
mod inventory;
mod placement;
mod repairs;
pub(super) mod repetition;
mod store;

pub use placement::place_volumes;
pub use repetition::{RecoveryWay, RestoringBoard, complete_recovery};
pub use store::{RecoveryInput, prepare_recovery};

use super::apps::{begin_part, enter};
use super::backups::records;
use super::{Failure, Next, Outcome, add_note, lost_volumes, passed_over, present, unfinished_restores};
use crate::apps::{self, data::is_gone};
use crate::constraint_enforcer::can_hold;
use crate::draft::Draft;
use crate::orchestrator::update::bump_version;
use jiff::SignedDuration;
use management::{
    Action, BackupStep, FailureKind, LostImage, LostVolume, Operation, OperationSpec, OperationState, Phase,
    Recovery, Restore, RestoreCluster, RestoreLost, Step,
};
use model::{BackupPlace, Contents, LocalCopy, NodeId, NodeState, size_in_words};
use std::collections::BTreeMap;

/// For the new boards to join, and for their data disks to be checked.
const JOIN_TIMEOUT: SignedDuration = SignedDuration::from_mins(5);

pub(super) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &RestoreCluster,
    outcome: Option<Outcome>,
) -> Next {
    if let Some(rest) = spec.rest.as_ref().filter(|_| operation.status.recovery.is_none()) {
        repetition::begin(draft, operation, rest);
        operation.status.recovery = Some(rest.clone());
    }
    let mut recovery = operation.status.recovery.take().unwrap_or_default();
    let next = advance(draft, operation, spec, &mut recovery, outcome);
    operation.status.recovery = Some(recovery);
    next
}

fn advance(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &RestoreCluster,
    recovery: &mut Recovery,
    outcome: Option<Outcome>,
) -> Next {
    match (operation.status.step.clone(), outcome) {
        (Some(_), None) => return Next::Wait,
        (Some(step), Some(outcome)) => absorb(draft, operation, recovery, step, outcome),
        (None, _) => {}
    }
    let phase = operation.status.phase;
    if matches!(phase, Phase::Pending | Phase::Queued)
        && !are_boards_there(draft, spec)
        && let Some(end) = draft.deadline(operation.meta.created_at, JOIN_TIMEOUT)
    {
        draft.wake(end);
        return enter(operation, Phase::Queued);
    }
    if matches!(phase, Phase::Pending | Phase::Queued | Phase::Measuring) {
        if let Some(node) = boards::usable(draft).find(|node| !recovery.rooms.contains_key(&node.id)) {
            return Next::Phase(
                Phase::Measuring,
                Some(Step::on(&node.id, Action::Measure(Vec::new()))),
            );
        }
        recovery.volumes.retain(|volume| !has_survived(draft, volume));
        offer_newer_backups(draft, operation, recovery);
        // These volumes are lost, and with them any mixture that the saved store knew of.
        if spec.rest.is_none() {
            let lost = Vec::from_iter(recovery.volumes.iter().map(|volume| volume.name.clone()));
            unfinished_restores::clear(draft, &lost);
        }
        place(draft, recovery);
    }
    recovery.images.retain(|image| {
        draft
            .image_name(&image.name)
            .is_none_or(|name| name.digest != image.digest)
    });
    if let Some(image) = recovery.images.last() {
        let load = BackupStep::LoadImage(image.name.clone(), image.snapshot.clone());
        return Next::Phase(Phase::Pulling, Some(Step::on_leader(Action::Backup(load))));
    }
    if phase != Phase::Restoring {
        // Apps that were stopped stay so, but they need their new boards too.
        let all = apps::all(draft).into_keys();
        recovery.other_apps = all.filter(|name| !recovery.apps.contains(name)).collect();
        return Next::Phase(Phase::Restoring, None);
    }
    let is_restoring =
        restore_volumes(draft, operation, recovery) || repairs::run(draft, operation, recovery);
    release_apps(draft, recovery);
    if is_restoring {
        // A step that has ended must not be taken for the current one.
        return operation
            .status
            .step
            .as_ref()
            .map_or(Next::Wait, |_| Next::Phase(Phase::Restoring, None));
    }
    finish(draft, operation, recovery)
}

/// Holds the snapshots that are passed over, and names them before any volume is restored.
fn offer_newer_backups(draft: &mut Draft<'_>, operation: &mut Operation, recovery: &mut Recovery) {
    let place = operation.spec.backup_place();
    for volume in &mut recovery.volumes {
        if let Some(offer) = volume.offer.take() {
            passed_over::hold(draft, &std::mem::take(&mut volume.passed_over), place);
            add_note(&mut operation.status, offer);
        }
    }
}

/// True once the new boards have joined, and it is known which old ones have survived.
fn are_boards_there(draft: &Draft<'_>, spec: &RestoreCluster) -> bool {
    let inventories =
        || boards::usable(draft).filter_map(|node| Some((node, draft.reports.inventories.get(&node.id)?)));
    spec.boards
        .iter()
        .all(|name| inventories().any(|(node, _)| node.description.hostname == *name))
        && spec
            .disks
            .iter()
            .all(|disk| inventories().any(|(_, inventory)| inventory.data_disks.contains(disk)))
        && draft
            .nodes()
            .all(|node| node.status.state == NodeState::Ready || present(draft, &node.id).is_err())
}

fn absorb(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    recovery: &mut Recovery,
    step: Step,
    outcome: Outcome,
) {
    if let Some(node) = step.node {
        recovery
            .rooms
            .insert(node, outcome.map_or(0, |output| output.room));
        return;
    }
    let Some(image) = recovery.images.pop() else {
        return;
    };
    match outcome {
        Ok(_) => {
            follow_image(draft, &image);
            add_note(&mut operation.status, format!("image {} is restored", image.name));
        }
        Err(error) => {
            fail(recovery, format!("image {}: {error}", image.name));
            recovery.failed_images.push(image);
        }
    }
}

fn fail(recovery: &mut Recovery, text: String) {
    recovery.has_failed = true;
    recovery.missing.push(text);
}

/// Points the services to the digest that an image has after its load.
fn follow_image(draft: &mut Draft<'_>, image: &LostImage) {
    let Some(new) = draft.image_name(&image.name) else {
        return;
    };
    for service in draft.services() {
        if let Some(name) = service
            .spec
            .image()
            .strip_suffix(&image.digest)
            .filter(|name| name.ends_with('@'))
        {
            draft.edit_service(&service.id, |service| {
                service
                    .spec
                    .task_template
                    .container_spec
                    .get_or_insert_default()
                    .image = Some(format!("{name}{}", new.digest));
                bump_version(service);
            });
        }
    }
}

/// True if a volume needs no backup: its board has returned, or a new board has its card or its disk.
fn has_survived(draft: &mut Draft<'_>, lost: &LostVolume) -> bool {
    if let Some(volume) = draft.volume_named(&lost.name) {
        return !lost_volumes::is_lost(draft, volume);
    }
    let volume = draft.local_volume(&lost.name).cloned();
    let old = volume.as_ref().and_then(|volume| volume.copy_on(&lost.from));
    let Some((volume, old)) = volume
        .as_ref()
        .zip(old)
        .filter(|(_, old)| old.is_unavailable() || is_gone(draft, &old.node))
    else {
        return true;
    };
    let is_same =
        |new: &&LocalCopy| new.disk.is_some() && (&new.disk, &new.data_disk) == (&old.disk, &old.data_disk);
    let mut present = volume
        .copies
        .iter()
        .filter(|copy| copy.contents == Contents::Files && !is_gone(draft, &copy.node));
    let Some(new) = present.find(is_same) else {
        return false;
    };
    let now = draft.now;
    draft.edit_local_volume(&lost.name, |_, volume| {
        volume.hand_over(Some(&old.node), (&new.node, &new.board), now);
        // Both copies are the same files. With the card's ID, the old one would pass on its superseding when its node is removed.
        volume.copy_entry(&old.node, &old.board).disk = None;
    });
    true
}

fn place(draft: &Draft<'_>, recovery: &mut Recovery) {
    let old_boards = recovery.boards.clone();
    let successor = |from: &NodeId| match old_boards.iter().find(|old| old.node == *from) {
        Some(old) => boards::successor(draft, old).map(|node| node.id.clone()),
        // The board has returned without the volume's disk.
        None => Some(from.clone()),
    };
    let suitable = |volume: &LostVolume, node: &NodeId| {
        let members = volume.apps.iter().flat_map(|app| draft.members_of(app));
        members
            .filter(|member| draft.node(node).is_some_and(|node| can_hold(draft, member, node)))
            .count()
    };
    let placed_by = |needs: Option<&placement::MemoryNeeds>| {
        let mut volumes = recovery.volumes.clone();
        let left = place_volumes(
            &mut volumes,
            recovery.rooms.clone(),
            &successor,
            |volume, node, all| {
                (
                    suitable(volume, node),
                    needs.and_then(|needs| needs.rank(volume, node, all)),
                )
            },
        );
        (left.len(), volumes)
    };
    let needs = placement::MemoryNeeds::of(draft, &recovery.volumes, &recovery.rooms);
    // A better use of memory must not leave a volume without a disk.
    recovery.volumes = std::cmp::min_by_key(placed_by(needs.as_ref()), placed_by(None), |(left, _)| *left).1;
    for volume in Vec::from_iter(recovery.volumes.extract_if(.., |volume| volume.to.is_none())) {
        note_unplaced(draft, recovery, &volume);
    }
    let placed = recovery
        .volumes
        .iter()
        .filter_map(|volume| Some((volume, volume.to.as_ref()?)));
    let homes = placed.flat_map(|(volume, to)| {
        volume
            .apps
            .iter()
            .map(|app| (app.clone(), volume.from.clone(), to.clone()))
    });
    recovery.homes = homes.collect();
    recovery.homes.dedup();
}

fn note_unplaced(draft: &Draft<'_>, recovery: &mut Recovery, volume: &LostVolume) {
    let LostVolume {
        name, from, backup, ..
    } = volume;
    let stored = draft.local_volume(name);
    let board = stored.and_then(|stored| stored.copy_on(from));
    let board = board.map_or_else(|| draft.node_name(from), |copy| copy.board.clone());
    let is_there = |copy: &LocalCopy| copy.contents == Contents::Files && !is_gone(draft, &copy.node);
    let has_namesake = recovery.volumes.iter().any(|other| other.name == *name)
        || volume.is_twin && stored.is_some_and(|stored| stored.copies.iter().any(is_there));
    if has_namesake {
        let id = backup.snapshot.get(..8).unwrap_or_default();
        return recovery.missing.push(format!(
            "volume {name} of {board}, as another board's volume of that name is restored: bramble restore --volume {name} --snapshot {id} --as NAME"
        ));
    }
    let size = size_in_words(backup.bytes);
    fail(
        recovery,
        format!("volume {name} of {board}, as no board has room for {size}"),
    );
}

/// Follows the restore of the first volume, and begins the next. False once none is left.
fn restore_volumes(draft: &mut Draft<'_>, operation: &mut Operation, recovery: &mut Recovery) -> bool {
    let place = operation.spec.backup_place();
    while let Some(volume) = recovery.volumes.first().cloned() {
        let Some(outcome) = run_part(draft, operation, |draft| part_for(draft, &volume, place)) else {
            return true;
        };

        match outcome {
            Ok(()) => note_restored(draft, operation, recovery, volume),
            Err(error) => {
                repairs::hold_moment(draft, recovery, &volume);
                fail(recovery, format!("volume {}: {error}", volume.name));
            }
        }
        recovery.volumes.remove(0);
    }
    false
}

/// Begins a part, or follows the current part. Returns its outcome once it has ended.
fn run_part(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: impl FnOnce(&Draft<'_>) -> OperationSpec,
) -> Option<Result<(), String>> {
    let outcome = match operation.current_part().map(|id| draft.operation(id).cloned()) {
        None => Err(begin_part(draft, operation, spec(draft)).err()?),
        Some(Some(part)) if !part.status.state.has_ended() => return None,
        Some(Some(part)) if part.status.error.is_none() && part.status.state == OperationState::Done => {
            Ok(())
        }
        Some(Some(part)) if part.status.error.is_some() => {
            // The notes name the lost files.
            for note in &part.status.notes {
                add_note(&mut operation.status, part.status.mentions.notice(note));
            }
            Err(part.status.error.clone().unwrap_or_default())
        }
        Some(_) => Err("its restore was cancelled".to_owned()),
    };
    operation.status.parts = None;
    Some(outcome)
}

fn note_restored(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    recovery: &mut Recovery,
    volume: LostVolume,
) {
    let (name, time) = (&volume.name, volume.backup.time.strftime("%Y-%m-%d %H:%M:%S UTC"));
    let mut note = format!("{name} is restored, as it was at {time}");
    if volume.source.is_some() {
        note.push_str(". It was anonymous, and its service now mounts it by this name: name it in the service's file too");
    }
    add_note(&mut operation.status, note);
    if volume.is_recorded() {
        let place = operation.spec.backup_place();
        records::edit(draft, name, |records| {
            records[place as usize] = Some(volume.backup.clone())
        });
    }

    recovery.restored.push(volume);
    let restored = Vec::from_iter(recovery.restored.iter().map(|volume| volume.name.clone()));
    unfinished_restores::clear(draft, &restored);
}

fn part_for(draft: &Draft<'_>, volume: &LostVolume, place: BackupPlace) -> OperationSpec {
    let (name, snapshot, node) = (
        volume.name.clone(),
        volume.backup.snapshot.clone(),
        volume.to.clone().unwrap_or_default(),
    );
    match draft.volume_named(&name) {
        Some(lost) => OperationSpec::RestoreLost(RestoreLost {
            volume: name,
            lost: lost.id.clone(),
            snapshot,
            node,
            place,
            ..RestoreLost::default()
        }),
        None => OperationSpec::Restore(Restore {
            snapshot,
            source: volume.source.clone().unwrap_or_else(|| name.clone()),
            place,
            volume: name,
            node,
            instead_of: Some(volume.from.clone()),
            ..Restore::default()
        }),
    }
}

/// Gives the apps that wait for no volume their boards.
fn release_apps(draft: &mut Draft<'_>, recovery: &mut Recovery) {
    for name in [recovery.apps.clone(), recovery.other_apps.clone()].concat() {
        if recovery.volumes.iter().all(|volume| !volume.apps.contains(&name)) {
            boards::release(draft, recovery, &name);
            recovery.apps.retain(|other| *other != name);
            recovery.other_apps.retain(|other| *other != name);
        }
    }
}

fn finish(draft: &Draft<'_>, operation: &mut Operation, recovery: &mut Recovery) -> Next {
    recovery.restored.clear();
    repairs::note_waiting_apps(draft, recovery);
    for text in std::mem::take(&mut recovery.missing) {
        add_note(&mut operation.status, format!("not back: {text}"));
    }
    if recovery.has_failed {
        let advice =
            "Remove the cause, and repeat bramble restore --cluster: it brings back only what is missing.";
        add_note(&mut operation.status, advice.to_owned());
        Failure::new(FailureKind::MissingData, "some backups could not be restored")
            .record(&mut operation.status);
    }
    let mut containers: BTreeMap<NodeId, Vec<_>> = BTreeMap::new();
    for (node, id) in std::mem::take(&mut recovery.containers) {
        if repairs::holds(draft, &id) {
            recovery.containers.push((node, id));
        } else {
            containers.entry(node).or_default().push(id);
        }
    }
    let starts = containers
        .into_iter()
        .map(|(node, ids)| Step::on(&node, Action::Start(ids)));
    let removal = Step::on_leader(Action::RemoveNodes(boards::lost_nodes(draft, recovery)));
    Next::Finish([removal].into_iter().chain(starts).collect())
}

/// A user has cancelled the restore. The apps start, and wait for the volumes that they lack.
pub(super) fn undo(draft: &mut Draft<'_>, operation: &mut Operation) {
    let mut recovery = operation.status.recovery.take().unwrap_or_default();
    offer_newer_backups(draft, operation, &mut recovery);
    for name in std::mem::take(&mut recovery.apps) {
        let mut app = draft.app(&name);
        app.spec.is_stopped = false;
        draft.set_app(app);
    }
    operation.status.recovery = Some(recovery);
}
