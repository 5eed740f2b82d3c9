//! Restarts a container whose device has been reset or plugged in again. It needs no leader, and the task stays the same.

use crate::Backend;
use exec::local::ContainerList as _;
use fsutil::threads::run_blocking;
use futures::future::join_all;
use model::Backoff;
use model::{HistoryEntry, LocalContainer, LocalState, Severity, Timestamp};
use node::loop_inputs::Inputs;
use runtime::DeviceChange;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// Between two looks, while any container has devices.
const INTERVAL: Duration = Duration::from_secs(2);
/// The pauses between restarts in a row.
const PAUSES: Backoff = Backoff::new(Duration::from_secs(5), Duration::from_secs(300));
/// A device that lasts so long after a restart's pause ends the row.
const CALM: Duration = Duration::from_secs(60);
/// After so many restarts in a row, a reset is taken for the program's own doing.
const OWN_RESETS: u32 = 2;

/// A container's restarts in a row.
#[derive(Clone, Copy)]
struct Row {
    restarts: u32,
    /// The earliest time of the next.
    next: Instant,
}

#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    Restart,
    Wait,
    Accept,
}

/// Some programs reset their stick at each start, and open it again. That works if the stick keeps its number.
fn judge(change: &DeviceChange, row: Option<Row>, now: Instant) -> Verdict {
    match row {
        Some(row) if *change == DeviceChange::Reset && row.restarts >= OWN_RESETS => Verdict::Accept,
        Some(row) if now < row.next => Verdict::Wait,
        _ => Verdict::Restart,
    }
}

/// Watches the devices of the board's containers. Without any, it only waits for its input.
pub async fn follow(backend: Arc<Backend>, mut inputs: Inputs) {
    let mut rows: BTreeMap<String, Row> = BTreeMap::new();
    loop {
        let given = backend.runtime.given_devices().clone();
        let changes = run_blocking(move || given.compare()).await.unwrap_or_default();
        rows.retain(|_, row| Instant::now() < row.next + CALM);

        let handled = changes.iter().flatten().map(|(id, path, change)| {
            let verdict = judge(change, rows.get(id).copied(), Instant::now());
            let backend = &backend;
            async move {
                Box::pin(handle(backend, id, path, change, verdict))
                    .await
                    .then_some(id)
            }
        });
        for id in join_all(handled.collect::<Vec<_>>()).await.into_iter().flatten() {
            let before = rows.get(id).map_or(0, |row| row.restarts);
            let row = Row {
                restarts: before.saturating_add(1),
                next: Instant::now() + PAUSES.nth(before),
            };
            rows.insert(id.clone(), row);
        }

        inputs.changed_or(changes.is_some().then_some(INTERVAL)).await;
    }
}

/// True if a restart was tried.
async fn handle(backend: &Backend, id: &str, path: &str, change: &DeviceChange, verdict: Verdict) -> bool {
    if verdict == Verdict::Wait {
        return false;
    }
    let local = backend.runtime.local();
    let Ok(Some(container)) = local.container(id).await else {
        return false;
    };

    match container.state {
        // These will run with the nodes that they have, and are restarted then.
        _ if container.is_asleep => false,
        LocalState::Created | LocalState::Paused => false,
        LocalState::Running if verdict == Verdict::Restart => {
            match Box::pin(local.hold(&container)).await {
                Ok(held) => {
                    restore_name(path, change).await;
                    Box::pin(held.release(true)).await;
                    record(backend, &container, path);
                }
                Err(error) => {
                    tracing::warn!(container = id, %error, "stopping a container for its device failed")
                }
            }
            true
        }
        // A program that has exited at the loss of its device needs the old name for its next start.
        _ => {
            restore_name(path, change).await;
            let given = backend.runtime.given_devices().clone();
            // It fails only while the daemon ends.
            let _ = run_blocking(move || given.accept(&container)).await;
            false
        }
    }
}

/// The old name is free once the container's process has ended.
async fn restore_name(path: &str, change: &DeviceChange) {
    if let DeviceChange::Renamed(interface) = change.clone()
        && let Ok(Err(error)) = run_blocking(move || interface.rebind()).await
    {
        tracing::warn!(path, %error, "giving a USB device its former name failed");
    }
}

fn record(backend: &Backend, container: &LocalContainer, path: &str) {
    let (board, task) = (&backend.node.config.hostname, &container.task);
    let object = if task.is_standalone() {
        "container"
    } else {
        "service"
    };
    let name = if task.is_standalone() {
        task.name()
    } else {
        task.origin.service_name.clone()
    };
    let message = format!("was restarted on {board}, because {path} was reset or plugged in again");

    backend.history.add(HistoryEntry {
        board: Some(board.clone()),
        severity: Some(Severity::Warning),
        ..HistoryEntry::event(Timestamp::now(), object, &name, "device-reset", message)
    });
}

#[cfg(test)]
mod tests {
    use super::*;
    use DeviceChange::{Renumbered, Reset};

    #[test]
    fn a_program_that_resets_its_stick_is_not_restarted_forever() {
        let now = Instant::now();
        let row = |restarts, wait| {
            let next = now + Duration::from_secs(wait);
            Some(Row { restarts, next })
        };

        assert_eq!(judge(&Reset, None, now), Verdict::Restart);
        assert_eq!(judge(&Reset, row(1, 5), now), Verdict::Wait);
        assert_eq!(judge(&Reset, row(1, 0), now), Verdict::Restart);
        assert_eq!(judge(&Reset, row(2, 5), now), Verdict::Accept);
        assert_eq!(judge(&Renumbered, row(9, 5), now), Verdict::Wait);
        assert_eq!(judge(&Renumbered, row(9, 0), now), Verdict::Restart);
    }
}
