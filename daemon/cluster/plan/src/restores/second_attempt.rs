//! A restore that fails or is cancelled leaves the unwanted data in place, and the next backup saves that
//! data. A second attempt must not take that backup merely because it is the last.

use jiff::SignedDuration;
use management::{Operation, OperationSpec, OperationState};
use model::Snapshot;
use model::errdefs::Error;
use std::sync::Arc;

/// A backup that is made so long after an attempt has nothing to do with that attempt.
pub(crate) const PERIOD: SignedDuration = SignedDuration::from_hours(7 * 24);

/// Refuses the last backup if it was made after a restore of its volume that did not take effect.
pub(super) fn check(operations: &[Arc<Operation>], last: &Snapshot) -> Result<(), Error> {
    let Some(wanted) = attempted(operations, last) else {
        return Ok(());
    };

    Err(Error::Conflict(format!(
        "the last backup of {}, from {}, was made after a restore that did not take effect, so it may have \
         the data that you wanted to replace. Add --snapshot {wanted:.8} to repeat that restore, or \
         --snapshot {} for the last backup. Nothing was changed",
        last.subject(),
        last.time,
        last.short_id()
    )))
}

/// The volumes whose files an operation was to replace, each with the ID of its snapshot.
pub(crate) fn replaced_by(operation: &Operation) -> Vec<(&str, &str)> {
    match &operation.spec {
        spec if spec.undoes().is_some() => Vec::new(),
        OperationSpec::Restore(spec) if spec.replace => vec![(&spec.volume, &spec.snapshot)],
        OperationSpec::RestoreApp(spec) => {
            let of_update = operation.status.app.iter().flat_map(|app| &app.snapshots);
            let all = spec.snapshots.iter().chain(of_update);
            all.map(|one| {
                (
                    one.source.as_deref().unwrap_or(&one.volume),
                    one.snapshot.as_str(),
                )
            })
            .collect()
        }
        _ => Vec::new(),
    }
}

/// The last restore that was to replace a volume, with the ID of its snapshot.
pub(crate) fn last_attempt<'a>(
    operations: impl IntoIterator<Item = &'a Arc<Operation>>,
    volume: &str,
) -> Option<(&'a Operation, &'a str)> {
    let attempts = operations.into_iter().filter_map(|operation| {
        let mut replaced = replaced_by(operation).into_iter();
        let (_, snapshot) = replaced.find(|(name, _)| *name == volume)?;
        Some((&**operation, snapshot))
    });
    attempts.max_by_key(|(operation, _)| operation.meta.created_at)
}

/// The snapshot of a restore that did not take effect shortly before `last` was made.
fn attempted<'a>(operations: &'a [Arc<Operation>], last: &Snapshot) -> Option<&'a str> {
    let (operation, snapshot) = last_attempt(operations, last.volume()?)?;
    let is_undone = matches!(
        operation.status.state,
        OperationState::Failed | OperationState::Cancelled
    );

    // A snapshot's time has whole seconds only.
    let seconds_later = last.timestamp().as_second() - operation.meta.created_at.as_second();
    let is_sequel = (0..PERIOD.as_secs()).contains(&seconds_later);

    (is_undone && is_sequel && !last.id.starts_with(snapshot)).then_some(snapshot)
}

#[cfg(test)]
mod tests {
    use super::*;
    use management::Restore;

    #[test]
    fn a_backup_after_an_undone_restore_is_no_default() {
        let is_refused = |states: &[OperationState], saved: &str| {
            let spec = OperationSpec::Restore(Restore {
                snapshot: "good".to_owned(),
                volume: "db".to_owned(),
                replace: true,
                ..Restore::default()
            });
            let operation = |state: &OperationState| {
                let began = "2026-06-10T12:00:00Z".parse().unwrap();
                let mut operation = Operation::new("id".into(), spec.clone(), String::new(), began);
                operation.status.state = *state;
                Arc::new(operation)
            };
            let last = Snapshot {
                id: "ruined".to_owned(),
                path: "/volumes/db".to_owned(),
                time: format!("2026-06-{saved}T03:00:00Z"),
                ..Snapshot::default()
            };
            attempted(&Vec::from_iter(states.iter().map(operation)), &last) == Some("good")
        };
        assert!(is_refused(&[OperationState::Cancelled], "11"));
        assert!(!is_refused(&[OperationState::Failed], "10"));
        assert!(!is_refused(&[OperationState::Failed], "20"));
        assert!(!is_refused(&[OperationState::Failed, OperationState::Done], "11"));
    }
}
