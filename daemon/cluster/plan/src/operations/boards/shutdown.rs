//! The stop of services before all boards switch off.
//!
//! Each board stops its own tasks in order, but does not know the tasks of other boards. So the leader first holds the services that depend on
//! a service of another board, until the boards have started again.

use crate::dependencies;
use crate::draft::Draft;
use crate::operations::{Next, check_managers, stops};
use jiff::SignedDuration;
use management::{Operation, Phase};
use model::{NodeId, Notice, Service, ServiceId};
use state::Format;
use std::collections::BTreeSet;

/// The time after which the held services start again if the boards stay on.
const HOLD_LIMIT: SignedDuration = SignedDuration::from_mins(2);

/// Returns the title.
pub(in crate::operations) fn check(draft: &Draft<'_>) -> Result<Notice, String> {
    check_managers(draft, Format::Facts).map(|()| "prepare the shutdown of all boards".into())
}

pub(in crate::operations) fn next(draft: &mut Draft<'_>, operation: &mut Operation) -> Next {
    match operation.status.phase {
        Phase::Pending => {
            operation.status.stopped = distant_dependants(draft);
            match operation.status.stopped.is_empty() {
                true => Next::Finish(Vec::new()),
                false => Next::Phase(Phase::Stopping, None),
            }
        }
        Phase::Stopping if stops::await_held(draft, operation) => {
            operation.status.board.get_or_insert_default().start = Some(starts(draft));
            Next::Phase(Phase::SwitchingOff, None)
        }
        Phase::Stopping => Next::Wait,
        _ => {
            let before = operation
                .status
                .board
                .as_ref()
                .and_then(|progress| progress.start.as_ref());
            let end = draft.deadline(operation.phase_start(), HOLD_LIMIT);
            match end.filter(|_| before == Some(&starts(draft))) {
                Some(end) => {
                    draft.wake(end);
                    Next::Wait
                }
                None => Next::Finish(Vec::new()),
            }
        }
    }
}

/// A text that changes when a manager has started again.
fn starts(draft: &Draft<'_>) -> String {
    let managers = draft.nodes().filter(|node| node.has_manager_rights());
    managers
        .filter_map(|node| node.membership.start.as_deref())
        .collect()
}

/// The services with a task on another board than a task that they depend on, and the services that depend on those.
fn distant_dependants(draft: &Draft<'_>) -> Vec<ServiceId> {
    let boards = |service: &Service| -> BTreeSet<NodeId> {
        let running = draft
            .tasks_of(&service.id)
            .filter(|task| task.is_wanted() && !draft.is_stopped(task));
        running.filter_map(|task| task.node_id.clone()).collect()
    };

    let mut held = BTreeSet::new();
    for service in draft.services() {
        let own = boards(&service);
        for dependant in dependencies::dependants(draft, &service) {
            let is_distant = boards(&dependant)
                .iter()
                .any(|board| own.iter().any(|other| other != board));
            if is_distant && !dependant.spec.is_job() && held.insert(dependant.id.clone()) {
                held.extend(
                    dependencies::dependants(draft, &dependant)
                        .iter()
                        .map(|above| above.id.clone()),
                );
            }
        }
    }
    held.into_iter().collect()
}
