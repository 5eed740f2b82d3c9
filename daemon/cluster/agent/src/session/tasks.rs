//! Parsing of the tasks that a leader sends. A node on an older release rejects a task that it can't parse, and continues with the others.

use super::unreadable;
use model::{Task, TaskId, TaskState, TaskStatus, Timestamp};
use serde_json::Value;

/// Reads a task. `known` returns the one that the node has under an id.
///
/// If a task is unreadable, a task that the node already has follows its desired state and is otherwise unchanged; any other task is
/// rejected. `None` if it must be left alone: it has no ID, or is a standalone container whose files may be here.
pub(super) fn read(text: &[u8], known: impl FnOnce(&TaskId) -> Option<Task>, now: Timestamp) -> Option<Task> {
    let error = match serde_json::from_slice(text) {
        Ok(task) => return Some(task),
        Err(error) => error,
    };
    let sent: Value = serde_json::from_slice(text).unwrap_or_default();
    let id = sent["ID"].as_str().unwrap_or_default();
    let desired_state = sent["DesiredState"].as_str().and_then(TaskState::parse);
    tracing::warn!(task = id, %error, "an assigned task is unreadable: update this board (bramble update)");
    if let Some(known) = known(&id.into()) {
        return Some(Task {
            desired_state: desired_state.unwrap_or(known.desired_state),
            ..known
        });
    }
    let status: TaskStatus = serde_json::from_value(sent["Status"].clone()).unwrap_or_default();
    let was_made = status.state >= TaskState::Ready && status.state != TaskState::Rejected;
    let is_standalone = !sent["BrambleOrigin"]["Plain"].is_null();
    if id.is_empty() || is_standalone && was_made {
        return None;
    }
    Some(Task {
        id: id.into(),
        desired_state: desired_state.unwrap_or_default(),
        status: rejected(status, &error, now),
        ..Task::default()
    })
}

/// The status of a task that can't be read. One that has ended stays as it is.
fn rejected(status: TaskStatus, error: &serde_json::Error, now: Timestamp) -> TaskStatus {
    let state = match status.state {
        state if state.is_final() => return status,
        state if state < TaskState::Starting => TaskState::Rejected,
        _ => TaskState::Failed,
    };
    TaskStatus {
        timestamp: now,
        state,
        err: Some(unreadable("the task", error)),
        reason: None,
        ..status
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn read_new(task: &Value) -> Option<Task> {
        read(task.to_string().as_bytes(), |_| None, Timestamp::UNIX_EPOCH)
    }

    /// A task of a release that knows more restart policies.
    fn newer(state: &str) -> Value {
        json!({
            "ID": "t",
            "DesiredState": "running",
            "Status": { "State": state },
            "Spec": { "RestartPolicy": { "Condition": "on-sundays" } },
        })
    }

    #[test]
    fn a_task_that_can_not_be_read_is_rejected_with_an_explanation() {
        for (sent, state) in [
            ("assigned", TaskState::Rejected),
            ("running", TaskState::Failed),
            ("levitating", TaskState::Rejected),
        ] {
            let task = read_new(&newer(sent)).unwrap();
            assert_eq!((task.id.as_str(), task.status.state), ("t", state));
            assert_eq!(task.desired_state, TaskState::Running);
            let why = task.status.err.unwrap();
            assert!(
                why.contains("bramble update") && why.contains("unknown variant"),
                "{why}"
            );
        }
        let ended = read_new(&newer("complete")).unwrap().status;
        assert_eq!((ended.state, ended.err), (TaskState::Complete, None));
        assert_eq!(
            read_new(&json!({ "ID": "t" })).unwrap().status,
            TaskStatus::default()
        );
    }

    #[test]
    fn a_task_that_the_node_has_goes_on_until_it_is_to_end() {
        let known = |_: &TaskId| {
            let mut known = Task {
                slot: Some(3),
                desired_state: TaskState::Running,
                ..Task::default()
            };
            known.status.state = TaskState::Running;
            Some(known)
        };
        for (desired, wanted) in [
            ("running", TaskState::Running),
            ("shutdown", TaskState::Shutdown),
            ("levitating", TaskState::Running),
        ] {
            let mut sent = newer("running");
            sent["DesiredState"] = desired.into();
            let task = read(sent.to_string().as_bytes(), known, Timestamp::UNIX_EPOCH).unwrap();
            assert_eq!((task.slot, task.desired_state), (Some(3), wanted));
            assert_eq!(task.status.state, TaskState::Running);
        }
    }

    /// It would be ended, and removed with all that was written in it.
    #[test]
    fn a_standalone_container_that_was_made_is_left_alone() {
        for (state, is_left) in [("assigned", false), ("running", true), ("failed", true)] {
            let mut sent = newer(state);
            sent["BrambleOrigin"] = json!({ "Plain": {} });
            assert_eq!(read_new(&sent).is_none(), is_left, "{state}");
        }
        assert_eq!(read(b"{", |_| None, Timestamp::UNIX_EPOCH), None);
    }
}
