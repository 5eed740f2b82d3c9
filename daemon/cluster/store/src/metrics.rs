//! openraft's metrics for the tasks that only follow their changes.

use crate::runtime;
use crate::types::{Metrics, Raft};
use openraft::rt::WatchReceiver as _;
use tokio::sync::watch;

/// The latest metrics. Those of [`without_ticks`] may be a moment behind.
pub(crate) fn latest(raft: &Raft) -> Metrics {
    raft.metrics().borrow_watched().clone()
}

/// The metrics, which notify only when something has happened. openraft publishes them after every heartbeat, which would wake the
/// daemon's other threads several times a second.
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

#[expect(deprecated, reason = "openraft still sets millis_since_quorum_ack")]
fn timeless(metrics: &Metrics) -> Metrics {
    Metrics {
        millis_since_quorum_ack: None,
        last_quorum_acked: None,
        last_leader_contact: None,
        heartbeat: None,
        ..metrics.clone()
    }
}
