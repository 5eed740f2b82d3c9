//! The moves of apps that [`crate::relief`] has chosen. Those that the owner accepts together are the parts of one operation.

use super::{Failure, Next, apps, begin_automatic, check_release, check_spec};
use crate::draft::Draft;
use crate::draft::time::wait;
use jiff::SignedDuration;
use management::{Balance, MoveApp, Operation, OperationParts, OperationSpec};
use model::{NodeId, Notice, notice};

fn parts(spec: &Balance) -> Vec<OperationSpec> {
    spec.moves.iter().cloned().map(OperationSpec::MoveApp).collect()
}

/// Returns the title.
pub(super) fn check(draft: &Draft<'_>, spec: &Balance) -> Result<Notice, String> {
    check_release(draft)?;
    if !(1..=Balance::MAX_MOVES).contains(&spec.moves.len()) {
        return Err(format!("specify 1 to {} moves", Balance::MAX_MOVES));
    }
    for part in parts(spec) {
        check_spec(draft, &part)?;
    }
    let apps = spec.moves.iter().map(|one| Notice::app(&one.app));
    Ok(notice!["balance the boards by moving ", Notice::first(apps)])
}

pub(super) fn next(
    draft: &mut Draft<'_>,
    operation: &mut Operation,
    spec: &Balance,
) -> Result<Next, Failure> {
    if operation.status.parts.is_none() {
        operation.status.parts = Some(Box::new(OperationParts {
            remaining: parts(spec),
            ..OperationParts::default()
        }));
    }
    Ok(match apps::run_parts(draft, operation)? {
        Some(phase) => apps::enter(operation, phase),
        None => Next::Finish(Vec::new()),
    })
}

/// True if the move of an app could begin now.
pub(crate) fn can_move(draft: &Draft<'_>, app: &str, to: &NodeId) -> bool {
    check_spec(draft, &OperationSpec::MoveApp(MoveApp::to_board(app, to.clone()))).is_ok()
}

/// Begins the move of an app in the owner's window.
pub(crate) fn begin_move(draft: &mut Draft<'_>, app: &str, to: &NodeId) {
    let spec = OperationSpec::MoveApp(MoveApp::to_board(app, to.clone()));
    if let Ok(title) = check_spec(draft, &spec) {
        begin_automatic(draft, spec, title, "started to balance the boards' memory");
    }
}

/// The targets of an app's moves within this time, each with whether the move has failed.
pub(crate) fn recent_moves(draft: &Draft<'_>, app: &str, time: SignedDuration) -> Vec<(NodeId, bool)> {
    let recent = draft
        .operations()
        .filter(|one| wait(one.meta.updated_at, time, draft.now).is_some());
    let own = recent.filter_map(|one| match &one.spec {
        OperationSpec::MoveApp(spec) if spec.app == app => {
            Some((spec.to.clone(), one.status.error.is_some()))
        }
        _ => None,
    });
    own.collect()
}
