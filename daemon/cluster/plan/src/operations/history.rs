//! Trims the list of ended operations.
//!
//! No decision may depend on the length of that list. So an operation that a rule still reads is not trimmed.
//! A rule that begins to read ended operations needs a line in [`retention`].

use super::{automatic, is_history, system};
use crate::draft::Draft;
use crate::draft::time::{after, wait};
use crate::relief::automatic::APP_REST;
use crate::restores::continuation::unfinished_substitution;
use crate::restores::second_attempt::{self, PERIOD};
use management::{Operation, OperationSpec};
use model::{OperationId, Timestamp};
use std::cmp::Reverse;
use std::sync::Arc;

/// The ended operations that are kept for people to read.
const HISTORY: usize = 50;

/// How long the rules need an ended operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Retention {
    Until(Timestamp),
    /// Until other objects change.
    Indefinite,
}

pub(super) fn trim(draft: &mut Draft<'_>) {
    let mut ended: Vec<&Arc<Operation>> = draft.operations().filter(|one| is_history(one)).collect();
    ended.sort_by_key(|operation| Reverse((operation.meta.updated_at, &operation.id)));

    // All are judged before any is removed, as the retention of an operation depends on the later ones.
    let surplus = ended.into_iter().skip(HISTORY);
    let judged: Vec<(OperationId, Option<Retention>)> = surplus
        .map(|operation| (operation.id.clone(), retention(draft, operation)))
        .collect();

    for (id, retention) in judged {
        match retention {
            None => draft.remove_operation(&id),
            Some(Retention::Until(time)) => draft.wake(time),
            Some(Retention::Indefinite) => {}
        }
    }
}

fn retention(draft: &Draft<'_>, operation: &Operation) -> Option<Retention> {
    let parent = operation.parent.as_ref().and_then(|id| draft.operation(id));
    let is_needed = parent.is_some_and(|parent| !parent.status.state.has_ended())
        || has_leftovers(draft, operation)
        || is_unfinished_substitution(draft, operation)
        || system::releases::is_only_record(draft, operation);
    if is_needed {
        return Some(Retention::Indefinite);
    }

    let until = automatic::backoff_end(draft, operation).or_else(|| rest_after_move(draft, operation));
    until.map(Retention::Until).max(of_restore(draft, operation))
}

/// True of a cluster's restore that awaits a board, or has left something for its repetition.
fn has_leftovers(draft: &Draft<'_>, operation: &Operation) -> bool {
    operation.status.recovery.as_ref().is_some_and(|recovery| {
        let mut boards = recovery.boards.iter();
        boards.any(|old| !old.is_replaced || draft.node(&old.node).is_some())
            || !recovery.images.is_empty()
            || !recovery.failed_images.is_empty()
            || !recovery.containers.is_empty()
    })
}

/// True of an app's continuation whose repetition has to take the same substitutes.
fn is_unfinished_substitution(draft: &Draft<'_>, operation: &Operation) -> bool {
    let OperationSpec::RecoverApp(spec) = &operation.spec else {
        return false;
    };

    let last = unfinished_substitution(draft.operations(), &spec.app);
    last.is_some_and(|(last, _)| last.id == operation.id) && !draft.members_of(&spec.app).is_empty()
}

/// Balancing leaves an app alone after a move. Of several equal moves, the last is enough.
fn rest_after_move(draft: &Draft<'_>, operation: &Operation) -> Option<Timestamp> {
    if !matches!(operation.spec, OperationSpec::MoveApp(_)) {
        return None;
    }

    let is_repeated = draft.operations().any(|later| {
        later.meta.updated_at > operation.meta.updated_at
            && later.spec == operation.spec
            && later.status.error.is_some() == operation.status.error.is_some()
    });
    if is_repeated {
        return None;
    }
    wait(operation.meta.updated_at, APP_REST, draft.now)
}

/// The last restore of a volume is read until that volume has backups from after [`PERIOD`].
fn of_restore(draft: &Draft<'_>, operation: &Operation) -> Option<Retention> {
    let began = operation.meta.created_at;
    let of_volume = |name: &str| {
        let (last, _) = second_attempt::last_attempt(draft.operations(), name)?;
        if last.id != operation.id {
            return None;
        }

        match oldest_record(draft, name) {
            Some(saved) => (saved < after(began, PERIOD)).then_some(Retention::Indefinite),
            None => wait(began, PERIOD, draft.now).map(Retention::Until),
        }
    };

    let replaced = second_attempt::replaced_by(operation).into_iter();
    replaced.filter_map(|(name, _)| of_volume(name)).max()
}

/// The time of a volume's last backup, at the place where that backup is older.
fn oldest_record(draft: &Draft<'_>, name: &str) -> Option<Timestamp> {
    let records = match draft.volume_named(name) {
        Some(volume) => [&volume.last_backup, &volume.second_backup],
        None => {
            let volume = draft.local_volume(name)?;
            [&volume.last_backup, &volume.second_backup]
        }
    };
    records.into_iter().flatten().map(|backup| backup.time).min()
}
