//! Operations as a person reads them. Pure.

use crate::boards::Level;
use model::{Operation, OperationState, Timestamp};
use std::cmp::Reverse;

/// Operations that have ended and are still on the overview, at most.
const MAX_ENDED: usize = 3;
/// The time for which they stay there, in seconds.
const RECENT: i64 = 24 * 3600;

/// All operations: those under way first, and the newest first.
pub(crate) fn sorted(all: &[Operation]) -> Vec<&Operation> {
    let mut sorted: Vec<&Operation> = all.iter().collect();
    sorted.sort_by_key(|one| (one.status.state.has_ended(), Reverse(one.meta.created_at)));
    sorted
}

/// The operations of the overview: all that are under way, and the last few.
pub(crate) fn current(all: &[Operation], now: Timestamp) -> Vec<&Operation> {
    let (mut ended, mut shown): (Vec<_>, Vec<_>) = sorted(all)
        .into_iter()
        .partition(|one| one.status.state.has_ended());
    ended.retain(|one| now.as_second() - one.meta.updated_at.as_second() < RECENT);
    shown.extend(ended.into_iter().take(MAX_ENDED));
    shown
}

/// The state of an operation in a word or two, and its colour.
pub(crate) fn state(operation: &Operation) -> (Level, String) {
    let status = &operation.status;
    match status.state {
        OperationState::Running if operation.cancel => (Level::Quiet, "cancelling".to_owned()),
        OperationState::Running => (Level::Quiet, status.phase.to_string()),
        OperationState::Undoing if status.error.is_some() => (Level::Warm, "undoing".to_owned()),
        OperationState::Done => (Level::Well, "done".to_owned()),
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
    use model::{Move, OperationSpec};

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
    fn the_overview_has_all_running_operations_and_the_last_few() {
        let mut all = vec![operation("slow", 0, OperationState::Running)];
        all.extend((1..=5).map(|hour| operation(&hour.to_string(), hour, OperationState::Done)));
        let ids = |hour: i64| -> Vec<&str> {
            let shown = current(&all, Timestamp::from_second(hour * 3600).unwrap());
            shown.into_iter().map(|one| one.id.as_str()).collect()
        };
        assert_eq!(ids(6), ["slow", "5", "4", "3"]);
        assert_eq!(ids(28), ["slow", "5"]);
    }
}
