//! Operations as a person reads them. Pure.

use crate::boards::Level;
use management::{Operation, OperationState};
use std::cmp::Reverse;

/// All operations: those under way first, and the newest first.
pub(crate) fn sorted(all: &[Operation]) -> Vec<&Operation> {
    let mut sorted: Vec<&Operation> = all.iter().collect();
    sorted.sort_by_key(|one| (one.status.state.has_ended(), Reverse(one.meta.created_at)));
    sorted
}

/// The state of an operation in a word or two, and its colour.
pub(crate) fn state(operation: &Operation) -> (Level, String) {
    let status = &operation.status;
    match status.reported_state() {
        OperationState::Running if operation.cancel => (Level::Quiet, "cancelling".to_owned()),
        OperationState::Running if status.waiting.is_some() => (Level::Quiet, "waiting".to_owned()),
        OperationState::Running => (Level::Quiet, status.phase.to_string()),
        OperationState::Undoing if status.error.is_some() => (Level::Warm, "undoing".to_owned()),
        OperationState::Done => (Level::Well, "done".to_owned()),
        OperationState::Incomplete => (Level::Warm, "incomplete".to_owned()),
        OperationState::Failed => (Level::Bad, "failed".to_owned()),
        state => (Level::Quiet, state.to_string()),
    }
}

/// True until an operation has taken effect or was cancelled.
pub(crate) fn can_be_cancelled(operation: &Operation) -> bool {
    operation.status.state == OperationState::Running && !operation.cancel
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use management::{Move, OperationSpec};
    use model::Timestamp;

    /// An operation that began, and was last changed, at this hour.
    pub(crate) fn operation(id: &str, hour: i64, state: OperationState) -> Operation {
        let (spec, time) = (
            OperationSpec::Move(Move::default()),
            Timestamp::from_second(hour * 3600).unwrap(),
        );
        let mut operation = Operation::new(id.into(), spec, format!("move {id}"), time);
        operation.status.state = state;
        operation
    }

    #[test]
    fn an_operation_that_lacks_data_is_not_green() {
        for stored in [OperationState::Done, OperationState::Incomplete] {
            let mut restore = operation("a", 0, stored);
            restore.status.error = Some("files are lost".to_owned());
            assert_eq!(state(&restore), (Level::Warm, "incomplete".to_owned()));
        }
    }

    #[test]
    fn running_operations_come_first_and_then_the_newest() {
        let mut all = vec![operation("slow", 0, OperationState::Running)];
        all.extend((1..=2).map(|hour| operation(&hour.to_string(), hour, OperationState::Done)));
        let ids: Vec<&str> = sorted(&all).into_iter().map(|one| one.id.as_str()).collect();
        assert_eq!(ids, ["slow", "2", "1"]);
    }
}
