//! Tasks move to better boards: when a board comes back or is new, replicas spread over it again. Those of a [`stateless`] service do so by
//! themselves; `bramble.rebalance` asks for it, or forbids it.
//!
//! One task of a service moves at a time, [`MOVE_INTERVAL`] apart, to a board that has been there for [`SETTLE_TIME`], and only if
//! the scheduler would place it elsewhere today by more than the task's own weight. Its successor is made in the same
//! slot and waits on the new board until its image is there. Then, with start-first, it runs before the old task
//! stops; with stop-first the old one stops just then, so that the slot is empty for no longer than a stop and a start
//! take. A successor that does not come so far is given up, and the old task stays.
//!
//! [`crate::relief`] chooses its own tasks and boards, and moves them in the same way. So does a drain ([`planned`]), whose old task never stays.

pub(crate) mod stateless;

use crate::draft::time::{after, wait};
use crate::draft::{Draft, HostState, Subject, takes_tasks};
use crate::local_volumes::Binding;
use crate::new_task::{StartConditions, create};
use crate::orchestrator::handover::{goes_on, is_prepared};
use crate::orchestrator::restart::planned;
use crate::orchestrator::update::settings::start_limit;
use crate::scheduler::{Rebalancer, is_recent_failure};
use crate::slots::{self, SlotKey, Slots};
use crate::{Reason, constraint_enforcer, dependencies};
use jiff::SignedDuration;
use model::{NodeId, Service, Task, TaskState, UpdateOrder, UpdateState};
use spec::LabelOptions;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Between two tasks of a service that move, and after anything else that was new in it.
const MOVE_INTERVAL: SignedDuration = SignedDuration::from_secs(30);
/// The time for which a board must have been there to be moved to: one that comes and goes is left alone.
pub(crate) const SETTLE_TIME: SignedDuration = SignedDuration::from_secs(30);
/// Both of these, while all replicas are on one board: the next fault would take the whole service.
const URGENT: SignedDuration = SignedDuration::from_secs(10);
/// After a move that came to nothing.
const RETRY_DELAY: SignedDuration = SignedDuration::from_mins(10);

pub(crate) fn apply(draft: &mut Draft<'_>) {
    let mut next = draft.next_due_service(None);
    while let Some(service) = next {
        rebalance(draft, &service);
        next = draft.next_due_service(Some(&service.id));
    }
}

fn rebalance(draft: &mut Draft<'_>, service: &Service) {
    if draft
        .moved_tasks_of(&service.id)
        .any(|task| is_under_way(draft, task))
    {
        return go_on(draft, service);
    }
    let label_options = draft.label_options(&service.id);
    let is_wanted = || stateless::is_stateless(service, &label_options) && is_uneven(draft, service);
    if !label_options.rebalance.unwrap_or_else(is_wanted) {
        return;
    }
    dependencies::watch(draft, service);
    // A board where the service has failed becomes a target again after a while.
    if draft
        .tasks_of(&service.id)
        .any(|task| is_recent_failure(task, draft.now))
    {
        draft.retry(Subject::Service(service.id.clone()));
    }
    let (interval, settle_time) = match draft.crowding(&service.id).len() {
        1 => (URGENT, URGENT),
        _ => (MOVE_INTERVAL, SETTLE_TIME),
    };
    if !is_bound(draft, service) && may_begin(draft, service, &label_options, interval) {
        let open = open_boards(draft, service, settle_time);
        begin(draft, service, &label_options, &open);
    }
}

/// True if a board has at least two tasks of the service more than another one that takes tasks.
fn is_uneven(draft: &Draft<'_>, service: &Service) -> bool {
    let copies = draft.crowding(&service.id);
    copies.values().max().is_some_and(|most| {
        let mut nodes = draft.nodes().filter(|node| takes_tasks(node));
        nodes.any(|node| copies.get(&node.id).unwrap_or(&0) + 2 <= *most)
    })
}

/// The order in which a task stops and its replacement starts.
fn update_order(draft: &Draft<'_>, service: &Service, old: &Task) -> UpdateOrder {
    let named = service
        .spec
        .update_config
        .as_ref()
        .and_then(|config| config.order);
    let of_drain = || planned::must_leave(draft, old).then(|| planned::default_order(draft, service));
    named.or_else(of_drain).unwrap_or_default()
}

/// True if its tasks are where a replicated volume is open, or where their local data is.
fn is_bound(draft: &Draft<'_>, service: &Service) -> bool {
    let template = &service.spec.task_template;
    let mut volumes = draft.volumes();
    let mut wanted = draft.tasks_of(&service.id).filter(|task| task.is_wanted());
    volumes.any(|volume| template.mounts_volume(&volume.spec.name))
        || wanted.any(|task| !Binding::of(draft, task).is_free())
}

/// True if the task is to take the place of one that is still wanted.
pub(crate) fn is_under_way(draft: &Draft<'_>, task: &Task) -> bool {
    task.origin.moves && task.is_wanted() && predecessor(draft, task).is_some()
}

/// The task that this one takes the place of, while it goes on.
pub(crate) fn predecessor<'d>(draft: &'d Draft<'_>, task: &Task) -> Option<&'d Arc<Task>> {
    let old = draft.task(task.origin.replaces.as_ref()?)?;
    (task.origin.moves && goes_on(draft, old)).then_some(old)
}

/// Sees to the move that is under way.
fn go_on(draft: &mut Draft<'_>, service: &Service) {
    let movers: Vec<Arc<Task>> = draft
        .moved_tasks_of(&service.id)
        .filter(|task| is_under_way(draft, task))
        .cloned()
        .collect();
    for mover in movers {
        let Some(old) = predecessor(draft, &mover).cloned() else {
            continue;
        };
        // A successor that stops first is held in the state ready.
        let far_enough = match mover.desired_state {
            TaskState::Ready => is_prepared(&mover),
            _ => mover.status.state == TaskState::Running,
        };
        let until = draft.deadline(mover.made_at(), start_limit(draft, service));

        // A share's server that is away must not hold up a drain.
        let lacks_share = mover.status.reason == Some(model::errdefs::Reason::WaitsForShare);
        let is_stuck =
            until.is_none() || lacks_share || mover.node_id.is_none() && mover.status.err.is_some();
        if planned::must_leave(draft, &old) && (far_enough || is_stuck) {
            draft.want(&old.id, TaskState::Shutdown);
            continue;
        }

        // The program may have saved its first files while the successor's board pulled the image.
        if far_enough && !stateless::has_saved_files(draft, &old) {
            draft.want(&old.id, TaskState::Shutdown);
        } else if let Some(until) = until.filter(|_| !far_enough) {
            draft.wake_for(Subject::Service(service.id.clone()), until);
        } else {
            draft.want(&mover.id, TaskState::Shutdown);
            let task = slots::name(draft, &mover);
            draft.add_reason(Reason::StaysPut { task });
        }
    }
}

/// True if the service is as it should be and has been so for a while.
fn may_begin(
    draft: &mut Draft<'_>,
    service: &Service,
    label_options: &LabelOptions,
    interval: SignedDuration,
) -> bool {
    let state = service.update_status.as_ref().map(|status| status.state);
    if matches!(state, Some(UpdateState::Updating | UpdateState::RollbackStarted)) {
        return false;
    }
    let version = service.spec_version.unwrap_or_default();
    let mut running = 0;
    let mut quiet_from = None;
    for task in draft.tasks_of(&service.id) {
        let mut pause = interval;
        if task.is_wanted() {
            running += 1;
            let is_settled =
                task.status.state == TaskState::Running && draft.host_state(task) == HostState::Present;
            if !is_settled || task.origin.spec_version != version && state == Some(UpdateState::Paused) {
                return false;
            }
        } else if task.origin.moves
            && task.origin.ran_from.is_none()
            && task.status.state != TaskState::Shutdown
        {
            pause = RETRY_DELAY;
        }
        quiet_from = quiet_from.max(wait(task.made_at(), pause, draft.now));
    }
    if Some(running) != service.spec.replicas()
        || dependencies::waits_for(draft, &service.spec, label_options).is_some()
    {
        return false;
    }
    if let Some(quiet_from) = quiet_from {
        draft.wake_for(Subject::Service(service.id.clone()), quiet_from);
        return false;
    }
    true
}

/// Boards that have been there for long enough and that nothing else moves to just now.
fn open_boards(draft: &mut Draft<'_>, service: &Service, settle_time: SignedDuration) -> BTreeSet<NodeId> {
    let (mut open, mut steady_from) = (BTreeSet::new(), Vec::new());
    for node in draft.nodes().filter(|node| takes_tasks(node)) {
        let since = draft
            .reports
            .nodes
            .get(&node.id)
            .map_or(draft.now, |report| report.since);
        let steady = after(since, settle_time);
        if steady <= draft.now {
            open.insert(node.id.clone());
        } else {
            steady_from.push(steady);
        }
    }
    for task in draft.moved_tasks().filter(|task| is_under_way(draft, task)) {
        if let Some(node) = &task.node_id {
            open.remove(node);
        }
    }
    if let Some(at) = steady_from.into_iter().min() {
        draft.wake_for(Subject::Service(service.id.clone()), at);
    }
    open
}

/// Makes the successor of one task that would be better off elsewhere, if there is one.
fn begin(draft: &mut Draft<'_>, service: &Service, label_options: &LabelOptions, open: &BTreeSet<NodeId>) {
    let mut rebalancer = Rebalancer::collect(draft);
    let all = draft.slots(&service.id);
    let mut candidates = candidates(&all);
    if label_options.rebalance.is_none() {
        // Only from the fullest board, so that a service of many boards does not rank all nodes for each of them.
        candidates.truncate(1);
        if candidates
            .iter()
            .any(|task| stateless::may_have_files(draft, task))
        {
            // The board's next inventory may say otherwise.
            return draft.retry(Subject::Service(service.id.clone()));
        }
    }
    let found = candidates.into_iter().find(|task| {
        let task = constraint_enforcer::with_current_placement(draft, task);
        rebalancer
            .better_node(draft, &task, label_options, open)
            .is_some()
    });
    if let Some(task) = found {
        move_task(draft, service, &task, None);
    }
}

/// Makes the successor of a running task. Without `to`, the scheduler chooses the board.
pub(crate) fn move_task(draft: &mut Draft<'_>, service: &Service, task: &Task, to: Option<NodeId>) {
    let Some(slot_key) = SlotKey::of(task) else {
        return;
    };
    if !draft.may_create(&service.id) {
        return;
    }
    let order = update_order(draft, service, task);
    let conditions = StartConditions {
        replaces: Some(task.id.clone()),
        at_once: order == UpdateOrder::StartFirst,
        moves: true,
        node: to,
        ..StartConditions::default()
    };
    let all = draft.slots(&service.id);
    let by = create(draft, service, &slot_key, all.get(&slot_key), conditions);
    let from = draft.host_name(task);
    let task = slots::name(draft, task);
    draft.add_reason(Reason::Moves { task, from, by });
}

/// One task of each board, the youngest, those of the fullest boards first.
fn candidates(all: &Slots) -> Vec<Arc<Task>> {
    let wanted = all.values().flat_map(|slot| slot.wanted());
    let mut by_board: std::collections::BTreeMap<&NodeId, Vec<&Arc<Task>>> = Default::default();
    for task in wanted {
        if let Some(node) = &task.node_id {
            by_board.entry(node).or_default().push(task);
        }
    }
    let mut boards: Vec<_> = by_board.into_values().collect();
    boards.sort_by_key(|tasks| std::cmp::Reverse(tasks.len()));
    boards
        .into_iter()
        .filter_map(|tasks| {
            tasks
                .into_iter()
                .max_by_key(|&task| (task.meta.created_at, &task.id))
        })
        .cloned()
        .collect()
}
