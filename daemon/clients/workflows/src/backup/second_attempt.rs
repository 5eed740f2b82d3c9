//! A restore that fails or is cancelled leaves the unwanted data in place, and the next backup saves that data. A second attempt must not
//! take that backup merely because it is the last.

use super::Snapshot;
use anyhow::bail;
use client::ApiClient;
use management::{Operation, OperationSpec, OperationState, api};

/// A backup that is made so many seconds after an attempt has nothing to do with that attempt.
const PERIOD: i64 = 7 * 24 * 3600;

/// Refuses the last backup if it was made after a restore of its volume that did not take effect.
pub(super) async fn check(api_client: &ApiClient, last: &Snapshot) -> anyhow::Result<()> {
    let operations = api_client.call(api::operations()).await?;
    if let Some(wanted) = attempted(&operations, last) {
        bail!(
            "the last backup of {}, from {}, was made after a restore that did not take effect, so it may have the data that you wanted to \
             replace. Add --snapshot {wanted:.8} to repeat that restore, or --snapshot {} for the last backup. Nothing was changed",
            last.subject(),
            last.time,
            last.short_id()
        );
    }
    Ok(())
}

/// The snapshot of such a restore.
fn attempted<'a>(operations: &'a [Operation], last: &Snapshot) -> Option<&'a str> {
    let volume = last.volume()?;
    let restores = operations.iter().filter_map(|operation| {
        let snapshot = match &operation.spec {
            OperationSpec::Restore(spec) if spec.replace && spec.volume == volume => &spec.snapshot,
            OperationSpec::RestoreApp(spec) => {
                let of_update = operation
                    .status
                    .app
                    .iter()
                    .flat_map(|progress| &progress.snapshots);
                let mut all = spec.snapshots.iter().chain(of_update);
                &all.find(|one| one.source.as_ref().unwrap_or(&one.volume) == volume)?
                    .snapshot
            }
            _ => return None,
        };
        Some((operation, snapshot.as_str()))
    });
    let (operation, snapshot) = restores.max_by_key(|(operation, _)| operation.meta.created_at)?;
    let is_undone = matches!(
        operation.status.state,
        OperationState::Failed | OperationState::Cancelled
    );
    let is_sequel =
        (0..PERIOD).contains(&(last.timestamp().as_second() - operation.meta.created_at.as_second()));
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
                operation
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
