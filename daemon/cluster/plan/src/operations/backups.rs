//! Backups, and checks of the repository.
//!
//! ```text
//!  checking → saving, board by board → saving the cluster → pruning
//!  (nightly)                           (without names)      (nightly)
//! ```
//! The check runs first, so that the same backup replaces damaged data. A failed step does not stop the others: the operation fails at
//! the end, with all errors. There is nothing to undo, as snapshots are atomic.
//!
//! The repository contains all keys of the cluster, so untrusted workers get no step. That only fails a backup that names their
//! volumes, as a scheduled backup would otherwise fail every night. The condition `backup-left-out` reports them instead.

use super::{Next, Outcome, add_note, backup_schedule, lock_holder, opening, present};
use crate::draft::Draft;
use jiff::SignedDuration;
use model::{
    Action, Backup, BackupOutput, BackupStatus, BackupStep, Contents, LocalCopy, LocalVolume, Node, NodeId,
    NodeState, Operation, OperationSpec, Phase, ReplicatedVolume, Step, VolumeBackup, backup_secret,
    first_names, is_being_filled,
};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Failures that an operation keeps.
const MAX_FAILURES: usize = 50;
/// Volumes that a backup may name.
const MAX_VOLUMES: usize = 256;
/// For boards to open the replicated volumes that no task uses. The backup then goes on without those that stay closed.
const OPEN_TIMEOUT: SignedDuration = SignedDuration::from_mins(1);

pub(super) fn check_set_up(draft: &Draft<'_>) -> Result<(), String> {
    let none = "no backups are set up: run bramble backup init to choose their location and create their key";
    draft.backup_secret().map(drop).ok_or_else(|| none.to_owned())
}

pub(super) fn is_trusted(draft: &Draft<'_>, node: &Node) -> bool {
    node.is_trusted_by(draft.cluster().map(|cluster| &**cluster))
}

/// The names of the volumes whose files only this board could save, sorted.
pub fn volumes_saved_by<'a>(
    node: &NodeId,
    local: impl Iterator<Item = &'a Arc<LocalVolume>>,
    replicated: impl Iterator<Item = &'a Arc<ReplicatedVolume>>,
) -> Vec<String> {
    let has_files = |copy: &LocalCopy| copy.contents == Contents::Files && !copy.is_superseded;
    let local = local.filter(|volume| !volume.is_folder() && volume.copy_on(node).is_some_and(has_files));
    let replicated = replicated
        .filter(|volume| volume.writer.as_ref() == Some(node) && !is_being_filled(&volume.spec.name));
    let names = local
        .map(|volume| &volume.name)
        .chain(replicated.map(|volume| &volume.spec.name));
    names.collect::<BTreeSet<_>>().into_iter().cloned().collect()
}

/// Returns the title.
pub(super) fn check(draft: &Draft<'_>, spec: &Backup) -> Result<String, String> {
    check_set_up(draft)?;
    if spec.volumes.len() > MAX_VOLUMES {
        return Err(format!(
            "specify at most {MAX_VOLUMES} volumes, or none to save all"
        ));
    }
    spec.volumes
        .iter()
        .try_for_each(|name| model::check_volume_name(name))?;
    Ok(match (spec.volumes.is_empty(), spec.nightly) {
        (true, true) => "scheduled backup".to_owned(),
        (true, false) => "backup".to_owned(),
        (false, _) => format!("backup of {}", first_names(&spec.volumes)),
    })
}

fn on_leader(phase: Phase, step: BackupStep) -> Next {
    Next::Phase(phase, Some(Step::on_leader(Action::Backup(step))))
}

/// The rule of `bramble backup check`.
pub(super) fn next_of_check(
    draft: &mut Draft<'_>,
    operation: &Operation,
    outcome: Option<Outcome>,
) -> Result<Next, String> {
    let output = match (operation.status.phase, outcome.transpose()?) {
        (Phase::Pending, _) => return Ok(on_leader(Phase::Checking, BackupStep::Check { share: false })),
        (_, None) => return Ok(Next::Wait),
        (_, Some(output)) => output.backup,
    };
    record_damage(draft, &output);
    match output.failures.is_empty() {
        true => Ok(Next::Finish(Vec::new())),
        false => Err(format!(
            "the repository is damaged. Run bramble backup to save the volumes' current files again:\n  {}",
            output.failures.join("\n  ")
        )),
    }
}

fn record_damage(draft: &mut Draft<'_>, checked: &BackupOutput) {
    // Nothing can heal the last backup of a volume that is gone.
    let exists = |name: &&String| draft.local_volume(name).is_some() || draft.volume_named(name).is_some();
    let damaged: Vec<String> = checked.damaged.iter().filter(exists).cloned().collect();
    let summary = match damaged.is_empty() {
        true => checked.failures.first().cloned(),
        false => Some(format!(
            "files are missing from the last backup of {}",
            first_names(&damaged)
        )),
    };
    draft.set_backup_label(backup_secret::DAMAGED, summary.as_deref());
}

pub(super) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &Backup,
    outcome: Option<Outcome>,
) -> Result<Next, String> {
    backup_schedule::check_duration(draft, operation)?;
    match (operation.status.step.clone(), outcome) {
        (Some(_), None) => return Ok(Next::Wait),
        (Some(step), Some(outcome)) => absorb(draft, operation, &step, outcome),
        (None, _) => {}
    }
    let phase = operation.status.phase;
    if phase == Phase::Pending && spec.nightly {
        return Ok(on_leader(Phase::Checking, BackupStep::Check { share: true }));
    }
    if matches!(phase, Phase::Pending | Phase::Checking | Phase::Saving) {
        if let Some(next) =
            await_open(draft, operation, spec).or_else(|| save_volumes(draft, operation, spec))
        {
            return Ok(next);
        }
        report_unsaved(draft, operation, spec);
        if spec.volumes.is_empty() {
            return Ok(on_leader(Phase::SavingCluster, BackupStep::SaveCluster));
        }
    }
    let days = backup_schedule::kept_days(draft).filter(|_| spec.nightly && phase != Phase::Pruning);
    if let Some(days) = days {
        return Ok(on_leader(Phase::Pruning, BackupStep::Forget(days)));
    }
    let failures = operation.status.backup.take().unwrap_or_default().failures;
    if !failures.is_empty() {
        return Err(format!("the backup is incomplete:\n  {}", failures.join("\n  ")));
    }
    if spec.volumes.is_empty() {
        backup_schedule::record_success(draft, operation);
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
fn absorb(draft: &mut Draft<'_>, operation: &mut Operation, step: &Step, outcome: Outcome) {
    let output = match (outcome, &step.node) {
        (Ok(output), _) => output.backup,
        (Err(error), Some(node)) => {
            return add_failure(
                operation,
                format!("the volumes of {} were not saved: {error}", draft.node_name(node)),
            );
        }
        (Err(error), None) => return add_failure(operation, phase_failure(operation.status.phase, &error)),
    };
    if operation.status.phase == Phase::Checking {
        record_damage(draft, &output);
        // Not a failure: this backup repairs the damage, and a retry would clear the label within the hour.
        return output
            .failures
            .into_iter()
            .for_each(|line| add_note(&mut operation.status, line));
    }
    output
        .failures
        .into_iter()
        .for_each(|failure| add_failure(operation, failure));
    let (
        Action::Backup(BackupStep::Save {
            twins,
            volumes: named,
            ..
        }),
        Some(node),
    ) = (&step.action, &step.node)
    else {
        return;
    };
    for (name, snapshot) in output.volumes {
        let is_tracked = draft.local_volume(&name).is_some() || draft.volume_named(&name).is_some();
        if twins.contains(&name) || !(is_tracked || named.contains(&name)) {
            continue;
        }
        if let Some(snapshot) = snapshot {
            record_backup(draft, &name, node, snapshot);
        }
        operation
            .status
            .backup
            .get_or_insert_default()
            .attempted
            .insert(name);
    }
}

fn record_backup(draft: &mut Draft<'_>, name: &str, node: &NodeId, snapshot: String) {
    let backup = Some(VolumeBackup {
        time: draft.now,
        snapshot,
    });
    if let Some(volume) = draft.volume_named(name) {
        let volume = ReplicatedVolume {
            last_backup: backup,
            ..(**volume).clone()
        };
        return draft.set_volume(volume);
    }
    if home(draft, name).as_ref() == Some(node) {
        draft.edit_local_volume(name, |_, volume| volume.last_backup = backup);
    }
}

/// The board that has a volume's data.
fn home(draft: &Draft<'_>, name: &str) -> Option<NodeId> {
    match draft.volume_named(name) {
        Some(replicated) => replicated.writer.clone(),
        None => Some(draft.local_volume(name)?.primary()?.node.clone()),
    }
}

/// The volumes that the backup is meant to have, and has not attempted.
fn unattempted(draft: &Draft<'_>, spec: &Backup, status: &BackupStatus) -> Vec<String> {
    let has_files = |copy: &LocalCopy| matches!(copy.contents, Contents::Files | Contents::Missing);
    let local = draft
        .local_volumes()
        .filter(|volume| !volume.is_folder() && volume.primary().is_some_and(has_files));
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

/// True if the board may have some of the volumes. The store does not track anonymous volumes, so any board may have an unknown one.
fn may_have(draft: &Draft<'_>, spec: &Backup, node: &NodeId) -> bool {
    let has = |name: &String| match (draft.volume_named(name), draft.local_volume(name)) {
        (Some(replicated), _) => replicated.writer.as_ref() == Some(node),
        (None, Some(local)) => local.copy_on(node).is_some(),
        (None, None) => true,
    };
    spec.volumes.is_empty() || spec.volumes.iter().any(has)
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
        .is_some_and(|status| !status.asked.is_empty());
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
    draft.wake(draft.deadline(operation.meta.updated_at, OPEN_TIMEOUT)?);
    Some(Next::Wait)
}

/// The next step that saves volumes; none once all boards were asked.
fn save_volumes(draft: &Draft<'_>, operation: &mut Operation, spec: &Backup) -> Option<Next> {
    let has_step = operation.status.step.is_some() || operation.status.phase != Phase::Saving;
    let status = operation.status.backup.get_or_insert_default();
    let mut boards: Vec<_> = draft
        .nodes()
        .filter(|node| node.status.state != NodeState::Down && is_trusted(draft, node))
        .collect();
    boards.sort_by_key(|node| &node.description.hostname);
    let mut boards = boards.into_iter().map(|node| &node.id);
    let times_asked = |node: &NodeId| status.asked.iter().filter(|asked| *asked == node).count();
    let first = boards
        .clone()
        .find(|node| times_asked(node) == 0 && may_have(draft, spec, node));
    let (node, volumes) = match first {
        Some(node) => (node, spec.volumes.clone()),
        // A volume may have moved to a board that was asked already.
        None => {
            let missed = unattempted(draft, spec, status);
            if lock_holder(draft, &missed).is_some() {
                return Some(if has_step {
                    Next::Phase(Phase::Saving, None)
                } else {
                    Next::Wait
                });
            }
            let on = |node: &NodeId| {
                Vec::from_iter(
                    missed
                        .iter()
                        .filter(|name| home(draft, name).as_ref() == Some(node))
                        .cloned(),
                )
            };
            let node = boards.find(|node| times_asked(node) < 2 && !on(node).is_empty())?;
            (node, on(node))
        }
    };
    status.asked.push(node.clone());
    let twins = draft.local_volumes().filter(|volume| {
        !volume.is_folder()
            && volume.copy_on(node).is_some()
            && volume.primary().is_some_and(|primary| primary.node != *node)
    });
    let twins = twins.map(|volume| volume.name.clone()).collect();
    let step = BackupStep::Save {
        volumes,
        twins,
        live: spec.live,
    };
    Some(Next::Phase(
        Phase::Saving,
        Some(Step::on(node, Action::Backup(step))),
    ))
}

/// Says why volumes were not saved.
fn report_unsaved(draft: &Draft<'_>, operation: &mut Operation, spec: &Backup) {
    let is_named = !spec.volumes.is_empty();
    let left_out = report_untrusted(draft, operation, spec);
    let mut unsaved = unattempted(draft, spec, operation.status.backup.get_or_insert_default());
    unsaved.retain(|name| !left_out.contains(name));
    for name in unsaved {
        let (reason, is_failure) = why_unsaved(draft, &name);
        match is_failure || is_named {
            true => add_failure(operation, reason),
            false => add_note(&mut operation.status, reason),
        }
    }
    for node in draft
        .nodes()
        .filter(|node| node.status.state == NodeState::Down && !is_named && is_trusted(draft, node))
    {
        let text = format!(
            "{} does not answer: its volumes were not saved",
            draft.node_name(&node.id)
        );
        // Twins, such as the volumes of a global service, and volumes without a name.
        let has_tasks = draft.tasks_on(&node.id).any(|task| task.is_standalone());
        let mut copies = draft
            .local_volumes()
            .filter(|volume| !volume.is_folder())
            .filter_map(|volume| volume.copy_on(&node.id));
        match has_tasks || copies.any(LocalCopy::has_data) {
            true => add_failure(operation, text),
            false => add_note(&mut operation.status, text),
        }
    }
}

/// Names the workers that were left out as they are not trusted, with their volumes. Returns those volumes.
fn report_untrusted(draft: &Draft<'_>, operation: &mut Operation, spec: &Backup) -> Vec<String> {
    let (is_named, mut left_out) = (!spec.volumes.is_empty(), Vec::new());
    let unsaved = unattempted(draft, spec, operation.status.backup.get_or_insert_default());
    for node in draft.nodes().filter(|node| !is_trusted(draft, node)) {
        let mut names = volumes_saved_by(&node.id, draft.local_volumes(), draft.volumes());
        if is_named {
            names.retain(|name| spec.volumes.contains(name));
            // Includes volumes without files, which have no other board either.
            let homed = unsaved
                .iter()
                .filter(|name| home(draft, name).as_ref() == Some(&node.id));
            names = Vec::from_iter(names.iter().chain(homed).cloned().collect::<BTreeSet<_>>());
        }
        let text = match names.is_empty() {
            true if is_named => continue,
            true => format!("skipped: {}", node.backup_refusal()),
            false => format!("not saved: {}. {}", first_names(&names), node.backup_refusal()),
        };
        match is_named && names.iter().any(|name| unsaved.contains(name)) {
            true => add_failure(operation, text),
            false => add_note(&mut operation.status, text),
        }
        left_out.extend(names);
    }
    left_out
}

/// The reason why no board has attempted a volume, and whether that fails a backup of everything.
fn why_unsaved(draft: &Draft<'_>, name: &str) -> (String, bool) {
    let is_replicated = draft.volume_named(name).is_some();
    let copies = draft
        .local_volume(name)
        .into_iter()
        .flat_map(|volume| &volume.copies);
    let has = |contents: Contents| copies.clone().any(|copy| copy.contents == contents);
    match home(draft, name) {
        None if draft.volume_named(name).is_some_and(|volume| volume.is_new) => (
            format!("{name} was not saved: no container has used it yet"),
            false,
        ),
        // A closed volume does not change, and failing would fail the backup every night.
        None if is_replicated => (
            format!("{name} was not saved: no board can open it (docker volume inspect {name})"),
            false,
        ),
        _ if has(Contents::Device) || has(Contents::Remote) => (
            format!(
                "volume {name} stores its files externally (docker volume inspect {name}), so backups skip it"
            ),
            false,
        ),
        Some(node) if copies.clone().any(|copy| copy.node == node && copy.is_offline) => (
            format!("{name} was not saved: its disk is missing (bramble disk ls)"),
            true,
        ),
        Some(node) if draft.node(&node).is_none() || has(Contents::Missing) => (
            format!("{name} was not saved: its files are lost. Its last backup is kept"),
            false,
        ),
        Some(node) if present(draft, &node).is_err() => (
            format!("{name} was not saved: {} does not answer", draft.node_name(&node)),
            true,
        ),
        Some(node) if is_replicated => (
            format!(
                "{}: {name} was not saved: see docker volume inspect {name}",
                draft.node_name(&node)
            ),
            true,
        ),
        _ => (format!("no board that answers has a volume {name}"), false),
    }
}
