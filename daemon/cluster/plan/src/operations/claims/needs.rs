//! The claims of each kind of operation.

use super::{Claim, Priority, Resource};
use crate::apps;
use crate::draft::Draft;
use crate::operations::{backups, restores, stops, updates};
use management::{Action, Operation, OperationSpec, OperationState, Phase, Step};
use model::NodeId;

pub(super) fn volume_locks(names: &[String]) -> Vec<Claim> {
    names
        .iter()
        .map(|name| Resource::Volume(name.clone()).exclusive())
        .collect()
}

/// The locks that an operation has from its creation to its end.
pub(in crate::operations) fn locks_of_spec(draft: &Draft<'_>, spec: &OperationSpec) -> Vec<Claim> {
    let updated = spec.updated_service().and_then(|id| draft.service(id));
    let app = spec.app().or(updated.map(|service| service.app()));
    let own = match spec {
        OperationSpec::Rehearse(_) => Some(Resource::Rehearsal),
        OperationSpec::UpdateSystem(_) | OperationSpec::Board(_) | OperationSpec::ApplySettings(_) => {
            Some(Resource::System)
        }
        OperationSpec::RestoreCluster(_) => Some(Resource::Schedule),
        _ => app.map(|name| Resource::App(name.to_owned())),
    };
    let mut locks = volume_locks(spec.volumes());
    locks.extend(own.map(Resource::exclusive));
    locks.push(Resource::Cluster.shared());
    locks
}

/// The locks that an operation has now.
pub(super) fn locks(draft: &Draft<'_>, operation: &Operation) -> Vec<Claim> {
    let (spec, status) = (&operation.spec, &operation.status);
    // A board that has returned is cleaning up.
    if status.state.has_ended() {
        return volume_locks(spec.volumes());
    }
    // A user's change waits for no other app, and its watch keeps no command waiting.
    if operation.is_of_change() {
        let app = operation
            .held_change()
            .map(|change| Resource::App(change.app.clone()).exclusive());
        return app.into_iter().chain([Resource::Cluster.shared()]).collect();
    }
    let mut locks = locks_of_spec(draft, spec);
    locks.extend(match (spec, status.phase) {
        (OperationSpec::Backup(_), _) if operation.is_automatic => Some(Resource::Schedule.exclusive()),
        _ if status.state != OperationState::Running => None,
        (OperationSpec::UpdateApp(spec), Phase::Pending | Phase::Pulling) => draft
            .service(&spec.service)
            .map(|service| updates::registry_lock(service)),
        (_, Phase::Pending | Phase::Queued) => None,
        (OperationSpec::UpdateApp(_), Phase::Saving) if stops::of_update(operation).is_none() => {
            Some(Resource::Disruption.shared())
        }
        (OperationSpec::RestoreApp(_), _) if !stops::is_swapping(operation) => None,
        (OperationSpec::UpdateApp(_) | OperationSpec::RestoreApp(_), _) => {
            Some(Resource::Disruption.exclusive())
        }
        _ => None,
    });
    locks
}

fn files(names: &[String], mode: fn(Resource) -> Claim) -> impl Iterator<Item = Claim> {
    names.iter().cloned().map(Resource::Files).map(mode)
}

fn slots(boards: Vec<NodeId>) -> impl Iterator<Item = Claim> {
    boards
        .into_iter()
        .map(|node| Resource::BackupSlot(node).exclusive())
}

/// The turns that an operation needs in its phase. An operation that will stop an app needs the slots of all its steps beforehand.
pub(super) fn turns(draft: &Draft<'_>, operation: &Operation) -> Vec<Claim> {
    let (spec, status) = (&operation.spec, &operation.status);
    let own_files = files(spec.volumes(), Resource::exclusive);
    let own_names = spec.volumes().iter().cloned().map(Resource::Volume);
    if status.state != OperationState::Running {
        // Boards are putting the files in place.
        let swapped = own_files.filter(|_| status.state.is_committed() && status.step.is_some());
        let held = own_names.filter(|_| status.state.has_ended() && status.step.is_some());
        return swapped.chain(held.map(Resource::exclusive)).collect();
    }
    let mut turns = status
        .step
        .as_ref()
        .map(|step| of_step(draft, step))
        .unwrap_or_default();
    // An ended operation has no locks between its late clean-up steps, but its boards hold the names until those steps succeed.
    if status.phase == Phase::Pending {
        turns.extend(own_names.map(Resource::shared));
    }
    match (spec, status.phase) {
        (OperationSpec::Backup(_), _) => turns.push(Resource::Store.shared()),
        (OperationSpec::RestoreCluster(_), _) => turns.push(Resource::Store.exclusive()),
        (OperationSpec::Restore(_) | OperationSpec::PutBack(_) | OperationSpec::RepairFiles(_), _)
        | (
            OperationSpec::Move(_) | OperationSpec::Replicate(_),
            Phase::Stopping | Phase::Syncing | Phase::Closing,
        ) => {
            turns.extend(own_files);
        }
        (OperationSpec::RestoreApp(spec), _) => {
            turns.extend(own_files.chain(slots(restores::snapshots::boards(draft, operation, spec))));
        }
        (OperationSpec::RecoverApp(spec), _) => {
            let volumes = apps::data::of(draft, &draft.members_of(&spec.app)).saved_volumes();
            turns.extend(files(&volumes, Resource::exclusive));
        }
        (OperationSpec::UpdateApp(_), Phase::Saving | Phase::Stopping) => {
            let volumes = updates::saved_volumes(draft, operation);
            turns.extend(
                files(&volumes, Resource::shared).chain(slots(backups::steps::boards_with(draft, &volumes))),
            );
        }
        _ => {}
    }
    turns
}

fn of_step(draft: &Draft<'_>, step: &Step) -> Vec<Claim> {
    if !matches!(step.action, Action::Backup(_)) {
        return Vec::new();
    }
    let mut boards = step.boards();
    // No job may write to a repository between its copy and the commit of its new location.
    if matches!(
        step.action,
        Action::Backup(management::BackupStep::Relocate { .. })
    ) {
        boards = draft.nodes().map(|node| node.id.clone()).collect();
    }
    if boards.is_empty() {
        boards.extend(draft.reports.leader.clone());
    }
    let read = backups::steps::volumes_read_by(draft, step);
    slots(boards).chain(files(&read, Resource::shared)).collect()
}

pub(super) fn priority(operation: &Operation) -> Priority {
    match &operation.spec {
        OperationSpec::Backup(_) | OperationSpec::CheckBackups | OperationSpec::Rehearse(_) => {
            Priority::Background
        }
        OperationSpec::UpdateApp(_) if stops::of_update(operation).is_none() => {
            match operation.is_automatic {
                true => Priority::Background,
                false => Priority::Interactive,
            }
        }
        _ => Priority::Urgent,
    }
}
