//! Rehearsals.
//!
//! ```text
//!  measuring, until a board has room → restoring, volume by volume → creating the copy → watching it → the copy is removed
//! ```
//! The app itself is not touched. The outcome is noted in its object: a proof, a failure of the backup, or an obstacle. Only a backup that
//! can't be restored, or on which a copy fails that lacks nothing, is a failure.

mod confinement;
mod copy;
pub(super) mod schedule;
mod watch;

pub use copy::{RehearsalCopy, rehearsal_copy};

use super::backups;
use super::{Failure, Next, Outcome, absence, add_note, check_managers, check_release};
use crate::apps::moment::{self, MomentVolume};
use crate::apps::{data, left_out};
use crate::draft::{Draft, takes_tasks};
use crate::scheduler::{Demand, NodeSet};
use crate::{platforms, usage};
use management::{
    Action, BackupStep, FailureKind, Operation, Phase, REHEARSE_LABEL, RehearsalProgress, Rehearsals,
    Rehearse, Restore, Step, StepOutput, rehearsal_name,
};
use model::{MountPoint, NodeId, Notice, Service, notice, size_in_words};
use state::Format;
use std::collections::BTreeSet;
use std::sync::Arc;
use watch::{Diagnosis, Health};

/// The phrases that are kept of what a copy lacks, and the characters of each.
const MAX_LEFT_OUT: (usize, usize) = (20, 200);
/// The least memory that a program is taken to need: a start on restored data takes more than idling does.
const MIN_MEMORY: u64 = 128 << 20;

/// The volumes that are restored, and what the copy will lack.
fn prepare(draft: &Draft<'_>, spec: &Rehearse) -> Result<RehearsalProgress, String> {
    let app = &spec.app;
    if draft.members_of(app).is_empty() {
        return Err(format!("app {app} not found: see bramble app ls"));
    }
    let moment = moment::last(draft, app, spec.place);
    let (mut progress, mut lacks) = (RehearsalProgress::default(), needed_lacks(draft, app));
    let mut harmless = moment.left_out;
    for volume in moment.volumes {
        let title = title(&volume);
        match volume.backup {
            Some(backup) => {
                progress
                    .mounted
                    .extend(volume.mounted.map(|point| (volume.name.clone(), point)));
                progress.volumes.push((volume.name, backup));
            }
            None if volume.is_empty => harmless.push(format!("{title} (empty)")),
            // An earlier release has saved it, but has not recorded that.
            None if volume.mounted.is_some() => drop(lacks.insert(format!("{title} (no backup is known)"))),
            None => {
                return Err(format!(
                    "volume {} has no complete backup{}: run bramble backup {app}",
                    volume.name,
                    spec.place.suffix()
                ));
            }
        }
    }
    if progress.volumes.is_empty() {
        return Err(format!(
            "{app} has no volume with a backup{}, so there is nothing to prove: run bramble backup {app} if it has data",
            spec.place.suffix()
        ));
    }
    harmless.retain(|phrase| !lacks.contains(phrase));
    progress.is_handicapped = !lacks.is_empty();
    progress.left_out = shortened(lacks.into_iter().chain(harmless).collect());
    Ok(progress)
}

fn title(volume: &MomentVolume) -> String {
    match &volume.mounted {
        Some(MountPoint { member, target }) => format!("the anonymous volume at {target} of {member}"),
        None => format!("the volume {}", volume.name),
    }
}

/// The data and the rights for lack of which a copy may fail.
fn needed_lacks(draft: &Draft<'_>, app: &str) -> BTreeSet<String> {
    let (object, copied) = (draft.app(app), copy::members(draft, app));
    let (data, mut all) = (data::of(draft, &draft.members_of(app)), BTreeSet::new());
    for member in &copied {
        let mounts = left_out::of_member(draft, &object, member, &data).into_iter();
        all.extend(mounts.filter(|one| one.is_needed).map(|one| one.phrase.text));
        all.extend(confinement::lacks(draft, member, &copied));
    }
    all
}

fn shortened(phrases: Vec<String>) -> Vec<String> {
    let (count, length) = MAX_LEFT_OUT;
    let more = phrases.len().saturating_sub(count);
    let kept = phrases
        .into_iter()
        .take(count)
        .map(|phrase| phrase.chars().take(length).collect());
    kept.chain((more > 0).then(|| format!("{more} more"))).collect()
}

/// Returns the title.
pub(super) fn check(draft: &Draft<'_>, spec: &Rehearse) -> Result<Notice, String> {
    backups::check_set_up(draft, spec.place)?;
    check_managers(draft, Format::Apps)?;
    prepare(draft, spec)?;
    match copy::members(draft, &spec.app)
        .iter()
        .all(|member| member.spec.is_job())
    {
        true => Err(format!("{} has no program that is meant to run", spec.app)),
        false => Ok(notice![
            "rehearsal of ",
            Notice::app(&spec.app),
            spec.place.suffix()
        ]),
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
            *progress(operation) = prepare(draft, spec)?;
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
        (Phase::Restoring, Some(Ok(_))) => {
            progress(operation).restored += 1;
            Ok(restore_next(operation, spec))
        }
        (Phase::Restoring, Some(Err(failure))) if failure.kind == FailureKind::Step => {
            progress(operation).restore_error = Some(failure.message);
            let check = Action::Backup(BackupStep::Check {
                share: true,
                place: spec.place,
            });
            Ok(Next::Phase(Phase::Checking, Some(Step::on_leader(check))))
        }
        (Phase::Checking, Some(examined)) => find_cause(draft, operation, spec, examined),
        (_, Some(created)) => created.map(|_| Next::Phase(Phase::Watching, None)),
    }
}

/// A failed restore is the backup's fault only if its place can be read, and the board still has room.
fn find_cause(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &Rehearse,
    examined: Outcome,
) -> Result<Next, Failure> {
    let was_check = operation
        .status
        .step
        .as_ref()
        .is_some_and(|step| step.node.is_none());
    let progress = progress(operation);
    let error = progress.restore_error.clone().unwrap_or_default();
    let sizes = progress
        .volumes
        .iter()
        .skip(progress.restored)
        .map(|(_, backup)| backup.bytes);
    let needed = sizes.fold(0, u64::saturating_add);
    match (examined, progress.asked.last()) {
        (Ok(checked), Some(node)) if was_check => {
            backups::checks::record_damage(draft, spec.place, &checked.backup);
            Ok(Next::Phase(
                Phase::Checking,
                Some(Step::on(node, Action::Measure(Vec::new()))),
            ))
        }
        (Ok(measured), _) if measured.room > needed => Err(Failure::new(
            FailureKind::MissingData,
            format!("its backup can't be restored: {error}"),
        )),
        _ => Err(format!("its backup could not be fetched: {error}").into()),
    }
}

/// The bytes that the copy needs on a disk, and in memory.
fn needs(draft: &Draft<'_>, operation: &Operation, spec: &Rehearse) -> (u64, u64) {
    let volumes = operation
        .status
        .rehearsal
        .iter()
        .flat_map(|progress| &progress.volumes);
    let memory = |member: &Arc<Service>| usage::service_memory(draft.reports, member).max(MIN_MEMORY);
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

/// Boards with a data disk are asked first, which spares the cards; then those with the most room, and with the fewest tasks.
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
    let mut boards: Vec<&NodeId> = usable.map(|node| &node.id).collect();
    if !boards.iter().all(|node| lacks_disk(node)) {
        boards.retain(|node| !lacks_disk(node));
    }
    boards.sort_by_cached_key(|node| draft.tasks_on(node).filter(|task| task.is_wanted()).count());
    let (disk, memory) = needs(draft, operation, spec);
    let demand = Demand {
        memory,
        sleeper: None,
        has_data: true,
    };
    let Some(node) = NodeSet::collect(draft).roomiest(&boards, &demand) else {
        return Err(format!(
            "no board has room for {} of files and {} of memory",
            size_in_words(disk),
            size_in_words(memory)
        )
        .into());
    };
    progress(operation).asked.push(node.clone());
    Ok(Next::Phase(
        Phase::Measuring,
        Some(Step::on(node, Action::Measure(Vec::new()))),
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
    match watch::health(draft, operation.phase_start(), &members, &copies) {
        Health::Undecided => return Ok(Next::Wait),
        Health::Failed(diagnosis) => return Err(failure(progress(operation), diagnosis)),
        Health::Healthy => {}
    }
    let left_out = progress(operation).left_out.clone();
    let times = progress(operation).volumes.iter().map(|(_, backup)| backup.time);
    let note = format!(
        "{} became healthy on its backup of {}{}",
        spec.app,
        times.min().unwrap_or_default().strftime("%Y-%m-%d %H:%M UTC"),
        Rehearsals::without(&left_out)
    );
    add_note(&mut operation.status, note);
    record(draft, spec, |rehearsals, now| {
        (rehearsals.proved_at, rehearsals.failure, rehearsals.left_out) = (Some(now), None, left_out);
    });
    Ok(Next::Finish(clean_up(operation)))
}

fn failure(progress: &mut RehearsalProgress, diagnosis: Diagnosis) -> Failure {
    let Diagnosis {
        member,
        error,
        task,
        is_limit,
    } = diagnosis;
    progress.failed_task = task;
    let without = Rehearsals::without(&progress.left_out);
    if is_limit {
        return format!("the copy of {member} could not run, which is no fault of the backup: {error}")
            .into();
    }
    let message = format!("{member} did not become healthy on the restored files{without}: {error}");
    match progress.is_handicapped {
        true => format!(
            "{message}. The backup may be sound, as the copy lacked what the app has. If the app can't run without that, set the container \
             label {REHEARSE_LABEL}=false"
        )
        .into(),
        false => Failure::new(FailureKind::Unhealthy, message),
    }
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
    let discard = progress
        .restore_error
        .as_ref()
        .map(|_| Step::on(node, Action::Settle { committed: false }));
    let removals = [
        Step::on_leader(Action::EndRehearsal),
        Step::on(node, Action::RemoveVolumes(volumes.collect())),
    ];
    discard.into_iter().chain(removals).collect()
}

/// Records a failure or an obstacle. The failed task's log is read before the copy is removed.
pub(super) fn undo(draft: &mut Draft<'_>, operation: &Operation, spec: &Rehearse) -> Vec<Step> {
    let status = &operation.status;
    let progress = status.rehearsal.as_deref();
    let failed_task = progress.and_then(|progress| progress.failed_task.clone());
    let is_verdict = matches!(
        status.error_kind,
        Some(FailureKind::Unhealthy | FailureKind::MissingData)
    );
    // No later rehearsal of such an app could end the warning of an earlier failure.
    let is_excused = failed_task.is_some() && progress.is_some_and(|progress| progress.is_handicapped);
    record(draft, spec, |rehearsals, _| match status.error.clone() {
        Some(error) if is_verdict => rehearsals.failure = Some(error),
        error => {
            rehearsals.obstacle = error;
            rehearsals.failure.take_if(|_| is_excused);
        }
    });
    if matches!(status.phase, Phase::Pending | Phase::Measuring) {
        return Vec::new();
    }
    let read_log = failed_task
        .filter(|_| check_release(draft).is_ok())
        .map(Action::ReadLog);
    read_log
        .map(Step::on_leader)
        .into_iter()
        .chain(clean_up(operation))
        .collect()
}
