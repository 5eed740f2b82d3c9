//! Tasks that an operation keeps from running, while it saves, restores or replicates the volumes of an app.
//!
//! The orchestrator stops such a task, and does not start its successor until the operation lets go.

use crate::draft::Draft;
use crate::operations::apps::switch;
use crate::operations::followers;
use model::{AppStop, Operation, OperationSpec, OperationState, Phase, ReplicatedVolume, Task, TaskState};

/// The stop for the last pass of an update's backup.
pub(super) fn stop_of(operation: &Operation) -> Option<&AppStop> {
    let stop = operation.status.app.as_ref()?.stop.as_ref();
    stop.filter(|_| operation.status.state == OperationState::Running)
}

fn volumes_of(operation: &Operation) -> &[String] {
    match &operation.spec {
        OperationSpec::RestoreApp(spec) if operation.status.state == OperationState::Running => &spec.volumes,
        _ => stop_of(operation).map_or(&[], |stop| &stop.volumes),
    }
}

/// True if the task may write to one of these volumes.
pub(super) fn writes_any(task: &Task, volumes: &[String]) -> bool {
    let containers = task.spec.container_spec.iter();
    let mounts = containers.flat_map(|container| container.mounts.iter().flatten());
    let writable = mounts.filter(|mount| mount.read_only != Some(true));
    let mut names = writable.filter_map(|mount| {
        spec::data_mount(task, mount)
            .map(|data| data.name)
            .or_else(|| mount.source.clone())
    });
    names.any(|name| volumes.contains(&name))
}

fn is_held_by(operation: &Operation, task: &Task) -> bool {
    let volumes = volumes_of(operation);
    if volumes.is_empty() || task.is_standalone() {
        return false;
    }
    match stop_of(operation) {
        // An updated service without volumes would write through the database as soon as that runs again.
        Some(_) => writes_any(task, volumes) || operation.updated_services().any(|id| *id == task.service_id),
        None => followers::mounts_any(task, volumes),
    }
}

/// True if an operation keeps the task from running.
pub(crate) fn holds(draft: &Draft<'_>, task: &Task) -> bool {
    draft
        .operations()
        .any(|operation| is_held_by(operation, task) || switch::holds(draft, operation, task))
}

/// Checks that no task that the operation holds can still be running.
pub(super) fn check_stopped(draft: &Draft<'_>, operation: &Operation) -> Result<(), String> {
    let may_run = |task: &Task| task.desired_state != TaskState::Ready && !draft.is_stopped(task);
    let updated = operation.updated_services().flat_map(|id| draft.tasks_of(id));
    let mut tasks = draft.mounting_tasks().chain(updated);
    let running = tasks.find(|task| may_run(task) && is_held_by(operation, task));
    running.map_or(Ok(()), |task| {
        Err(format!("{} did not stop", followers::title(task)))
    })
}

/// True if the operation needs a replicated volume open: a service that is held or keeps failing may have no task that keeps the volume open.
pub(in crate::operations) fn needs_open(
    draft: &Draft<'_>,
    operation: &Operation,
    volume: &ReplicatedVolume,
) -> bool {
    volumes_of(operation).contains(&volume.spec.name) || is_saving(draft, operation, volume)
}

/// True if an update is saving the app that mounts the volume.
fn is_saving(draft: &Draft<'_>, operation: &Operation, volume: &ReplicatedVolume) -> bool {
    let updated = operation.spec.updated_service().and_then(|id| draft.service(id));
    updated
        .filter(|_| operation.status.phase == Phase::Saving)
        .is_some_and(|service| {
            let members = draft.members_of(service.app());
            members
                .iter()
                .any(|member| member.spec.task_template.mounts_volume(&volume.spec.name))
        })
}
