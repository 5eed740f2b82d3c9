//! Events of the cluster, as managers see them.
//!
//! Every manager writes down what it sees, the leader's soft knowledge of nodes included, so that `docker events --since`
//! has an answer, also from a new leader.

use crate::Backend;
use controlapi::events;
use exec::events::EventLog;
use manager::Manager;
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
                    () = note_changes(log, &manager) => managers.changed().await,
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
async fn note_changes(log: &EventLog, manager: &Manager) {
    let (mut views, mut reports) = (manager.store().watch(), manager.reported());
    let mut known = manager.seen();
    loop {
        tokio::select! {
            changed = views.changed() => if changed.is_err() { return },
            changed = reports.changed() => if changed.is_err() { return },
        }
        let seen = manager.seen();
        for event in events::between(&known, &seen) {
            log.publish(event);
        }
        known = seen;
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}
