//! Standbys: learners that never get a vote. A commit needs no standby, but waits for one that keeps up, so that a takeover loses no
//! acknowledged change.

use crate::store::Store;
use crate::types::Metrics;
use openraft::rt::WatchReceiver as _;
use std::ops::Range;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// The Raft IDs of standbys: above those of managers, and exact in JavaScript. They are chosen at random, because a store that was restored
/// from a backup would count to an ID again whose copy has another history.
pub const STANDBY_IDS: Range<u64> = 1 << 32..1 << 53;

/// The longest delay of a commit by a standby.
const TIMEOUT: Duration = Duration::from_secs(2);

impl Store {
    /// Waits until the standbys have the entry with this index on their cards. A standby that has missed the timeout delays no further
    /// commit until it has caught up.
    pub(crate) async fn wait_for_standbys(&self, index: u64) {
        let standbys = self.status.borrow().standbys.clone();
        for standby in standbys.iter().filter(|one| one.reachable && one.caught_up) {
            let mut metrics = self.raft.metrics();
            if matching(&metrics.borrow_watched(), standby.id) < Some(self.missed_by_standby.load(Relaxed)) {
                continue;
            }
            let has_entry =
                |metrics: &Metrics| matching(metrics, standby.id).is_none_or(|last| last >= index);
            if tokio::time::timeout(TIMEOUT, metrics.wait_until(has_entry))
                .await
                .is_err()
            {
                self.missed_by_standby.fetch_max(index, Relaxed);
            }
        }
    }
}

/// The index of the last entry that a member has; none if this manager does not replicate to it.
fn matching(metrics: &Metrics, id: u64) -> Option<u64> {
    Some((*metrics.replication.as_ref()?.get(&id)?)?.index)
}
