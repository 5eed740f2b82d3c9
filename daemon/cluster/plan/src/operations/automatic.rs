//! Automatic moves, started by the leader: a service's volumes follow it off a board that is drained or excluded by its constraints.
//!
//! The task keeps running while its files are copied. If no board can take the files, the task stops, and its replacement reports why
//! it is waiting.

use super::{claims, followers, moves};
use crate::constraint_enforcer::can_hold;
use crate::draft;
use crate::draft::{Draft, Subject, takes_tasks};
use crate::local_volumes::Binding;
use crate::scheduler::{AppCore, Demand, NodeSet, demand_of_placed};
use crate::usage::app_memory;
use jiff::SignedDuration;
use management::{Move, Operation, OperationSpec, OperationState, Phase};
use model::{NodeId, NodeState, Task, Timestamp, UPDATING};
use std::cmp::Reverse;
use std::fmt;
use std::sync::Arc;

/// The backoff before retrying the same board after a failed move, or any board after a cancelled move.
const BACKOFF: SignedDuration = SignedDuration::from_mins(10);

/// The reason why a service can't stay on a board.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Displacement {
    Drained,
    Excluded,
}

impl Displacement {
    /// What would let the service stay.
    pub(crate) fn remedy(self, board: &str) -> String {
        match self {
            Self::Drained => format!("End the drain (docker node update --availability active {board})"),
            Self::Excluded => format!("Change the service's constraints to allow {board}"),
        }
    }
}

impl fmt::Display for Displacement {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Drained => "is drained",
            Self::Excluded => "does not meet the service's constraints",
        })
    }
}

/// The reason why no move begins.
pub(crate) enum Obstacle {
    /// The operation with this title has locked one of the volumes.
    Busy(String),
    /// The board is drained for an update of its system, and will be back.
    Updating,
    /// A task needs the folder at this path.
    Folder(String),
    Other(String),
}

pub(super) fn apply(draft: &mut Draft<'_>) {
    if draft.local_volumes().next().is_none() {
        return;
    }
    let mut tasks: Vec<Arc<Task>> = draft
        .mounting_tasks()
        .filter(|task| is_active(task) && is_displaced(draft, task, &Binding::of(draft, task)))
        .cloned()
        .collect();
    if !draft.reports.usage.is_empty() {
        // App by app, and the largest first, while the boards have the most room.
        tasks.sort_by_cached_key(|task| {
            let app = app_of(draft, task);
            (
                Reverse(app_memory(draft.reports, draft.stored_view().members_of(app))),
                app.to_owned(),
            )
        });
    }
    for task in tasks {
        let binding = Binding::of(draft, &task);
        match plan_move(draft, &task, &binding) {
            Ok(spec) => begin(draft, spec),
            Err(_) => {
                // Any task that ends may make room.
                draft.retry(Subject::Volumes);
                let ends = draft
                    .operations()
                    .filter_map(|operation| backoff_end(draft, operation));
                ends.min().into_iter().for_each(|end| draft.wake(end));
            }
        }
    }
}

pub(super) fn app_of<'d>(draft: &'d Draft<'_>, task: &Task) -> &'d str {
    draft
        .service(&task.service_id)
        .map_or("", |service| service.app())
}

fn is_active(task: &Task) -> bool {
    task.is_wanted() && !task.status.state.is_final()
}

/// True if all of the task's data is on one reachable board that the task has to leave.
fn is_displaced(draft: &Draft<'_>, task: &Task, binding: &Binding) -> bool {
    binding.required.first().is_some_and(|first| {
        let is_ready = draft
            .node(&first.node)
            .is_some_and(|node| node.status.state == NodeState::Ready);
        is_ready && binding.allows(&first.node) && displacement(draft, task, &first.node).is_some()
    })
}

/// The reason why the task's service permanently can't run on a board; `None` if it can.
pub(crate) fn displacement(draft: &Draft<'_>, task: &Task, node: &NodeId) -> Option<Displacement> {
    if draft.is_drained(node) {
        return Some(Displacement::Drained);
    }
    let (service, node) = (draft.service(&task.service_id)?, draft.node(node)?);
    (takes_tasks(node) && !can_hold(draft, service, node)).then_some(Displacement::Excluded)
}

/// True if the task is to stay on its board until a move of its volumes stops it.
pub(crate) fn is_awaited(draft: &Draft<'_>, task: &Task) -> bool {
    draft.operations().any(|operation| match &operation.spec {
        OperationSpec::Move(spec) if operation.status.state == OperationState::Running => {
            followers::is_on(task, &spec.from) && followers::mounts_any(task, &spec.volumes)
        }
        _ => false,
    })
}

/// True of an automatic move that has stopped nothing yet, and that no service needs any more.
pub(super) fn is_obsolete(draft: &Draft<'_>, operation: &Operation) -> bool {
    let OperationSpec::Move(spec) = &operation.spec else {
        return false;
    };
    let is_known = draft
        .node(&spec.from)
        .is_some_and(|node| node.status.state == NodeState::Ready);
    let is_needed = |task: &Task| displacement(draft, task, &spec.from).is_some();
    operation.is_automatic
        && is_known
        && !matches!(operation.status.phase, Phase::Stopping | Phase::Syncing)
        && !followers::on_board(draft, &spec.volumes, &spec.from)
            .iter()
            .any(is_needed)
}

/// The move that takes a displaced task's volumes, and all that is bound to them, to the best other board.
pub(crate) fn plan_move(draft: &Draft<'_>, task: &Task, binding: &Binding) -> Result<Move, Obstacle> {
    let Some(from) = binding
        .required
        .first()
        .and_then(|anchor| draft.node(&anchor.node))
    else {
        return Err(Obstacle::Other(
            "the volume's board is not in the cluster".to_owned(),
        ));
    };
    if from.spec.labels.contains_key(UPDATING) {
        return Err(Obstacle::Updating);
    }
    let volumes = binding
        .required
        .iter()
        .filter(|anchor| !anchor.volume.is_folder());
    let mut spec = Move {
        volumes: volumes.map(|anchor| anchor.volume.name.clone()).collect(),
        from: from.id.clone(),
        // Folders that bind a task are rejected below. The others are only read, and a task without volumes would leave them behind too.
        same_folders: true,
        ..Move::default()
    };
    let tasks = add_related(draft, &mut spec);
    claims::check_volumes(draft, &spec.volumes).map_err(|conflict| Obstacle::Busy(conflict.title))?;
    for task in tasks.iter().chain([task]) {
        if let Some(folder) = Binding::of(draft, task)
            .required
            .iter()
            .find(|anchor| anchor.volume.is_folder())
        {
            return Err(Obstacle::Folder(folder.volume.name.clone()));
        }
        if task.is_standalone() {
            let (title, all) = (followers::title(task), spec.volumes.join(" "));
            return Err(Obstacle::Other(format!(
                "{title} also uses the volume, and only moves with bramble volume move {all} BOARD"
            )));
        }
    }
    choose_board(draft, spec, app_of(draft, task), &tasks).map_err(Obstacle::Other)
}

/// Adds the volumes that have to go along because their tasks share one, and returns all these tasks.
pub(super) fn add_related(draft: &Draft<'_>, spec: &mut Move) -> Vec<Task> {
    loop {
        spec.volumes.sort();
        spec.volumes.dedup();
        let tasks = followers::on_board(draft, &spec.volumes, &spec.from);
        let more: Vec<String> = tasks
            .iter()
            .flat_map(|task| moves::left_behind(draft, task, spec))
            .collect();
        if more.is_empty() {
            return tasks;
        }
        spec.volumes.extend(more);
    }
}

/// The boards with the loads that they will have after the open moves, and the boards that will then have data of an app.
fn after_open_moves(draft: &Draft<'_>, app: &str) -> (NodeSet, Vec<NodeId>) {
    let mut node_set = NodeSet::collect(draft);
    let mut homes: Vec<NodeId> = AppCore::of(draft, app).boards().into_iter().cloned().collect();
    for operation in draft.operations().filter(|one| !one.status.state.has_ended()) {
        let OperationSpec::Move(spec) = &operation.spec else {
            continue;
        };
        for task in followers::newest(&followers::on_board(draft, &spec.volumes, &spec.from)) {
            node_set.add_demand(&spec.to, &demand_of_placed(draft, &task));
            if app_of(draft, &task) == app {
                homes.insert(0, spec.to.clone());
            }
        }
    }
    (node_set, homes)
}

/// Tries the board with the app's other data if it has room for the tasks, and then the boards by their room and their number of tasks.
fn choose_board(draft: &Draft<'_>, mut spec: Move, app: &str, tasks: &[Task]) -> Result<Move, String> {
    let is_same = |other: &Move| {
        other.from == spec.from && other.volumes.iter().any(|name| spec.volumes.contains(name))
    };
    let recent = draft.operations().filter_map(|operation| match &operation.spec {
        OperationSpec::Move(other) if is_same(other) => {
            backoff_end(draft, operation).map(|_| (operation, &other.to))
        }
        _ => None,
    });
    let recent: Vec<(&Arc<Operation>, &NodeId)> = recent.collect();
    if recent.iter().any(|(operation, _)| operation.cancel) {
        return Err("the last move was cancelled, and is retried after 10 minutes".to_owned());
    }
    let load = |node: &NodeId| {
        draft
            .tasks_on(node)
            .filter(|task| is_active(task) && followers::is_on(task, node))
            .count()
    };
    let boards = draft
        .nodes()
        .filter(|node| node.id != spec.from && takes_tasks(node));
    let mut boards: Vec<&NodeId> = boards.map(|node| &node.id).collect();
    boards.sort_by_cached_key(|node| load(node));
    let mut reasons: Vec<String> = Vec::new();
    let (node_set, mut homes) = after_open_moves(draft, app);
    let moving = followers::newest(tasks);
    let demand = Demand {
        memory: moving
            .iter()
            .map(|task| demand_of_placed(draft, task).memory)
            .sum(),
        sleeper: crate::sleep::may_sleep(draft.stored_view(), app).then(|| app.to_owned()),
        has_data: true,
    };
    homes.retain(|home| demand.sleeper.is_some() || node_set.has_room(home, &demand));
    loop {
        let home = homes.iter().find(|home| boards.contains(home));
        let Some(board) = home.or_else(|| node_set.roomiest(&boards, &demand)) else {
            break;
        };
        boards.retain(|other| *other != board);
        spec.to = board.clone();
        let failed = recent.iter().find(|(_, to)| *to == board);
        let failure = failed.and_then(|(operation, _)| operation.status.error.clone());
        match failure.map_or_else(|| moves::check_move(draft, &spec, true), Err) {
            Ok(()) => return Ok(spec),
            Err(reason) if reasons.len() < 3 && !reasons.contains(&reason) => reasons.push(reason),
            Err(_) => {}
        }
    }
    match reasons.is_empty() {
        true => Err("no other board accepts tasks".to_owned()),
        false => Err(reasons.join("; ")),
    }
}

/// The end of the pause after an automatic move that failed or was cancelled by a user.
pub(super) fn backoff_end(draft: &Draft<'_>, operation: &Operation) -> Option<Timestamp> {
    let status = &operation.status;
    let gave_up = status.state == OperationState::Failed
        || status.state == OperationState::Cancelled && operation.cancel;
    let is_move = matches!(operation.spec, OperationSpec::Move(_));
    let since = (operation.is_automatic && is_move && gave_up).then_some(operation.meta.updated_at)?;
    draft::time::wait(since, BACKOFF, draft.now)
}

fn begin(draft: &mut Draft<'_>, spec: Move) {
    let title = moves::title(draft, &spec);
    let spec = OperationSpec::Move(spec);
    // Retries would push all other operations out of the history.
    let is_retried = |old: &&Arc<Operation>| {
        old.is_automatic
            && old.spec == spec
            && old.status.state == OperationState::Failed
            && super::is_history(old)
    };
    for old in draft.operations().filter(is_retried).cloned().collect::<Vec<_>>() {
        draft.remove_operation(&old.id);
    }
    super::begin_automatic(
        draft,
        spec,
        title,
        "started because a service has to leave its board",
    );
}
