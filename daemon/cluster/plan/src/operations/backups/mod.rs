//! Backups.
//!
//! ```text
//!  checking → saving: apps on several boards, then board by board, then shares → saving the cluster → pruning
//!  (nightly)                                                                     (without names)      (nightly)
//! ```
//! The check runs first, so that the same backup replaces damaged data. A failed step does not stop the others: the operation fails at
//! the end, with all errors. There is nothing to undo, as snapshots are atomic.
//!
//! The repository contains all keys of the cluster, so untrusted workers get no step. That only fails a backup that names their
//! volumes, as a scheduled backup would otherwise fail every night. The condition `backup-left-out` reports them instead.

mod anonymous;
pub(super) mod apps;
pub(super) mod checks;
pub(super) mod data_disk;
mod losses;
pub(super) mod records;
mod rotten;
pub(super) mod schedule;
mod scope;
mod shares;
pub(super) mod steps;
mod tracing;
mod unsaved;

use super::{Failure, Next, Outcome, add_note, check_managers, opening, unfinished_restores};
use crate::draft::Draft;
use jiff::SignedDuration;
use management::{
    Action, Backup, BackupOutput, BackupStatus, BackupStep, FailureKind, Operation, OperationSpec, Phase,
    SavedApp, SavedVolume, Step, is_of_rehearsal,
};
use model::{
    BackupPlace, Contents, LocalCopy, LocalVolume, Node, NodeId, Notice, OperationId, ReplicatedVolume,
    is_being_filled, notice,
};
use state::Format;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Failures that an operation keeps.
const MAX_FAILURES: usize = 50;
/// Volumes that a backup may name.
const MAX_VOLUMES: usize = 256;
/// For boards to open the replicated volumes that no task uses. The backup then goes on without those that stay closed.
const OPEN_TIMEOUT: SignedDuration = SignedDuration::from_mins(1);

pub(super) fn check_set_up(draft: &Draft<'_>, place: BackupPlace) -> Result<(), String> {
    match (draft.backup_secret(place), place) {
        (None, _) => Err(place.missing().to_owned()),
        (Some(_), BackupPlace::First) => Ok(()),
        (Some(_), BackupPlace::Second) => check_managers(draft, Format::Apps),
    }
}

pub(super) fn check_snapshot_id(id: &str) -> Result<(), String> {
    match id.len() == 64 && id.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        true => Ok(()),
        false => Err("a snapshot ID must have 64 hexadecimal digits".to_owned()),
    }
}

pub(super) fn is_trusted(draft: &Draft<'_>, node: &Node) -> bool {
    node.is_trusted_by(draft.cluster().map(|cluster| &**cluster))
}

fn is_saved(volume: &LocalVolume) -> bool {
    !volume.is_folder() && !is_of_rehearsal(&volume.name)
}

/// The names of the volumes whose files only this board could save, sorted.
pub fn volumes_saved_by<'a>(
    node: &NodeId,
    local: impl Iterator<Item = &'a Arc<LocalVolume>>,
    replicated: impl Iterator<Item = &'a Arc<ReplicatedVolume>>,
) -> Vec<String> {
    let has_files = |copy: &LocalCopy| copy.contents == Contents::Files && !copy.is_superseded;
    let local = local.filter(|volume| is_saved(volume) && volume.copy_on(node).is_some_and(has_files));
    let replicated = replicated
        .filter(|volume| volume.writer.as_ref() == Some(node) && !is_being_filled(&volume.spec.name));
    let names = local
        .map(|volume| &volume.name)
        .chain(replicated.map(|volume| &volume.spec.name));
    names.collect::<BTreeSet<_>>().into_iter().cloned().collect()
}

/// Returns the title.
pub(super) fn check(draft: &Draft<'_>, spec: &Backup) -> Result<Notice, String> {
    check_set_up(draft, spec.place)?;
    if spec.volumes.len() > MAX_VOLUMES {
        return Err(format!(
            "specify at most {MAX_VOLUMES} volumes, or none to save all"
        ));
    }
    spec.volumes
        .iter()
        .try_for_each(|name| model::check_data_name(name))?;
    let title = match (spec.volumes.is_empty(), spec.nightly) {
        (true, true) => "scheduled backup".into(),
        (true, false) => "backup".into(),
        (false, _) => notice!["backup of ", Notice::volumes(&spec.volumes)],
    };
    Ok(title.and(spec.place.suffix()))
}

/// A queued backup with this spec that has saved nothing yet, so that all its snapshots will be newer than the request.
pub(super) fn equal_queued(draft: &Draft<'_>, spec: &Backup) -> Option<OperationId> {
    let whole = |spec: &Backup| Backup {
        volumes: apps::with_their_apps(draft, &spec.volumes),
        ..spec.clone()
    };
    let wanted = whole(spec);
    let is_equal = |other: &&Arc<Operation>| {
        let mut status = other.status.clone();
        steps::retract(&mut status);
        status.backup.unwrap_or_default() == BackupStatus::default()
            && matches!(&other.spec, OperationSpec::Backup(spec) if whole(spec) == wanted)
    };
    let mut queued = draft
        .operations()
        .filter(|one| one.status.is_queued() && !one.cancel);
    queued.find(is_equal).map(|found| found.id.clone())
}

fn on_leader(phase: Phase, step: BackupStep) -> Next {
    Next::Phase(phase, Some(Step::on_leader(Action::Backup(step))))
}

/// The rule of a user's or the schedule's backup, which always has whole apps.
pub(super) fn next_of_apps(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    mut spec: Backup,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    if operation.status.phase == Phase::Pending && !spec.volumes.is_empty() {
        spec.volumes = apps::with_their_apps(draft, &spec.volumes);
        operation.spec = OperationSpec::Backup(spec.clone());
    }
    next(draft, operation, &spec, outcome)
}

pub(super) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &Backup,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    if let Some(step) = operation.status.step.clone() {
        let Some(outcome) = outcome else {
            return Ok(Next::Wait);
        };
        absorb(draft, operation, spec, &step, outcome);
    }
    let (phase, place) = (operation.status.phase, spec.place);
    if phase == Phase::Pending && spec.nightly {
        return Ok(on_leader(
            Phase::Checking,
            BackupStep::Check { share: true, place },
        ));
    }
    if matches!(phase, Phase::Pending | Phase::Checking | Phase::Saving) {
        if let Some(next) = await_open(draft, operation, spec).or_else(|| steps::next(draft, operation, spec))
        {
            return Ok(next);
        }
        if let Some(next) = shares::next(draft, operation, spec) {
            return Ok(next);
        }
        unsaved::report(draft, operation, spec);
        scope::note_unsaved(draft, operation, spec);
        if spec.volumes.is_empty() {
            return Ok(on_leader(Phase::SavingCluster, BackupStep::SaveCluster));
        }
    }
    let days = schedule::kept_days(draft).filter(|_| spec.nightly && phase != Phase::Pruning);
    if let Some(days) = days {
        return Ok(on_leader(Phase::Pruning, BackupStep::Forget(days)));
    }
    let failures = operation.status.backup.take().unwrap_or_default().failures;
    if !failures.is_empty() {
        let message = format!("the backup is incomplete:\n  {}", failures.join("\n  "));
        return Err(Failure::new(FailureKind::MissingData, message));
    }
    if spec.volumes.is_empty() {
        schedule::record_success(draft, operation);
    }
    Ok(Next::Finish(Vec::new()))
}

/// The line for a phase that failed as a whole.
fn phase_failure(phase: Phase, error: &str) -> String {
    format!("{phase}: {error}")
}

fn add_failure(operation: &mut Operation, failure: String) {
    let failures = &mut operation.status.backup.get_or_insert_default().failures;
    // If the repository is gone, the check fails first, and every later step for the same reason.
    let of_check = phase_failure(Phase::Checking, "");
    let cause = failures.first().and_then(|first| first.strip_prefix(&of_check));
    let is_known = cause.is_some_and(|cause| failure.ends_with(cause)) || failures.contains(&failure);
    if failures.len() < MAX_FAILURES && !is_known {
        failures.push(failure);
    }
}

/// Takes the outcome of a step into the operation and the volumes.
fn absorb(draft: &mut Draft<'_>, operation: &mut Operation, spec: &Backup, step: &Step, outcome: Outcome) {
    if let Some(name) = shares::saved_by(step) {
        let status = operation.status.backup.get_or_insert_default();
        status.attempted.insert(name.clone());
        if let Err(error) = &outcome {
            return add_failure(operation, format!("share {name} was not saved: {error}"));
        }
    }

    let shares = steps::shares(step);
    let output = match outcome {
        Ok(output) => output.backup,
        Err(error) if shares.is_empty() => {
            return add_failure(operation, phase_failure(operation.status.phase, &error.message));
        }
        Err(error) => {
            let boards: Vec<String> = shares.iter().map(|(node, _)| draft.node_name(node)).collect();
            return add_failure(
                operation,
                format!("the volumes of {} were not saved: {error}", boards.join(" and ")),
            );
        }
    };
    if operation.status.phase == Phase::Checking {
        checks::record_damage(draft, spec.place, &output);
        // Not a failure: this backup repairs the damage, and a retry would clear the finding within the hour.
        return output
            .failures
            .into_iter()
            .for_each(|line| add_note(&mut operation.status, line));
    }
    if operation.status.phase == Phase::Pruning {
        draft.edit_place_status(spec.place, |status| status.is_append_only = output.is_append_only);
        if output.is_append_only {
            add_note(&mut operation.status, spec.place.append_only_advice());
        }
    }
    records::note_repository(draft, spec.place, &output.repository);
    rotten::hold(draft, operation, step, &output.rotten);
    tracing::record(draft, &output);
    let BackupOutput {
        volumes, failures, ..
    } = output;
    failures
        .into_iter()
        .for_each(|failure| add_failure(operation, failure));
    for saved in &volumes {
        if let Some((_, share)) = shares.iter().find(|(node, _)| **node == saved.node) {
            anonymous::absorb(draft, operation, (spec, share), saved);
        }
    }
    record_volumes(draft, operation, (spec, step), volumes.clone());
    losses::detect(draft, operation, step, &volumes);
}

/// Notes the volumes that a step has attempted, and records the complete backups of named volumes.
fn record_volumes(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    (spec, step): (&Backup, &Step),
    volumes: Vec<SavedVolume>,
) {
    let shares = steps::shares(step);
    let status = operation.status.backup.get_or_insert_default();
    let all_apps = apps::all_groups(draft).concat();
    let reported = Vec::from_iter(volumes.iter().map(|saved| saved.name.clone()));
    for saved in volumes {
        let Some((_, share)) = shares.iter().find(|(node, _)| **node == saved.node) else {
            continue;
        };
        let name = &saved.name;
        if step.node.is_none() {
            status
                .done
                .entry(saved.node.clone())
                .or_default()
                .push(name.clone());
        }
        let is_tracked = draft.local_volume(name).is_some() || draft.volume_named(name).is_some();
        if share.twins.contains(name) || !(is_tracked || share.volumes.contains(name)) {
            continue;
        }
        // A volume that has arrived since the step was chosen was saved without the rest of its app.
        let is_its_app = |app: &SavedApp| app.volumes.contains(name);
        if all_apps.iter().any(is_its_app) && !share.apps.iter().any(is_its_app) {
            continue;
        }
        // An update may leave out some volumes of an app. The recorded backups of an app have to be of one moment.
        let mut siblings = share
            .apps
            .iter()
            .filter(|app| is_its_app(app))
            .flat_map(|app| &app.volumes);
        // A replicated volume that fails over or moves during a step is saved by none of its boards.
        let is_apart = siblings
            .clone()
            .any(|sibling| !reported.contains(sibling) && should_be_open(draft, sibling));
        if let Some(app) = unfinished_restores::app_of(draft, name) {
            let failure = format!(
                "the volumes of {app} may be of two moments: repeat its restore (bramble restore --app {app})"
            );
            if !status.failures.contains(&failure) {
                status.failures.push(failure);
            }
        } else if !is_apart
            && (spec.volumes.is_empty() || siblings.all(|sibling| spec.volumes.contains(sibling)))
        {
            records::record(draft, spec.place, &saved);
        }
        status.attempted.insert(saved.name);
    }
}

/// True of a replicated volume that the step for its app is expected to save.
fn should_be_open(draft: &Draft<'_>, name: &str) -> bool {
    draft.volume_named(name).is_some_and(|volume| {
        let writer = volume.writer.as_ref().and_then(|node| draft.node(node));
        draft.manager_before(Format::Apps).is_none()
            && !super::lost_volumes::is_lost(draft, volume)
            && writer.is_none_or(|node| is_trusted(draft, node))
    })
}

/// The board that has a volume's data.
pub(super) fn home(draft: &Draft<'_>, name: &str) -> Option<NodeId> {
    match draft.volume_named(name) {
        Some(replicated) => replicated.writer.clone(),
        None => Some(draft.local_volume(name)?.primary()?.node.clone()),
    }
}

/// The volumes that the backup is meant to have, and has not attempted.
fn unattempted(draft: &Draft<'_>, spec: &Backup, status: &BackupStatus) -> Vec<String> {
    let has_files = |copy: &LocalCopy| matches!(copy.contents, Contents::Files | Contents::Missing);
    let included = crate::apps::scope::included(draft);
    let local = draft.local_volumes().filter(|volume| {
        volume
            .primary()
            .is_some_and(|copy| is_saved(volume) && has_files(copy) || included.contains(&volume.name))
    });
    let replicated = draft
        .volumes()
        .map(|volume| &volume.spec.name)
        .filter(|name| !is_being_filled(name));
    let mut names: BTreeSet<&String> = spec.volumes.iter().collect();
    if names.is_empty() {
        names.extend(local.map(|volume| &volume.name).chain(replicated));
    }
    names
        .into_iter()
        .filter(|name| !status.attempted.contains(*name))
        .cloned()
        .collect()
}

/// True if the backup is to save a replicated volume. A volume that was never opened has no files.
fn includes(spec: &Backup, volume: &ReplicatedVolume) -> bool {
    let name = &volume.spec.name;
    !volume.is_new && !is_being_filled(name) && (spec.volumes.is_empty() || spec.volumes.contains(name))
}

/// True if the operation is a backup that has yet to save the volume, such as that of a stopped app.
pub(super) fn needs_open(operation: &Operation, volume: &ReplicatedVolume) -> bool {
    let is_attempted = |status: &BackupStatus| status.attempted.contains(&volume.spec.name);
    matches!(&operation.spec, OperationSpec::Backup(spec) if includes(spec, volume))
        && operation.status.phase == Phase::Saving
        && !operation.status.backup.as_ref().is_some_and(is_attempted)
}

/// Before the first board is asked, waits for the replicated volumes that a board can open.
fn await_open(draft: &mut Draft<'_>, operation: &Operation, spec: &Backup) -> Option<Next> {
    let has_begun = operation
        .status
        .backup
        .as_ref()
        .is_some_and(|status| !status.asked.is_empty() || !status.together.is_empty());
    let is_awaited = |volume: &Arc<ReplicatedVolume>| {
        includes(spec, volume)
            && opening::open_on(draft, volume).is_err()
            && opening::able_board(draft, volume).is_some()
    };
    if has_begun || !draft.volumes().any(is_awaited) {
        return None;
    }
    if operation.status.phase != Phase::Saving {
        return Some(Next::Phase(Phase::Saving, None));
    }
    draft.wake(draft.deadline(operation.phase_start(), OPEN_TIMEOUT)?);
    Some(Next::Wait)
}
