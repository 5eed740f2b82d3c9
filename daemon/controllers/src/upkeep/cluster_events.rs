//! Events of the cluster, as managers see them.
//!
//! Every manager writes down what it sees, the leader's soft knowledge of nodes included, so that `docker events --since`
//! has an answer, also from a new leader. The leader also records them in the history.

use crate::Backend;
use controlapi::events;
use manager::Manager;
use model::HistoryEntry;
use node::loop_inputs::Inputs;
use std::sync::Arc;
use std::time::Duration;

/// Between two looks: nodes report often, and nobody reads faster.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Writes the log of the cluster's events.
pub async fn follow(backend: Arc<Backend>, manager: Manager, mut inputs: Inputs) {
    // The log may have the events of a cluster that this board has left.
    backend.cluster_events.clear();
    let (mut known, mut has_led) = (manager.seen(), false);
    loop {
        inputs.changed().await;
        let seen = manager.seen();
        let (events, leads) = (events::between(&known, &seen), backend.cluster.leads_cluster());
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
