//! The update that guards a user's change. The store has the new specs from the start, and the operation holds them back: the planner
//! goes on with the previous services (`draft::objects::holds`).
//!
//! ```text
//!  pulling → queued → saving → release → watching → done
//!     └─────────┴───────┴→ undone           └→ rolling back → failed
//! ```
//! Only the hold locks the app. The watch ends when another operation takes the app.

mod differences;
mod guard;
mod hold;
mod protection;
mod release;
mod verdict;
mod way_back;

pub use guard::{GuardOptions, guard_change, join_updates};
pub(super) use hold::to_save;
pub use protection::{Protection, protection};
pub(super) use way_back::prefer;
pub use way_back::served_services;

use super::update::{cancel, progress};
use crate::draft::Draft;
use crate::operations::{Failure, Next, Outcome, add_note};
use management::{AppChange, ChangeEnding, Operation, Phase};
use model::Service;
use release::release;
use state::View;
use std::sync::Arc;

/// The app's changes that can still go back.
pub(super) fn open_changes<'d>(
    draft: &'d Draft<'_>,
    app: &'d str,
) -> impl Iterator<Item = (&'d Operation, &'d AppChange)> {
    let all = draft.operations().filter_map(|one| Some((&**one, one.change()?)));
    all.filter(move |(operation, change)| {
        change.app == app
            && operation.status.phase != Phase::RollingBack
            && matches!(change.ending, None | Some(ChangeEnding::TakenBack))
    })
}

/// True if the app has newer specs than the planner sees.
pub(super) fn is_held(draft: &Draft<'_>, app: &str) -> bool {
    open_changes(draft, app).any(|(_, change)| change.is_held)
}

/// An app's services as the planner sees them, without its standalone containers.
pub(super) fn services_of(draft: &Draft<'_>, app: &str) -> Vec<Arc<Service>> {
    let mut all = draft.members_of(app);
    all.retain(|service| service.standalone.is_none());
    all
}

/// The same in a view of the store.
fn services_in(view: &View, app: &str) -> Vec<Arc<Service>> {
    let all = view
        .members_of(app)
        .filter(|service| service.standalone.is_none());
    all.filter_map(|service| view.service(&service.id).cloned())
        .collect()
}

/// The change's services, as the planner sees them.
fn members(draft: &Draft<'_>, change: &AppChange) -> Vec<Arc<Service>> {
    let all = change.services.iter();
    all.filter_map(|member| draft.service(&member.id).cloned())
        .collect()
}

/// The change's services with their newest specs.
fn committed(draft: &Draft<'_>, change: &AppChange) -> Vec<Arc<Service>> {
    let all = change.services.iter();
    all.filter_map(|member| draft.committed().get(&member.id).cloned())
        .collect()
}

pub(super) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    mut change: AppChange,
    outcome: Option<Outcome>,
) -> Result<Next, Failure> {
    let next = match (operation.status.phase, change.ending) {
        (Phase::RollingBack, _) => verdict::await_rollback(draft, operation, &change),
        (_, Some(ending)) => Ok(end(draft, operation, &mut change, ending)),
        _ if committed(draft, &change).is_empty()
            && (change.is_held || members(draft, &change).is_empty()) =>
        {
            release(draft, operation, &mut change);
            Ok(cancel(operation, "the services were removed"))
        }
        _ if change.is_held => hold::prepare(draft, operation, &mut change, outcome),
        _ => Ok(verdict::judge(draft, operation, &mut change)),
    };
    if matches!(next, Ok(Next::Finish(_) | Next::Cancel)) {
        change.services.clear();
    }
    progress(operation).change = Some(change);
    next
}

fn end(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    change: &mut AppChange,
    ending: ChangeEnding,
) -> Next {
    match ending {
        ChangeEnding::Accepted => {
            add_note(
                &mut operation.status,
                "the watch has ended early: a user has changed the app".to_owned(),
            );
            verdict::succeed(draft, change)
        }
        ChangeEnding::Replaced => cancel(operation, "a later update of the app has taken over"),
        ChangeEnding::TakenBack => {
            let reason = "a user has gone back to the previous images";
            if !change.is_held && !progress(operation).snapshots.is_empty() {
                way_back::record_failure(draft, operation, change, None, &reason.into());
            }
            release(draft, operation, change);
            cancel(operation, reason)
        }
    }
}

/// Ends a change that has failed, or was cancelled.
pub(super) fn undo(draft: &mut Draft<'_>, operation: &mut Operation, mut change: AppChange) {
    let is_open =
        operation.status.phase != Phase::RollingBack && change.ending != Some(ChangeEnding::Accepted);
    if is_open && !change.services.is_empty() {
        let error = operation.status.error.clone();
        let cause = error.as_deref().unwrap_or("a user cancelled the update");
        way_back::go_back(draft, operation, &change, cause);
        if change.is_held {
            progress(operation).snapshots.clear();
            add_note(
                &mut operation.status,
                "the change is undone: no new task has started".to_owned(),
            );
        }
        if error.is_some() || !change.is_held {
            let cause = operation.status.mentions.notice(cause);
            way_back::record_failure(draft, operation, &change, None, &cause);
        }
    }
    change.services.clear();
    progress(operation).change = Some(change);
}
