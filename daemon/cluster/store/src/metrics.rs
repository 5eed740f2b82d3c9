//! openraft's metrics for the tasks that only follow their changes.

use crate::runtime;
use crate::types::{Metrics, Raft};
use tokio::sync::watch;

/// The metrics, which notify only when something has happened. openraft publishes them after every tick and every heartbeat, which
/// would wake the daemon's other threads several times a second.
pub(crate) fn without_ticks(raft: &Raft) -> watch::Receiver<Metrics> {
    let mut published = raft.metrics();
    let (sender, changes) = watch::channel(timeless(&published.borrow_and_update()));
    runtime::spawn(async move {
        while published.changed().await.is_ok() {
            let now = timeless(&published.borrow_and_update());
            sender.send_if_modified(|known| std::mem::replace(known, now) != *known);
        }
    });
    changes
}

fn timeless(metrics: &Metrics) -> Metrics {
    Metrics {
        millis_since_quorum_ack: None,
        ..metrics.clone()
    }
}
