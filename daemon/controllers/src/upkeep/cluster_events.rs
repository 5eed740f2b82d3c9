//! Events of the cluster, as managers see them.
//!
//! Every manager writes down what it sees, the leader's soft knowledge of nodes included, so that `docker events --since`
//! has an answer, also from a new leader. The leader also records them in the history.

use crate::Backend;
use controlapi::events;
use manager::Manager;
use model::HistoryEntry;
use std::sync::Arc;
use std::time::Duration;

/// Between two looks: nodes report often, and nobody reads faster.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Writes the log of the cluster's events whenever this board is a manager.
pub async fn follow(backend: Arc<Backend>) {
    let log = &backend.cluster_events;
    let mut managers = backend.node.manager.clone();
    loop {
        let manager = managers.borrow_and_update().clone();
        let end = match manager {
            // Another cluster's past is not this one's.
            Some(manager) => {
                log.clear();
                tokio::select! {
                    () = note_changes(&backend, &manager) => managers.changed().await,
                    end = managers.changed() => end,
                }
            }
            None => managers.changed().await,
        };
        if end.is_err() {
            return;
        }
    }
}

/// Looks whenever something changed; ends with the store.
async fn note_changes(backend: &Backend, manager: &Manager) {
    let (mut views, mut reports) = (manager.store().watch(), manager.reported());
    let (mut known, mut has_led) = (manager.seen(), false);
    loop {
        tokio::select! {
            changed = views.changed() => if changed.is_err() { return },
            changed = reports.changed() => if changed.is_err() { return },
        }
        let seen = manager.seen();
        let (events, leads) = (events::between(&known, &seen), backend.leads_cluster());
        let authors = manager.take_authors(&seen.view);
        if leads {
            let board = &backend.node.config.hostname;
            let elected = (!has_led)
                .then(|| HistoryEntry::event(seen.now, "board", board, "leader", "became the leader"));
            for entry in elected
                .into_iter()
                .chain(controlapi::history::between(&known, &seen, &events, &authors))
            {
                backend.history.add(HistoryEntry {
                    shared: true,
                    ..entry
                });
            }
        }
        has_led = leads;
        for event in events {
            backend.cluster_events.publish(event);
        }
        known = seen;
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}
