//! The backup before an update.
//!
//! ```text
//!  queued → saving, while the app runs ───────────────────────→ the images may change
//!              └→ stopping → saving the last changes ──┘   (several volumes)
//! ```
//! One volume is saved at one moment by the backup itself. Several are only of one moment while nothing writes to any of them.

use super::data::{self, Copies};
use super::readiness;
use super::update::{Member, cancel, progress, skips_backup};
use crate::apps::anonymous;
use crate::draft::Draft;
use crate::operations::claims::{self, Resource};
use crate::operations::{Failure, Next, Outcome, add_note, backups, left_volumes, opening, stops};
use crate::orchestrator::update::settings::start_limit;
use jiff::SignedDuration;
use management::{AppStop, Backup, Operation, Phase, SavedVolume};
use model::{AppSnapshot, Service, short_digest};
use std::sync::Arc;

/// The longest stop of an app. The repository may hang.
const MAX_STOP: SignedDuration = SignedDuration::from_mins(15);
/// For a board to open a replicated volume.
const OPEN_TIMEOUT: SignedDuration = SignedDuration::from_mins(5);

/// None once the images may change.
pub(super) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    members: &[Member],
    outcome: Option<Outcome>,
) -> Result<Option<Next>, Failure> {
    let mut copies = Copies::new();
    for service in services(members).filter(|_| !skips_backup(operation)) {
        copies.extend(data::to_save(draft, service)?);
    }

    if let Some(stop) = stops::of_update(operation) {
        let has_other_volumes = stop.volumes != data::names(&copies);

        // Unlike a cancellation, a failure has a backoff and a condition, so no loop keeps stopping the app.
        if has_other_volumes && operation.is_automatic {
            return Err("the app's volumes have changed during its backup"
                .to_owned()
                .into());
        }
        if has_other_volumes || services(members).any(|service| draft.is_app_stopped(service)) {
            return Ok(Some(cancel(operation, "a user has changed the app meanwhile")));
        }
    }

    if operation.status.phase == Phase::Queued {
        return begin(draft, operation, members, !copies.is_empty());
    }
    if let Some(next) = await_pass(draft, operation, &copies, outcome)? {
        return Ok(Some(next));
    }
    // The backup is repeated after the wait, so that a restore loses as little as possible.
    if stops::of_update(operation).is_none()
        && (has_missed_window(draft, operation, members)
            || claims::check(draft, Some(&*operation), &[Resource::Disruption.shared()]).is_err()
            || check_steady(draft, members).is_err())
    {
        return Ok(Some(Next::Phase(Phase::Queued, None)));
    }
    let updated: Vec<Arc<Service>> = members.iter().map(|member| member.service.clone()).collect();
    after_pass(draft, operation, &copies, &updated, false)
}

/// The phases `stopping` and `saving`; none once a pass over all volumes has ended.
pub(super) fn await_pass(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    copies: &Copies,
    outcome: Option<Outcome>,
) -> Result<Option<Next>, Failure> {
    let stop = stops::of_update(operation).cloned();
    if let Some(stop) = &stop {
        let deadline = draft.deadline(stop.since, MAX_STOP);
        let reason = || {
            check_quiet(draft, operation, stop)
                .err()
                .unwrap_or_else(|| "saving the last changes took over 15 minutes".to_owned())
        };
        draft.wake(deadline.ok_or_else(|| Failure::timeout(reason()))?);
    }
    match (operation.status.phase, &stop) {
        (Phase::Stopping, Some(stop)) if check_quiet(draft, operation, stop).is_err() => {
            return Ok(Some(Next::Wait));
        }
        (Phase::Stopping, _) => return Ok(Some(Next::Phase(Phase::Saving, None))),
        _ => {}
    }
    if let (None, Err(reason)) = (&operation.status.backup, check_open(draft, &data::names(copies))) {
        draft.wake(
            draft
                .deadline(operation.phase_start(), OPEN_TIMEOUT)
                .ok_or_else(|| Failure::timeout(reason))?,
        );
        return Ok(Some(Next::Wait));
    }
    save(draft, operation, copies, outcome)
}

/// Stops the app for a second pass if it has several volumes, or `must_stop`; none once the images may change.
pub(super) fn after_pass(
    draft: &Draft<'_>,
    operation: &mut Operation,
    copies: &Copies,
    updated: &[Arc<Service>],
    must_stop: bool,
) -> Result<Option<Next>, Failure> {
    let volumes = data::names(copies);
    if stops::of_update(operation).is_none() && (volumes.len() > 1 || must_stop) {
        match obstacle_to_stop(draft, updated, &volumes) {
            Some(reason) => add_note(
                &mut operation.status,
                format!("the volumes are not saved at one moment: {reason}, and keeps running"),
            ),
            None => {
                let progress = progress(operation);
                progress.snapshots.clear();
                progress.stop = Some(AppStop {
                    volumes,
                    since: draft.now,
                });
                return Ok(Some(Next::Phase(Phase::Stopping, None)));
            }
        }
    }
    note_snapshots(draft, operation, copies)?;
    left_volumes::note(draft, operation);
    Ok(None)
}

/// The members whose labels and state decide on the update. The others only have the same tag.
fn services(members: &[Member]) -> impl Iterator<Item = &Service> {
    let has_label = |member: &Member| member.service.spec.labels.contains_key(model::UPDATE_LABEL);
    let needs_label = members.first().is_some_and(has_label);
    let others = members.iter().skip(1).filter(move |member| {
        let spec = &member.service.spec;
        !spec.is_job() && spec.replicas() != Some(0) && (has_label(member) || !needs_label)
    });
    members
        .iter()
        .take(1)
        .chain(others)
        .map(|member| &*member.service)
}

fn check_steady(draft: &Draft<'_>, members: &[Member]) -> Result<(), String> {
    services(members).try_for_each(|service| {
        readiness::check_steady(draft, service).map_err(|reason| match members.len() {
            1 => reason,
            _ => format!("{}: {reason}", service.spec.name),
        })
    })
}

/// Checks that nothing writes to the volumes, and that a board can read each.
fn check_quiet(draft: &Draft<'_>, operation: &Operation, stop: &AppStop) -> Result<(), String> {
    stops::check_stopped(draft, operation)?;
    check_open(draft, &stop.volumes)
}

fn check_open(draft: &Draft<'_>, volumes: &[String]) -> Result<(), String> {
    let mut replicated = volumes.iter().filter_map(|name| draft.volume_named(name));
    replicated.try_for_each(|volume| opening::open_on(draft, volume).map(drop))
}

/// The reason why a stop would harm a service: its several tasks are meant to keep it available, or the update would otherwise leave its
/// task, and so its anonymous volume, alone.
fn obstacle_to_stop(draft: &Draft<'_>, updated: &[Arc<Service>], volumes: &[String]) -> Option<String> {
    let writing = draft
        .mounting_tasks()
        .filter(|task| task.is_wanted() && stops::writes_any(task, volumes));
    let writers = writing.filter_map(|task| draft.service(&task.service_id));
    updated.iter().chain(writers).find_map(|service| {
        let name = &service.spec.name;
        if !service.spec.is_job() && service.spec.replicas().is_none_or(|replicas| replicas > 1) {
            return Some(format!("{name} has several tasks"));
        }
        let loses_data = service.standalone.is_none()
            && updated.iter().all(|other| other.id != service.id)
            && anonymous::are_data(draft, service)
            && !anonymous::targets(&draft.app(service.app()), service).is_empty();
        loses_data.then(|| format!("{name} has an anonymous volume"))
    })
}

fn has_missed_window(draft: &Draft<'_>, operation: &Operation, members: &[Member]) -> bool {
    let is_closed = |service: &Service| {
        readiness::closed_until(&draft.label_options(&service.id).update, draft.now).is_some()
    };
    operation.is_automatic && services(members).take(1).any(is_closed)
}

fn begin(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    members: &[Member],
    has_data: bool,
) -> Result<Option<Next>, Failure> {
    if has_missed_window(draft, operation, members) {
        return Ok(Some(cancel(
            operation,
            "the window has closed: the update waits for the next",
        )));
    }
    // An update that is saving will be next, and this backup would be out of date afterwards.
    let wanted = if has_data {
        Resource::Disruption.exclusive()
    } else {
        Resource::Disruption.shared()
    };
    if claims::check(draft, Some(operation), &[wanted]).is_err() {
        return Ok(Some(Next::Wait));
    }
    if let Err(reason) = check_steady(draft, members) {
        let limit = services(members)
            .map(|service| start_limit(draft, service))
            .max()
            .unwrap_or_default();
        draft.wake(
            draft
                .deadline(operation.phase_start(), limit)
                .ok_or_else(|| Failure::timeout(reason))?,
        );
        return Ok(Some(Next::Wait));
    }
    progress(operation).snapshots.clear();
    Ok(has_data.then_some(Next::Phase(Phase::Saving, None)))
}

/// One pass over all volumes; none once it has ended.
fn save(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    copies: &Copies,
    outcome: Option<Outcome>,
) -> Result<Option<Next>, Failure> {
    if let Some(Ok(output)) = &outcome {
        for saved in &output.backup.volumes {
            let Some(mut own) = as_restored(draft, copies, saved) else {
                continue;
            };
            let snapshots = &mut progress(operation).snapshots;
            snapshots.retain(|old| (&old.volume, &old.node) != (&own.volume, &own.node));
            if let Some(id) = &saved.snapshot {
                own.snapshot.clone_from(id);
                snapshots.push(own);
            }
        }
    }
    // A backup without names would save the whole cluster.
    if !copies.is_empty() {
        let backup = Backup {
            volumes: data::names(copies),
            ..Backup::default()
        };
        match backups::next(draft, operation, &backup, outcome)? {
            Next::Finish(_) => {}
            next => return Ok(Some(next)),
        }
    }
    operation.status.backup = None;
    Ok(None)
}

/// A saved volume as the restore after a failed update takes it, without its snapshot. A service gets an anonymous volume back under a name.
fn as_restored(draft: &Draft<'_>, copies: &Copies, saved: &SavedVolume) -> Option<AppSnapshot> {
    let named = AppSnapshot {
        volume: saved.name.clone(),
        node: saved.node.clone(),
        time: draft.now,
        ..AppSnapshot::default()
    };
    if copies.contains(&(saved.name.clone(), saved.node.clone())) {
        return Some(named);
    }
    let point = saved.mounted.as_ref()?;
    let is_user = |service: &Service| {
        service.spec.name == point.member
            && service.standalone.is_none()
            && anonymous::are_data(draft, service)
            && draft.label_options(&service.id).update.backup != spec::UpdateBackup::Nothing
    };
    draft
        .services()
        .iter()
        .any(|service| is_user(service))
        .then(|| AppSnapshot {
            volume: point.volume_name(),
            source: Some(saved.name.clone()),
            mounted: Some(point.clone()),
            ..named
        })
}

/// Names each copy's snapshot, and fails if one is missing.
fn note_snapshots(draft: &Draft<'_>, operation: &mut Operation, copies: &Copies) -> Result<(), String> {
    for (volume, node) in copies {
        let (board, mut saved) = (draft.node_name(node), progress(operation).snapshots.iter());
        let found = saved.find(|one| (&one.volume, &one.node) == (volume, node));
        let found = found.ok_or_else(|| format!("{volume} on {board} was not saved"))?;
        let note = format!(
            "{board}: the backup of {volume} is {}",
            short_digest(&found.snapshot)
        );
        add_note(&mut operation.status, note);
    }
    Ok(())
}
