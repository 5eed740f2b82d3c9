//! The end of a hold: the stored specs replace the services that the planner has run meanwhile.

use super::{open_changes, services_of, way_back};
use crate::draft::Draft;
use crate::operations::updates::record;
use crate::operations::updates::update::progress;
use crate::orchestrator::update::bump_version;
use management::{AppChange, ChangeEnding, Operation};
use model::{Service, ServiceSpec, Timestamp, UpdateState, UpdateStatus};
use spec::touches_tasks;

/// Gives the planner the newest specs of a held change.
pub(super) fn release(draft: &mut Draft<'_>, operation: &mut Operation, change: &mut AppChange) {
    if !std::mem::take(&mut change.is_held) {
        return;
    }
    progress(operation).stop = None;
    for member in &mut change.services {
        let running = draft.service(&member.id).cloned();
        let mut next = draft.unheld(&member.id);
        if let (Some(next), Some(running)) = (&mut next, &running) {
            skip_unreleased(next, running);
            continue_from(next, running, draft.now);
        }
        member.keep(running.as_deref());
        draft.replace_service(&member.id, next);
    }
    for service in services_of(draft, &change.app) {
        record::edit(draft, &service.id, |updates| {
            updates.failure.take_if(|failure| failure.snapshots.is_empty());
        });
    }
    end_earlier_watch(draft, operation, change);
}

/// A rollback starts without a backup, so it must not lead to an image that came and went during the hold. Undoing a rollback is an update.
fn skip_unreleased(next: &mut Service, running: &Service) {
    let state = next.update_status.as_ref().map(|status| status.state);
    let images = [running.spec.image(), next.spec.image()];
    if state != Some(UpdateState::RollbackStarted)
        && next
            .previous_spec
            .as_ref()
            .is_some_and(|previous| !images.contains(&previous.image()))
        && next.spec_version > running.spec_version
        && let Some(previous) = &mut next.previous_spec
    {
        ServiceSpec::clone_from(previous, &running.spec);
        let has_moved = running.spec.registry() != next.spec.registry();
        next.previous_registry_auth = running.registry_auth.clone().filter(|_| has_moved);
    }
}

/// During the hold, the running service may have counted versions and runs of its own.
fn continue_from(next: &mut Service, running: &Service, now: Timestamp) {
    let is_behind = next.spec_version <= running.spec_version;
    next.spec_version = next.spec_version.max(running.spec_version);
    let replaces_tasks = touches_tasks(&running.spec, &next.spec);
    if is_behind || crate::new_task::iteration(next) < crate::new_task::iteration(running) {
        next.job_status.clone_from(&running.job_status);
    }
    match (is_behind, replaces_tasks) {
        (true, true) => bump_version(next),
        (true, false) => next.update_status.clone_from(&running.update_status),
        (false, _) => {}
    }
    if replaces_tasks {
        show_progress(next, "update in progress".to_owned(), now);
    }
}

/// A user's rollback keeps its status, by which the orchestrator chooses the rules.
pub(super) fn show_progress(service: &mut Service, message: String, now: Timestamp) {
    let state = service.update_status.as_ref().map(|status| status.state);
    if !service.spec.is_job() && state != Some(UpdateState::RollbackStarted) {
        service.update_status = Some(UpdateStatus {
            state: UpdateState::Updating,
            started_at: Some(now),
            message,
            ..UpdateStatus::default()
        });
    }
}

/// If the app's earlier change never ran, its way back and its snapshots become those of this change.
fn end_earlier_watch(draft: &mut Draft<'_>, operation: &mut Operation, change: &mut AppChange) {
    let earlier = open_changes(draft, &change.app).find(|(other, _)| other.id != operation.id);
    let Some((mut other, mut earlier)) = earlier.map(|(other, earlier)| (other.clone(), earlier.clone()))
    else {
        return;
    };
    if change.ending == Some(ChangeEnding::TakenBack) {
        // The app has the earlier change's images again, so that watch goes on.
        earlier.versions.append(&mut change.versions);
    } else if !change.extends_earlier {
        earlier.ending = Some(ChangeEnding::Accepted);
    } else {
        earlier.ending = Some(ChangeEnding::Replaced);
        for member in earlier.services.drain(..) {
            change.include(&member.id, None).previous = member.previous;
        }
        change.versions.append(&mut earlier.versions);
        change.earlier_images = std::mem::take(&mut earlier.earlier_images);
        way_back::prefer(
            &mut progress(operation).snapshots,
            &progress(&mut other).snapshots,
        );
    }
    progress(&mut other).change = Some(earlier);
    draft.set_operation(other);
}
