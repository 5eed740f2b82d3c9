//! The single stop of an app whose volumes become replicated volumes.
//!
//! Each part copies its volume while the app runs, and then waits. After the last copy the app's tasks are held, and all parts sync and commit
//! together. With a stop for each volume, a service would lose its database while it runs.

use super::parts_of;
use crate::draft::Draft;
use crate::operations::stops;
use management::{Operation, OperationState, Phase};
use std::sync::Arc;

/// True of a part that has filled its volume, and waits for the other parts.
pub(in crate::operations) fn is_waiting(part: &Operation) -> bool {
    (part.status.state, part.status.phase) == (OperationState::Running, Phase::Queued)
}

/// True of a protection from the end of its last part's copy until all parts have committed.
pub(in crate::operations) fn is_switching(draft: &Draft<'_>, operation: &Operation) -> bool {
    let has_copied = |part: &Arc<Operation>| match part.status.state {
        OperationState::Running => matches!(
            part.status.phase,
            Phase::Queued | Phase::Stopping | Phase::Syncing | Phase::Closing
        ),
        state => matches!(state, OperationState::Finishing | OperationState::Done),
    };
    operation
        .status
        .parts
        .as_ref()
        .is_some_and(|parts| parts.remaining.is_empty())
        && parts_of(draft, operation).all(has_copied)
        && parts_of(draft, operation).any(|part| part.status.state == OperationState::Running)
}

/// True once a waiting part may take its volume from the app.
pub(in crate::operations) fn may_continue(draft: &mut Draft<'_>, part: &Operation) -> bool {
    let parent = part.parent.as_ref().and_then(|id| draft.operation(id)).cloned();
    parent.is_some_and(|parent| is_switching(draft, &parent) && stops::await_held(draft, &parent))
}
