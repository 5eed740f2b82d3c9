//! Tasks that follow their volumes to the board that a user has chosen ([`ReplicatedVolume::move_to`]).
//!
//! The tasks are stopped once the target board has an up-to-date copy, and only if all of them can run there.

use super::filter::{permanent_rejection, rejection, words};
use super::node_info::NodeSet;
use super::requirements::Requirements;
use crate::draft::Draft;
use crate::local_volumes::Binding;
use crate::orchestrator::restart::policy;
use crate::volumes::{is_placed, last_writer, report, users};
use crate::{Reports, constraint_enforcer, dependencies, slots};
use model::{NodeId, ReplicatedVolume, Task, TaskId, Timestamp, VolumeId};
use rand::Rng;
use state::View;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

type Tasks = BTreeMap<TaskId, Arc<Task>>;

/// The tasks that must leave their boards now. Handles one move at a time, as each move changes the free resources of a board.
pub(crate) fn followers(draft: &Draft<'_>) -> BTreeSet<TaskId> {
    let mut moving = draft
        .volumes()
        .filter_map(|volume| Some((volume, volume.move_to.as_ref()?)));
    let ready = moving.find_map(|(volume, target)| {
        let tasks = bound_together(draft, volume, target).ok()?;
        let finds_data = |task: &Arc<Task>| Binding::of(draft, task).allows(target);
        (!tasks.is_empty() && tasks.values().all(finds_data) && check(draft, &tasks, target).is_ok())
            .then_some(tasks)
    });
    ready.unwrap_or_default().into_keys().collect()
}

/// The reason why the tasks that use a volume can't follow it to a board now; none if they can, or there are none.
pub fn move_obstacle(
    view: &View,
    reports: &Reports,
    volume: &VolumeId,
    board: &NodeId,
    now: Timestamp,
    rng: &mut impl Rng,
) -> Option<String> {
    let volume = view.volume(volume)?;
    let draft = Draft::new(view, reports, now, rng);
    let is_ready = volume.move_to.as_ref() == Some(board) && volume.is_in_step_on(board);
    let tasks = match is_ready {
        true => bound_together(&draft, volume, board),
        false => Ok(elsewhere(&draft, volume, board)),
    };
    tasks.and_then(|tasks| check(&draft, &tasks, board)).err()
}

/// Tasks that use a volume on other boards than `target`. A standalone container counts also while it is stopped.
fn elsewhere(draft: &Draft<'_>, volume: &ReplicatedVolume, target: &NodeId) -> Tasks {
    let is_elsewhere = |task: &&Arc<Task>| {
        task.node_id.as_ref().is_some_and(|node| node != target)
            && (task.is_standalone() || is_placed(draft, task))
    };
    let tasks = users(draft, volume).filter(is_elsewhere);
    tasks.map(|task| (task.id.clone(), task.clone())).collect()
}

/// The same, plus the tasks that share other volumes with them: a volume is open on only one board, so they all move together.
///
/// # Errors
/// The reason why `target` can't open one of the volumes.
fn bound_together(
    draft: &Draft<'_>,
    volume: &Arc<ReplicatedVolume>,
    target: &NodeId,
) -> Result<Tasks, String> {
    let (board, mut all) = (draft.node_name(target), Tasks::new());
    let (mut volumes, mut at) = (vec![volume.clone()], 0);
    while let Some(volume) = volumes.get(at).cloned() {
        at += 1;
        let name = &volume.spec.name;
        if last_writer::wait(draft, &volume).is_some_and(|wait| wait.copy == *target) {
            return Err(format!(
                "the copy of volume {name} on {board} may be missing the latest writes"
            ));
        }
        if !volume.is_in_step_on(target) {
            return Err(format!("the copy of volume {name} on {board} is not in step yet"));
        }
        if report(draft, &volume, target)
            .is_some_and(|report| report.failed_to_open || report.error.is_some())
        {
            return Err(format!(
                "{board} can't open volume {name}: see docker volume inspect {name}"
            ));
        }
        let tasks = elsewhere(draft, &volume, target);
        for task in tasks.values() {
            let mounted = task.spec.volumes().filter_map(|name| draft.volume_named(name));
            for other in mounted {
                if volumes.iter().any(|known| known.id == other.id) {
                    continue;
                }
                if other.move_to.as_ref() != Some(target) {
                    let (task, other) = (slots::name(draft, task), &other.spec.name);
                    return Err(format!(
                        "{task} uses volume {other} too: move that volume as well"
                    ));
                }
                volumes.push(other.clone());
            }
        }
        all.extend(tasks);
    }
    Ok(all)
}

/// Checks that tasks can run on a board, all of them.
///
/// # Errors
/// The reason why one of them can't.
fn check(draft: &Draft<'_>, tasks: &Tasks, target: &NodeId) -> Result<(), String> {
    for task in tasks.values() {
        let name = slots::name(draft, task);
        if task.is_standalone() {
            let name = &task.origin.service_name;
            return Err(format!(
                "container {name} uses the volume and can't move: remove the container, and run it again after the move"
            ));
        }
        if task.slot.is_none() {
            return Err(format!("{name} uses the volume and belongs to a global service"));
        }
        if task.is_job() || !policy::should_restart(task, &[]) {
            return Err(format!(
                "{name} uses the volume and would not be restarted: wait until it has finished"
            ));
        }
        let service = draft.service(&task.service_id);
        let waits_for = service.and_then(|service| {
            dependencies::waits_for(draft, &service.spec, &draft.label_options(&service.id))
        });
        if let Some(unmet) = waits_for {
            return Err(format!("{name}: {}", unmet.why));
        }
    }
    let tasks = tasks
        .values()
        .map(|task| constraint_enforcer::with_current_placement(draft, task));
    check_fit(draft, &tasks.collect::<Vec<_>>(), target)
}

/// Checks that a board passes the scheduler's filters for all these tasks together. Their volumes are not looked at.
///
/// # Errors
/// The reason why one of them can't run there.
pub(crate) fn check_fit(draft: &Draft<'_>, tasks: &[Task], target: &NodeId) -> Result<(), String> {
    let board = draft.node_name(target);
    let mut node_set = NodeSet::collect(draft);
    let at = node_set
        .position(target)
        .ok_or_else(|| format!("{board} is not in the cluster"))?;
    let node_info = Arc::make_mut(&mut node_set.list[at]);
    for task in tasks {
        let requirements = Requirements::to_move(draft, task);
        let permanent = permanent_rejection(node_info, &requirements);
        if let Some(rejection) = rejection(node_info, &requirements, permanent) {
            let (name, why) = (slots::name(draft, task), words(rejection, 1, &requirements));
            return Err(format!("{name} can't run on {board}: {why}"));
        }
        node_info.generic_resources.take(&requirements.generic_resources);
        node_info.add(task);
    }
    Ok(())
}
