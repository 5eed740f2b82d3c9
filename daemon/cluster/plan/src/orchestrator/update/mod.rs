//! Rolling updates and rollbacks: from one spec to the next, slot by slot.
//!
//! There is no updater that runs: in every plan each slot's [`Stage`] is read from its tasks, and the service's
//! `update_status` says whether to go on, so a new leader resumes in the middle. An update
//!
//! - begins when a slot is of the old spec (`updating`), or by hand as a rollback (`rollback_started`),
//! - takes the next slots while fewer than `parallelism` are busy,
//! - stops a slot's old task once the new one is prepared (stop-first, see [`handover`]) or runs (start-first),
//! - fails when more than `max_failure_ratio` of the slots failed: a task of the new spec ended while it was watched,
//!   or did not run within [`settings::START_LIMIT`] or what the service says in its place; then it stops (`paused`), goes on,
//!   or goes back, and says why. Where the spec before has the same tasks, as after a scaling, it stops and does not go back,
//! - ends when each slot has run the new spec for the monitored time, and nothing else is wanted in it (`completed`).
//!
//! Every update has its own spec version, also a rollback, so nothing of an earlier one is mistaken for it.

mod outcome;
pub(crate) mod settings;
mod stage;

use crate::draft::time::after;
use crate::draft::{Draft, Subject, takes_tasks};
use crate::new_task::{StartConditions, create, goal};
use crate::orchestrator::{handover, rebalance};
use crate::slots::{self, Slot, SlotKey, Slots};
use crate::{Reason, dependencies};
use model::{Service, Task, TaskState, UpdateOrder, UpdateState, Version};
use settings::Settings;
use stage::Stage;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A slot as the update sees it.
struct Step {
    slot_key: SlotKey,
    slot: Slot,
    stage: Stage,
}

pub(crate) fn apply(draft: &mut Draft<'_>) {
    for service in draft
        .due_services()
        .into_iter()
        .filter(|service| !service.spec.is_job() && service.standalone.is_none())
    {
        let status = service.update_status.as_ref().map(|status| status.state);
        let is_open = !matches!(
            status,
            None | Some(UpdateState::Completed | UpdateState::RollbackCompleted)
        );
        if is_open || has_work(draft, &service) {
            update(draft, &service);
        }
    }
}

/// Gives a service's spec its next version, which begins a rolling update.
pub(crate) fn bump_version(service: &mut Service) {
    let index = service.spec_version.unwrap_or_default().index + 1;
    service.spec_version = Some(Version { index });
    service.update_status = None;
}

/// True if a due slot of a service without an open update needs one, or has a task too many.
fn has_work(draft: &mut Draft<'_>, service: &Service) -> bool {
    let version = service.spec_version.unwrap_or_default();
    if has_doubles(draft, draft.due_tasks_of(&service.id)) {
        return true;
    }
    if draft
        .due_tasks_of(&service.id)
        .all(|task| task.origin.spec_version == version)
    {
        return false;
    }
    let steps = steps(
        draft,
        service,
        &Settings::of(draft, service),
        draft.due_slots(&service.id),
    );
    retry_failed(draft, service, &steps);
    steps.iter().any(|step| step.stage == Stage::Old)
}

/// Keeps failed slots due: outside of a running update, a failure soon stops counting, and the slot may then be old.
fn retry_failed(draft: &mut Draft<'_>, service: &Service, steps: &[Step]) {
    for step in steps.iter().filter(|step| matches!(step.stage, Stage::Failed(_))) {
        draft.retry(Subject::Slot(service.id.clone(), Some(step.slot_key.clone())));
    }
}

/// True if two of a service's tasks are wanted in one place. A leader may have ended after it made a large successor, before it stopped the old
/// task, whose board has come back since.
fn has_doubles<'t>(draft: &Draft<'_>, tasks: impl Iterator<Item = &'t Arc<Task>>) -> bool {
    let mut places = BTreeSet::new();
    tasks
        .filter(|task| task.is_wanted() && !rebalance::is_under_way(draft, task))
        .filter_map(|task| SlotKey::of(task))
        .any(|slot_key| !places.insert(slot_key))
}

fn update(draft: &mut Draft<'_>, service: &Service) {
    let settings = Settings::of(draft, service);
    let steps = steps(draft, service, &settings, draft.slots(&service.id));
    stop_outdated(draft, service, &steps, settings.order);
    if !outcome::is_going(draft, service, &steps) {
        return retry_failed(draft, service, &steps);
    }
    dependencies::watch(draft, service);
    if outcome::judge(draft, service, &settings, &steps) {
        return;
    }
    let now = draft.now;
    let busy = steps
        .iter()
        .filter(|step| step.stage.is_busy(&settings, now))
        .count();
    let mut old: Vec<&Step> = steps
        .iter()
        .filter(|step| step.stage == Stage::Old && may_change(draft, &step.slot_key))
        .collect();
    // What does not run anyway loses nothing.
    old.sort_by_key(|step| step.slot.is_running());
    for step in old.into_iter().take(settings.parallelism.saturating_sub(busy)) {
        if draft.may_create(&service.id) {
            change(draft, service, step, settings.order);
        }
    }
    let times = steps.iter().flat_map(|step| match step.stage {
        Stage::Changing(due) => [Some(due), None],
        Stage::Young(since) => {
            [settings.delay, settings.monitor].map(|span| Some(after(since, span)).filter(|at| *at > now))
        }
        _ => [None, None],
    });
    if let Some(at) = times.flatten().min() {
        draft.wake_for(Subject::Service(service.id.clone()), at);
    }
}

/// True if the task is no longer what its service wants.
pub(crate) fn is_dirty(draft: &Draft<'_>, service: &Service, task: &Task) -> bool {
    let node = task.node_id.as_ref().and_then(|id| draft.node(id));
    spec::is_dirty(service, task, node.map(|node| &**node))
}

/// Slots of the service, as the update sees them.
fn steps(draft: &Draft<'_>, service: &Service, settings: &Settings, slots: Slots) -> Vec<Step> {
    slots
        .into_iter()
        .filter(|(_, slot)| slot.is_taken())
        .map(|(slot_key, slot)| {
            let stage = Stage::of(draft, service, settings, &slot);
            Step {
                slot_key,
                slot,
                stage,
            }
        })
        .collect()
}

/// A global service's task can only be replaced on a board that takes tasks; one that is not well keeps the old one.
fn may_change(draft: &Draft<'_>, slot_key: &SlotKey) -> bool {
    match slot_key {
        SlotKey::Slot(_) => true,
        SlotKey::Node(node) => {
            draft.ailment(node).is_none() && draft.node(node).is_some_and(|node| takes_tasks(node))
        }
    }
}

/// Old tasks that have a new one beside them stop: in a handover once the new one is prepared, with start-first once it runs.
fn stop_outdated(draft: &mut Draft<'_>, service: &Service, steps: &[Step], order: UpdateOrder) {
    for step in steps {
        let (old, new): (Vec<_>, Vec<_>) = step
            .slot
            .wanted()
            // Of two that differ only in their board, `rebalance` decides which stays.
            .filter(|task| !rebalance::is_under_way(draft, task))
            .partition(|task| is_dirty(draft, service, task));
        let Some(keeper) = new
            .iter()
            .max_by_key(|task| (task.status.state, std::cmp::Reverse(task.meta.created_at)))
        else {
            continue;
        };
        let predecessor = handover::predecessor(draft, keeper);
        let hands_over = predecessor.is_some();
        let is_due = match predecessor {
            Some(old) => handover::is_due(draft, keeper, old),
            None => keeper.status.state == TaskState::Running || order == UpdateOrder::StopFirst,
        };
        if !is_due {
            continue;
        }
        for task in old.iter().chain(new.iter().filter(|task| task.id != keeper.id)) {
            draft.want(&task.id, TaskState::Shutdown);
            let task = slots::name(draft, task);
            draft.add_reason(match hands_over {
                true => Reason::HandsOver { task },
                false => Reason::Outlived { task },
            });
        }
    }
}

/// Replaces what is in a slot.
fn change(draft: &mut Draft<'_>, service: &Service, step: &Step, order: UpdateOrder) {
    let stays = step
        .slot
        .wanted()
        .rfind(|task| task.status.state == TaskState::Running);
    let starts_first = order == UpdateOrder::StartFirst;
    let at_once = starts_first && stays.is_some();
    // Also what an update before this one had begun beside it.
    for task in step
        .slot
        .wanted()
        .filter(|task| stays.is_none_or(|stays| stays.id != task.id))
    {
        draft.want(&task.id, TaskState::Shutdown);
    }
    let replaces = step.slot.wanted().last().map(|task| task.id.clone());
    let conditions = StartConditions {
        replaces,
        at_once,
        predecessor: stays.filter(|_| !at_once).cloned(),
        ..StartConditions::default()
    };
    let by = create(draft, service, &step.slot_key, Some(&step.slot), conditions);
    // A goal once given is kept: a stop-first task starts when its forerunner has stopped (`restart::start`).
    debug_assert!(
        draft
            .task(&by)
            .is_some_and(|task| !at_once || task.desired_state == goal(task))
    );
    let task = format!("{}.{}", service.spec.name, step.slot_key.name(draft));
    draft.add_reason(Reason::Updated { task, by });
}
