//! The times of snapshots: as often as the cluster's settings say, which may change while the store is open.

use crate::types::{LogId, Metrics, Raft};
use state::View;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};

/// After a snapshot that could not be written: each try writes to a card that may be full.
const RETRY_INTERVAL: Duration = Duration::from_secs(300);

/// Takes snapshots until Raft ends. `usual` counts where the cluster says nothing.
pub(crate) async fn take_when_due(
    raft: Raft,
    mut metrics: watch::Receiver<Metrics>,
    mut views: watch::Receiver<View>,
    usual: u64,
) {
    let mut last_try = None;
    loop {
        let every = every(&views.borrow_and_update(), usual);
        let (due, snapshot, ended) = {
            let metrics = metrics.borrow_and_update();
            let ended = metrics.running_state.is_err();
            (due(&metrics, every), metrics.snapshot, ended)
        };
        if ended {
            return;
        }
        let now = Instant::now();
        if due && may_try(last_try.as_ref(), snapshot, now) {
            last_try = Some(Try {
                at: now,
                before: snapshot,
            });
            // One that is being built already is not begun twice.
            if raft.trigger().snapshot().await.is_err() {
                return;
            }
        }
        let changed = tokio::select! {
            changed = metrics.changed() => changed,
            changed = views.changed() => changed,
            () = sleep(RETRY_INTERVAL), if due => Ok(()),
        };
        if changed.is_err() {
            return;
        }
    }
}

/// Cuts the log short whenever it has grown too large, until Raft ends: a manager reads all of it when it starts, and large entries would fill
/// the card long before there are enough of them for a snapshot. Followers that lag get the snapshot.
pub(crate) async fn limit_log(
    raft: Raft,
    mut metrics: watch::Receiver<Metrics>,
    log_bytes: Arc<AtomicU64>,
    snapshot_bytes: Arc<AtomicU64>,
    usual: u64,
) {
    loop {
        let (before, wanted) = {
            let metrics = metrics.borrow();
            (metrics.snapshot, metrics.last_applied)
        };
        // Until openraft has started, it tells of no entry: any snapshot would seem to hold all of them.
        if wanted.is_some() && log_bytes.load(Relaxed) > most_log(snapshot_bytes.load(Relaxed), usual) {
            if raft.trigger().snapshot().await.is_err() {
                return;
            }
            // One that was being built already will do.
            let taken = metrics.wait_for(|metrics| {
                let is_new = metrics.snapshot > before || metrics.snapshot >= wanted;
                is_new || metrics.running_state.is_err()
            });
            let snapshot = match timeout(RETRY_INTERVAL, taken).await {
                Ok(Ok(metrics)) if metrics.running_state.is_ok() => metrics.snapshot,
                Ok(_) => return,
                // It could not be written, or takes its time.
                Err(_) => continue,
            };
            log_bytes.store(0, Relaxed);
            let upto = snapshot.map_or(0, |last| last.index);
            if raft.trigger().purge_log(upto).await.is_err() {
                return;
            }
        }
        if metrics.changed().await.is_err() || metrics.borrow().running_state.is_err() {
            return;
        }
    }
}

/// Bytes that a log may have: more than usual where snapshots are large, so that they are not most of what is written to the card.
fn most_log(snapshot: u64, usual: u64) -> u64 {
    snapshot.saturating_mul(2).clamp(usual, usual.saturating_mul(4))
}

/// Log entries between two snapshots.
fn every(view: &View, usual: u64) -> u64 {
    view.cluster()
        .and_then(|cluster| cluster.spec.raft.snapshot_interval)
        .filter(|entries| *entries > 0)
        .unwrap_or(usual)
}

/// The last try to take a snapshot.
struct Try {
    at: Instant,
    /// The snapshot that there was before it, and still is if it failed.
    before: Option<LogId>,
}

/// False for a while after a try that has not led to a snapshot.
fn may_try(last: Option<&Try>, snapshot: Option<LogId>, now: Instant) -> bool {
    last.is_none_or(|last| last.before != snapshot || now.duration_since(last.at) >= RETRY_INTERVAL)
}

fn due(metrics: &Metrics, every: u64) -> bool {
    let next = |id: Option<LogId>| id.map_or(0, |id| id.index + 1);
    next(metrics.last_applied).saturating_sub(next(metrics.snapshot)) >= every
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::log_id;
    use model::Cluster;
    use state::Transaction;

    #[test]
    fn the_clusters_settings_come_before_our_own() {
        let with = |interval| {
            let mut cluster = Cluster::default();
            cluster.spec.raft.snapshot_interval = interval;
            let mut first = Transaction::new();
            first.create(cluster);
            every(&View::default().apply(1, &first).unwrap(), 10)
        };
        assert_eq!([with(None), with(Some(0)), with(Some(3))], [10, 10, 3]);
        assert_eq!(every(&View::default(), 10), 10);
    }

    #[test]
    fn a_log_may_be_larger_where_snapshots_are() {
        for (snapshot, most) in [(0, 10), (4, 10), (8, 16), (50, 40)] {
            assert_eq!(most_log(snapshot, 10), most, "{snapshot}");
        }
        assert_eq!(most_log(1, u64::MAX), u64::MAX);
    }

    #[test]
    fn a_snapshot_that_failed_is_not_tried_again_at_once() {
        let now = Instant::now();
        let snapshot = |index| Some(log_id(1, 1, index));
        assert!(may_try(None, None, now));
        let last = Try {
            at: now,
            before: snapshot(5),
        };
        assert!(!may_try(Some(&last), snapshot(5), now));
        assert!(may_try(Some(&last), snapshot(9), now), "it has succeeded");
        assert!(may_try(Some(&last), snapshot(5), now + RETRY_INTERVAL));
    }
}
