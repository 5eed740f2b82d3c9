//! The moves that the leader makes by itself, one at a time.
//!
//! A search reads the whole cluster, and any change can alter its result. So it runs only in the first second of each [`PERIOD`], in a plan that
//! has nothing else to do. Any other plan asks for the next such second.

use super::boards::Boards;
use super::movable::{Movable, strays};
use super::transfers;
use crate::apps::data;
use crate::draft::time::{after, wait};
use crate::draft::{Draft, Planner, Subject};
use crate::operations::balance;
use crate::orchestrator::rebalance;
use jiff::SignedDuration;
use management::OperationSpec;
use model::settings::BALANCE_WINDOW;
use model::{NodeId, NodeState, Task, Timestamp};
use spec::UpdateWindow;

/// In seconds.
const PERIOD: i64 = 15;
/// A younger task may still be starting its program.
const MIN_AGE: SignedDuration = SignedDuration::from_mins(1);
/// The time for which a task stays where it has moved.
const TASK_REST: SignedDuration = SignedDuration::from_mins(10);
/// The time for which an app stays after any attempt to move it, the owner's included.
pub const APP_REST: SignedDuration = SignedDuration::from_hours(7 * 24);
/// A board that has been away for less may be restarting, and take its tasks back.
const ABSENCE: SignedDuration = SignedDuration::from_mins(10);
/// Backoffs end without any change in the cluster.
const RECHECK: SignedDuration = SignedDuration::from_hours(1);

pub(crate) fn apply(draft: &mut Draft<'_>) {
    if draft.reports.usage.is_empty() || draft.nodes().len() < 2 || draft.reports.is_on_battery() {
        return;
    }
    let second = draft.now.as_second();
    let elapsed = second.rem_euclid(PERIOD);
    if elapsed > 0 || draft.edits() > 0 {
        let next = Timestamp::from_second(second - elapsed + PERIOD).unwrap_or(Timestamp::MAX);
        draft.wake_for(Subject::Relief, next);
    } else if !draft
        .moved_tasks()
        .any(|task| rebalance::is_under_way(draft, task))
    {
        begin_next_move(draft);
    }
}

fn begin_next_move(draft: &mut Draft<'_>) {
    let boards = Boards::collect(draft);
    for (task, to) in strays(draft, &boards) {
        move_task(draft, &task, &to);
        if draft.edits() > 0 {
            return;
        }
    }
    if boards.is_uneven() {
        draft.wake_for(Subject::Relief, after(draft.now, RECHECK));
    }
    let mut first = transfers(draft, &boards, &|_| true).into_iter().next();
    if first.as_ref().is_some_and(|first| first.movable.has_data) {
        if !may_move_data(draft) {
            return;
        }
        let has_rested = |movable: &Movable| {
            !movable.has_data || balance::recent_moves(draft, &movable.app, APP_REST).is_empty()
        };
        first = transfers(draft, &boards, &has_rested).into_iter().next();
    }
    let Some(first) = first else { return };
    let Some(task) = first.movable.tasks.first() else {
        return;
    };
    if !first.movable.has_data {
        move_task(draft, task, &first.to);
    } else if is_ripe(draft, task, &first.to) {
        draft.turn_of(Planner::Operations);
        balance::begin_move(draft, &first.movable.app, &first.to);
    }
}

fn move_task(draft: &mut Draft<'_>, task: &Task, to: &NodeId) {
    let Some(service) = draft.service(&task.service_id).cloned() else {
        return;
    };
    // Operations count on tasks staying where they are. Backups can take hours, and concern only the apps that they save.
    let is_saved = !data::of(draft, &draft.members_of(service.app()))
        .saved_volumes()
        .is_empty();
    let is_held = draft.operations().any(|one| match one.spec {
        _ if one.status.state.has_ended() => false,
        OperationSpec::CheckBackups => false,
        OperationSpec::Backup(_) => is_saved,
        _ => true,
    });
    if !is_held && is_ripe(draft, task, to) {
        draft.turn_of(Planner::Orchestrator);
        rebalance::move_task(draft, &service, task, Some(to.clone()));
    }
}

/// True once the task and its new board have been there for long enough.
fn is_ripe(draft: &mut Draft<'_>, task: &Task, to: &NodeId) -> bool {
    let rest = if task.origin.moves { TASK_REST } else { MIN_AGE };
    let since = draft
        .reports
        .nodes
        .get(to)
        .map_or(draft.now, |report| report.since);
    let until =
        wait(task.status.timestamp, rest, draft.now).max(wait(since, rebalance::SETTLE_TIME, draft.now));
    is_over(draft, until)
}

/// True in the owner's window, while the cluster is otherwise at rest.
fn may_move_data(draft: &mut Draft<'_>) -> bool {
    let window = draft
        .cluster()
        .and_then(|cluster| BALANCE_WINDOW.get(&cluster.spec));
    let Some(window) = window.and_then(|window| UpdateWindow::parse(&window).ok()) else {
        return false;
    };
    let away = draft
        .reports
        .nodes
        .values()
        .filter(|report| report.state != NodeState::Ready);
    let absence = away
        .filter_map(|report| wait(report.since, ABSENCE, draft.now))
        .max();
    let until = window.closed_until(draft.now).max(absence);
    is_over(draft, until) && draft.operations().all(|one| one.status.state.has_ended())
}

/// True without a wait. Otherwise asks for a plan at the wait's end.
fn is_over(draft: &mut Draft<'_>, wait: Option<Timestamp>) -> bool {
    if let Some(until) = wait {
        draft.wake_for(Subject::Relief, until);
    }
    wait.is_none()
}
