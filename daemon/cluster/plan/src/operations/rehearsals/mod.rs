//! Rehearsals.
//!
//! ```text
//!  measuring, until a board has room → restoring, volume by volume → creating the copy → watching it → the copy is removed
//! ```
//! The app itself is not touched. The outcome is noted in its object.

mod copy;
pub(super) mod schedule;

pub use copy::{RehearsalCopy, rehearsal_copy};

use super::backups::{self, records};
use super::{Failure, Next, Outcome, absence, add_note, check_managers};
use crate::apps;
use crate::constraint_enforcer::reserved;
use crate::draft::{Draft, takes_tasks};
use crate::orchestrator::update::settings::start_limit;
use crate::{new_task, platforms};
use jiff::SignedDuration;
use management::{
    Action, BackupStep, FailureKind, Operation, Phase, RehearsalProgress, Rehearsals, Rehearse, Restore,
    Step, StepOutput, rehearsal_name,
};
use model::{Contents, NodeId, Service, TaskState, VolumeBackup, size_in_words};
use state::Format;
use std::sync::Arc;

/// The longest time for which the copy has to keep running. A shorter `bramble.update.healthy_time` counts instead.
const STEADY: SignedDuration = SignedDuration::from_secs(30);
/// A program may end a few times until its database is up.
const MAX_FAILURES: u32 = 5;
/// The memory that a program without a reservation is taken to need.
const USUAL_MEMORY: u64 = 128 << 20;

/// The volumes that an app has files in, with their last backups.
fn backups_of(draft: &Draft<'_>, spec: &Rehearse) -> Result<Vec<(String, VolumeBackup)>, String> {
    let (app, members) = (&spec.app, draft.members_of(&spec.app));
    if members.is_empty() {
        return Err(format!("app {app} not found: see bramble app ls"));
    }
    let (data, mut all) = (apps::data::of(draft, &members), Vec::new());
    for name in data.saved_volumes() {
        let is_empty = data.local.iter().any(|one| {
            one.name == name
                && one
                    .copy
                    .as_ref()
                    .is_some_and(|copy| copy.contents == Contents::Empty)
        });
        match records::last(draft, spec.place, &name) {
            Some(backup) => all.push((name, backup)),
            None if is_empty => {}
            None => {
                return Err(format!(
                    "volume {name} has no complete backup{}: run bramble backup {app}",
                    spec.place.suffix()
                ));
            }
        }
    }
    match all.is_empty() {
        true => Err(format!(
            "{app} has no volume with a backup, so there is nothing to prove"
        )),
        false => Ok(all),
    }
}

/// Returns the title.
pub(super) fn check(draft: &Draft<'_>, spec: &Rehearse) -> Result<String, String> {
    backups::check_set_up(draft, spec.place)?;
    check_managers(draft, Format::Apps)?;
    backups_of(draft, spec)?;
    match copy::members(draft, &spec.app)
        .iter()
        .all(|member| member.spec.is_job())
    {
        true => Err(format!("{} has no program that is meant to run", spec.app)),
        false => Ok(format!("rehearsal of {}{}", spec.app, spec.place.suffix())),
    }
}

fn progress(operation: &mut Operation) -> &mut RehearsalProgress {
    operation.status.rehearsal.get_or_insert_default()
}

/// The name of the copy of the volume with this index.
fn volume_name(operation: &Operation, index: usize) -> String {
    format!("{}_{index}", rehearsal_name(&operation.id))
}

pub(super) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &Rehearse,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    match (operation.status.phase, outcome) {
        (Phase::Pending, _) => {
            progress(operation).volumes = backups_of(draft, spec)?;
            ask_next_board(draft, operation, spec)
        }
        (Phase::Watching, _) => watch(draft, operation, spec),
        (_, None) => Ok(Next::Wait),
        (Phase::Measuring, Some(measured)) => {
            match measured.is_ok_and(|found| has_room(draft, operation, spec, &found)) {
                true => Ok(restore_next(operation, spec)),
                false => ask_next_board(draft, operation, spec),
            }
        }
        (Phase::Restoring, Some(restored)) => {
            restored.map_err(|error| {
                Failure::new(error.kind, format!("its backup can't be restored: {error}"))
            })?;
            progress(operation).restored += 1;
            Ok(restore_next(operation, spec))
        }
        (_, Some(created)) => created.map(|_| Next::Phase(Phase::Watching, None)),
    }
}

/// The bytes that the copy needs on a disk, and in memory.
fn needs(draft: &Draft<'_>, operation: &Operation, spec: &Rehearse) -> (u64, u64) {
    let volumes = operation
        .status
        .rehearsal
        .iter()
        .flat_map(|progress| &progress.volumes);
    let memory = |member: &Arc<Service>| {
        u64::try_from(reserved(&new_task::sample(draft, member)).1)
            .unwrap_or_default()
            .max(USUAL_MEMORY)
    };
    (
        volumes
            .map(|(_, backup)| backup.bytes)
            .fold(0, u64::saturating_add),
        copy::members(draft, &spec.app)
            .iter()
            .map(memory)
            .fold(0, u64::saturating_add),
    )
}

fn has_room(draft: &Draft<'_>, operation: &Operation, spec: &Rehearse, found: &StepOutput) -> bool {
    let (disk, memory) = needs(draft, operation, spec);
    // The apps on that disk need room to grow meanwhile.
    found.room >= disk.saturating_add(disk / 2) && found.memory >= memory
}

/// Boards with a data disk are asked first, which spares the cards; then those with the fewest tasks.
fn ask_next_board(draft: &Draft<'_>, operation: &mut Operation, spec: &Rehearse) -> Result<Next, Failure> {
    let (members, asked) = (copy::members(draft, &spec.app), progress(operation).asked.clone());
    let usable = draft.nodes().filter(|node| {
        takes_tasks(node)
            && backups::is_trusted(draft, node)
            && draft.ailment(&node.id).is_none()
            && !asked.contains(&node.id)
            && members.iter().all(|member| platforms::allow(draft, member, node))
    });
    let lacks_disk = |node: &NodeId| {
        draft
            .reports
            .inventories
            .get(node)
            .is_none_or(|inventory| inventory.data_disks.is_empty())
    };
    let best = usable.min_by_key(|node| {
        (
            lacks_disk(&node.id),
            draft.tasks_on(&node.id).filter(|task| task.is_wanted()).count(),
        )
    });
    let Some(node) = best else {
        let (disk, memory) = needs(draft, operation, spec);
        return Err(format!(
            "no board has room for {} of files and {} of memory",
            size_in_words(disk),
            size_in_words(memory)
        )
        .into());
    };
    progress(operation).asked.push(node.id.clone());
    Ok(Next::Phase(
        Phase::Measuring,
        Some(Step::on(&node.id, Action::Measure(Vec::new()))),
    ))
}

fn restore_next(operation: &mut Operation, spec: &Rehearse) -> Next {
    let progress = progress(operation).clone();
    let Some(((source, backup), node)) = progress.volumes.get(progress.restored).zip(progress.asked.last())
    else {
        return Next::Phase(Phase::Creating, Some(Step::on_leader(Action::StartRehearsal)));
    };
    let restore = Restore {
        snapshot: backup.snapshot.clone(),
        source: source.clone(),
        volume: volume_name(operation, progress.restored),
        node: node.clone(),
        // A new leader may repeat the step. A damaged backup then fails, as it should.
        replace: true,
        place: spec.place,
        ..Restore::default()
    };
    let step = Action::Backup(BackupStep::Restore {
        restore,
        staged: false,
    });
    Next::Phase(Phase::Restoring, Some(Step::on(node, step)))
}

/// Waits until each program of the copy has run for a while. A task with a health check runs only once it is healthy.
fn watch(draft: &mut Draft<'_>, operation: &mut Operation, spec: &Rehearse) -> Result<Next, Failure> {
    if let Some(node) = progress(operation).asked.last() {
        absence::check_not_lost(draft, node)?;
    }
    let (members, copies) = (
        copy::members(draft, &spec.app),
        draft.members_of(&rehearsal_name(&operation.id)),
    );
    if copies.is_empty() {
        return Err("its services were removed".to_owned().into());
    }
    let healthy_times = members
        .iter()
        .map(|member| draft.label_options(&member.id).update.healthy_time);
    let steady = healthy_times.min().unwrap_or(STEADY).min(STEADY);
    let limit = members
        .iter()
        .map(|member| start_limit(draft, member))
        .max()
        .unwrap_or_default();
    let (end, mut is_proved) = (
        draft.deadline(operation.phase_start(), limit.saturating_add(steady)),
        true,
    );
    for service in copies.iter().filter(|service| !service.spec.is_job()) {
        let running = draft
            .tasks_of(&service.id)
            .find(|task| task.is_wanted() && task.status.state == TaskState::Running);
        let rest = running.map(|task| draft.deadline(task.status.timestamp, steady));
        let has_given_up = draft
            .tasks_of(&service.id)
            .any(|task| task.origin.failures >= MAX_FAILURES);
        match (rest, end) {
            (Some(None), _) => continue,
            (_, Some(end)) if !has_given_up => draft.wake(rest.flatten().unwrap_or(end)),
            _ => {
                return Err(Failure::new(
                    FailureKind::Unhealthy,
                    why_unhealthy(draft, service),
                ));
            }
        }
        is_proved = false;
    }
    if !is_proved {
        return Ok(Next::Wait);
    }
    let saved = progress(operation)
        .volumes
        .iter()
        .map(|(_, backup)| backup.time)
        .min()
        .unwrap_or_default();
    let note = format!(
        "{} became healthy on its backup of {}",
        spec.app,
        saved.strftime("%Y-%m-%d %H:%M UTC")
    );
    add_note(&mut operation.status, note);
    record(draft, spec, |rehearsals, now| {
        (rehearsals.proved_at, rehearsals.failure) = (Some(now), None)
    });
    Ok(Next::Finish(clean_up(operation)))
}

fn why_unhealthy(draft: &Draft<'_>, service: &Service) -> String {
    let errors = draft
        .tasks_of(&service.id)
        .filter_map(|task| Some((task.status.timestamp, task.status.err.as_deref()?)));
    let error = errors
        .max()
        .map_or("it did not start in time", |(_, error)| error);
    format!(
        "{} did not become healthy on the restored files: {error}",
        copy::original_name(service)
    )
}

fn record(draft: &mut Draft<'_>, spec: &Rehearse, change: impl FnOnce(&mut Rehearsals, model::Timestamp)) {
    let mut app = draft.app(&spec.app);
    let rehearsals = app.rehearsals.get_or_insert_default();
    (rehearsals.tried_at, rehearsals.obstacle) = (draft.now, None);
    change(rehearsals, draft.now);
    draft.set_app(app);
}

fn clean_up(operation: &Operation) -> Vec<Step> {
    let progress = operation.status.rehearsal.as_ref();
    let Some((progress, node)) = progress.and_then(|progress| Some((progress, progress.asked.last()?)))
    else {
        return Vec::new();
    };
    let volumes = (0..progress.volumes.len()).map(|index| volume_name(operation, index));
    vec![
        Step::on_leader(Action::EndRehearsal),
        Step::on(node, Action::RemoveVolumes(volumes.collect())),
    ]
}

/// A rehearsal that restored nothing, or lost its board, says nothing about the backup.
pub(super) fn undo(draft: &mut Draft<'_>, operation: &Operation, spec: &Rehearse) -> Vec<Step> {
    let has_begun = !matches!(operation.status.phase, Phase::Pending | Phase::Measuring);
    let is_verdict = has_begun && operation.status.error_kind != Some(FailureKind::BoardLost);
    record(draft, spec, |rehearsals, _| {
        match operation.status.error.clone() {
            Some(error) if is_verdict => rehearsals.failure = Some(error),
            error => rehearsals.obstacle = error,
        }
    });
    if has_begun {
        clean_up(operation)
    } else {
        Vec::new()
    }
}
