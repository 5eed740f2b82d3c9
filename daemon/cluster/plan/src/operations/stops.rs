//! All reasons that keep an app's tasks from running, and the order in which the tasks stop.
//!
//! | reason | tasks | successors |
//! |---|---|---|
//! | the app is stopped, or being removed | all | none |
//! | the swap of a restore, also of an unfinished one | those that mount its volumes, or will | held |
//! | the last pass of an update's backup | those that write its volumes, and the updated ones | held |
//! | the last copy of a protection | all but jobs | held |
//! | the shutdown of all boards | those that depend on a service of another board | held |
//! | the last copy of a move | dependants among the volumes' users; the board stops the others | held |
//!
//! A held task exists, and starts once the reason is gone. A service stops after the stopping services that depend on it, as those may
//! still have work to save.

use super::apps::switch;
use super::followers;
use crate::dependencies;
use crate::draft::{Draft, Subject};
use crate::orchestrator::restart::start::stop_timeout;
use jiff::SignedDuration;
use management::{AppStop, Move, Operation, OperationSpec, OperationState, Phase, RestoreApp};
use model::{Service, ServiceId, Task, TaskState};
use std::sync::Arc;

/// After this time an operation goes on whose boards stop the remaining tasks, or say why they can't.
const STOP_TIMEOUT: SignedDuration = SignedDuration::from_mins(5);

fn running<'d>(draft: &'d Draft<'_>) -> impl Iterator<Item = &'d Arc<Operation>> {
    draft
        .operations()
        .filter(|one| one.status.state == OperationState::Running)
}

/// True if the service is to have no tasks.
pub(crate) fn is_switched_off(draft: &Draft<'_>, service: &Service) -> bool {
    let removes = |one: &Arc<Operation>| matches!(&one.spec, OperationSpec::RemoveApp(spec) if service.spec.stack() == Some(spec.app.as_str()));
    draft.is_app_stopped(service) || running(draft).any(removes)
}

/// The stop for the last pass of an update's backup.
pub(super) fn of_update(operation: &Operation) -> Option<&AppStop> {
    let stop = operation.status.app.as_ref()?.stop.as_ref();
    stop.filter(|_| operation.status.state == OperationState::Running)
}

/// True of a restore that has staged its files, or can't.
pub(super) fn is_swapping(restore: &Operation) -> bool {
    matches!(
        restore.status.phase,
        Phase::Stopping | Phase::Syncing | Phase::Restoring
    )
}

/// The volumes whose users a running restore or update holds.
pub(super) fn held_volumes(operation: &Operation) -> &[String] {
    match &operation.spec {
        OperationSpec::RestoreApp(spec) if is_swapping(operation) => &spec.volumes,
        _ => of_update(operation).map_or(&[], |stop| &stop.volumes),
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

/// True if the operation is a move that takes the task's volumes away now.
fn is_moved_by(operation: &Operation, task: &Task) -> bool {
    let (OperationSpec::Move(spec), Phase::Stopping | Phase::Syncing) =
        (&operation.spec, operation.status.phase)
    else {
        return false;
    };
    !operation.status.is_queued()
        && task.node_id.as_ref().is_none_or(|node| *node == spec.from)
        && followers::mounts_any(task, &spec.volumes)
}

/// The users of a move's volumes that depend on other users.
pub(super) fn dependants_in_move(draft: &Draft<'_>, spec: &Move) -> Vec<ServiceId> {
    let is_user = |service: &Arc<Service>| {
        spec.volumes
            .iter()
            .any(|name| service.spec.task_template.mounts_volume(name))
    };
    let users = draft.services().into_iter().filter(is_user);
    let dependants = users.flat_map(|user| dependencies::dependants(draft, &user));
    dependants
        .filter(is_user)
        .map(|service| service.id.clone())
        .collect()
}

pub(super) fn is_held_by(draft: &Draft<'_>, operation: &Operation, task: &Task) -> bool {
    match &operation.spec {
        _ if task.is_standalone() => false,
        OperationSpec::RestoreApp(_) => followers::mounts_any(task, held_volumes(operation)),
        // An updated service without volumes would write through the database as soon as that runs again.
        OperationSpec::UpdateApp(_) => of_update(operation).is_some_and(|stop| {
            writes_any(task, &stop.volumes) || operation.updated_services().any(|id| *id == task.service_id)
        }),
        OperationSpec::ProtectApp(spec) => {
            !task.is_job()
                && draft
                    .service(&task.service_id)
                    .is_some_and(|service| service.app() == spec.app)
                && switch::is_switching(draft, operation)
        }
        OperationSpec::PrepareShutdown => {
            !task.is_job() && operation.status.stopped.contains(&task.service_id)
        }
        OperationSpec::Move(spec) => {
            is_moved_by(operation, task) && dependants_in_move(draft, spec).contains(&task.service_id)
        }
        _ => false,
    }
}

/// True if the task must not run now.
pub(crate) fn holds(draft: &Draft<'_>, task: &Task) -> bool {
    let mut unfinished = draft.apps().filter_map(|app| app.unfinished_restore.as_ref());
    running(draft).any(|operation| is_held_by(draft, operation, task))
        || !task.is_standalone() && unfinished.any(|restore| awaits_restore(task, restore))
}

/// A task with an anonymous volume stops only once the restore is certain, as its successor gets an empty volume.
fn awaits_restore(task: &Task, restore: &RestoreApp) -> bool {
    let mut points = restore.snapshots.iter().filter_map(|one| one.mounted.as_ref());
    followers::mounts_any(task, &restore.volumes)
        || points.any(|point| point.member == task.origin.service_name)
}

/// True of a task that runs only until its dependants have stopped. No new task can rely on that task.
pub(crate) fn is_about_to_stop(draft: &Draft<'_>, task: &Task) -> bool {
    holds(draft, task) || running(draft).any(|operation| is_moved_by(operation, task))
}

fn may_run(draft: &Draft<'_>, task: &Task) -> bool {
    task.desired_state != TaskState::Ready && !draft.is_stopped(task)
}

/// True if a service that is to stop has to wait for its dependants.
pub(crate) fn awaits_dependants(draft: &mut Draft<'_>, service: &Service) -> bool {
    awaits_stop_of(draft, service, &|_, _| false)
}

/// The same if other tasks are about to stop too, for the reason that `will_stop` knows.
pub(crate) fn awaits_stop_of(
    draft: &mut Draft<'_>,
    service: &Service,
    will_stop: &dyn Fn(&Draft<'_>, &Task) -> bool,
) -> bool {
    let (mut waits, mut deadlines) = (false, Vec::new());
    for dependant in dependencies::dependants(draft, service) {
        for task in draft.tasks_of(&dependant.id).filter(|task| may_run(draft, task)) {
            if task.is_wanted() {
                waits |= is_switched_off(draft, &dependant) || holds(draft, task) || will_stop(draft, task);
            } else {
                let told = draft.stored(&task.id).filter(|stored| !stored.is_wanted());
                let since = told.map_or(draft.now, |stored| stored.meta.updated_at);
                deadlines.extend(draft.deadline(since, stop_timeout(task)));
            }
        }
    }
    let subject = Subject::Slots(service.id.clone());
    if let Some(deadline) = deadlines.into_iter().max() {
        draft.wake_for(subject.clone(), deadline);
        waits = true;
    }
    if waits {
        draft.retry(subject);
    }
    waits
}

/// The services without volumes that an operation may stop.
fn other_services(draft: &Draft<'_>, operation: &Operation) -> Vec<ServiceId> {
    let members = |app: &str| {
        draft
            .members_of(app)
            .iter()
            .map(|member| member.id.clone())
            .collect()
    };
    match &operation.spec {
        OperationSpec::PrepareShutdown => operation.status.stopped.clone(),
        OperationSpec::ProtectApp(spec) => members(&spec.app),
        OperationSpec::RemoveApp(spec) => members(&spec.app),
        OperationSpec::RestoreApp(spec) => super::restores::swap::app_of(draft, operation, spec)
            .map(|app| members(&app))
            .unwrap_or_default(),
        _ if of_update(operation).is_some() => operation.updated_services().cloned().collect(),
        _ => Vec::new(),
    }
}

/// Makes the tasks due that an operation may stop or release: its changes do that only for tasks with volumes.
pub(super) fn mark_tasks(draft: &mut Draft<'_>, operation: &Operation) {
    for id in other_services(draft, operation) {
        draft.mark(Subject::Slots(id));
    }
}

/// Checks that no task that the operation holds can still be running.
pub(super) fn check_stopped(draft: &Draft<'_>, operation: &Operation) -> Result<(), String> {
    let others = other_services(draft, operation);
    let mut tasks = draft
        .mounting_tasks()
        .chain(others.iter().flat_map(|id| draft.tasks_of(id)));
    let running = tasks.find(|task| may_run(draft, task) && is_held_by(draft, operation, task));
    running.map_or(Ok(()), |task| {
        Err(format!("{} did not stop", followers::title(task)))
    })
}

/// True once the held tasks have stopped, or the operation's phase `Stopping` has taken too long.
pub(super) fn await_held(draft: &mut Draft<'_>, operation: &Operation) -> bool {
    if check_stopped(draft, operation).is_ok() {
        return true;
    }
    let deadline = draft.deadline(operation.phase_start(), STOP_TIMEOUT);
    operation.status.phase == Phase::Stopping && deadline.inspect(|until| draft.wake(*until)).is_none()
}
