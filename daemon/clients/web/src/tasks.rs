//! The tasks of a service as a person reads them. Pure.

use crate::boards::Level;
use crate::cluster::ClusterState;
use crate::rows::{ago, board_of, lasting, start_wait};
use management::diagnosis::Diagnosis;
use model::{NodeState, Task, TaskState, Timestamp};
use std::cmp::Reverse;

/// Tasks that are shown.
const SHOWN: usize = 8;

/// A task.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct TaskRow {
    pub level: Level,
    /// Its state, and what went wrong.
    pub state: String,
    /// Its board.
    pub place: String,
    /// Such as `for 3 hours`; `3 hours ago` if it has ended.
    pub since: String,
    /// Its container, if that runs.
    pub container: Option<String>,
}

/// Tasks that should run, then the last ones that have ended; and the number of tasks that should run and are not among them.
pub(crate) fn of_service(state: &ClusterState, service: &str, now: Timestamp) -> (Vec<TaskRow>, usize) {
    let mut tasks: Vec<&Task> = state
        .tasks
        .iter()
        .filter(|task| task.service_id.as_str() == service)
        .collect();
    tasks.sort_by_key(|task| (!task.is_wanted(), task.slot, Reverse(task.status.timestamp)));
    let more = tasks.iter().skip(SHOWN).filter(|task| task.is_wanted()).count();
    let shown = tasks.into_iter().take(SHOWN);
    (shown.map(|task| row(state, task, now)).collect(), more)
}

fn row(state: &ClusterState, task: &Task, now: Timestamp) -> TaskRow {
    let status = &task.status;
    let node = board_of(&state.nodes, task);
    let is_offline =
        !status.state.is_final() && node.is_some_and(|node| node.status.state == NodeState::Down);
    let level = match status.state {
        _ if is_offline => Level::Bad,
        TaskState::Running => Level::Well,
        TaskState::Failed | TaskState::Rejected | TaskState::Orphaned => Level::Bad,
        _ => Level::Quiet,
    };
    let board = node.map(|node| node.description.hostname.clone());
    let container = status.container_status.as_ref().filter(|_| level == Level::Well);
    TaskRow {
        level,
        state: match (
            start_wait(state, task, now),
            Diagnosis::of(task, &state.conditions),
        ) {
            _ if is_offline => "board offline".to_owned(),
            (Some(wait), _) => state.names.say(&wait.notice()),
            (None, Some(failure)) => state.names.say(&failure.notice),
            (None, None) => status.state.to_string(),
        },
        place: board.unwrap_or_default(),
        since: match status.state.is_final() {
            true => ago(status.timestamp, now),
            false => lasting(status.timestamp, now),
        },
        container: container.and_then(|container| container.container_id.clone()),
    }
}

/// The path in the Engine API below which the board with a container lets somebody in; that of standalone containers is known to all.
pub(crate) fn board_with(state: &ClusterState, container: &str) -> String {
    let of_task = |task: &&Task| {
        let status = task.status.container_status.as_ref();
        status.and_then(|status| status.container_id.as_deref()) == Some(container)
    };
    let node = state
        .tasks
        .iter()
        .find(of_task)
        .and_then(|task| task.node_id.as_ref());
    node.map(|node| format!("/bramble/nodes/{node}"))
        .unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn what_should_run_comes_first() {
        let task = |id: &str, wanted: &str, state: &str, error: &str| {
            json!({ "ID": id, "ServiceID": "s", "DesiredState": wanted, "Status": {
                "State": state, "Err": error, "Timestamp": "1970-01-01T00:00:00Z" } })
        };
        let tasks = json!([
            task("a", "shutdown", "failed", "no room"),
            task("b", "running", "running", ""),
        ]);
        let state = ClusterState {
            tasks: serde_json::from_value(tasks).unwrap(),
            ..ClusterState::default()
        };
        let (rows, more) = of_service(&state, "s", Timestamp::from_second(3600).unwrap());
        let said = rows
            .iter()
            .map(|row| (row.level, row.state.as_str(), row.since.as_str()));
        assert_eq!(
            said.collect::<Vec<_>>(),
            [
                (Level::Well, "running", "for 1 hour"),
                (Level::Bad, "no room", "1 hour ago")
            ]
        );
        assert_eq!(more, 0);
    }
}
