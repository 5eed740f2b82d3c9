//! The leader's fetches: which run, which have failed, and which are due. Only in memory, so a new leader asks each store once.

use management::catalog::{AddedStore, StoreStatus};
use model::Backoff;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

const INTERVAL: Duration = Duration::from_secs(24 * 3600);
const RETRIES: Backoff = Backoff::new(Duration::from_secs(300), INTERVAL);

/// A running fetch.
#[derive(Debug, Default)]
pub struct Fetch {
    /// The bytes that have arrived.
    pub received: AtomicU64,
    /// Cancelled when the store is removed, or fetched anew.
    pub superseded: CancellationToken,
}

#[derive(Default)]
struct State {
    running: Option<Arc<Fetch>>,
    error: Option<String>,
    failures: u32,
    next: Option<Instant>,
}

impl State {
    fn cancel(&mut self) {
        if let Some(fetch) = self.running.take() {
            fetch.superseded.cancel();
        }
    }
}

/// The fetches, by their stores' names.
#[derive(Default)]
pub struct Fetches(Mutex<BTreeMap<String, State>>);

impl Fetches {
    /// True if a store's regular fetch should begin.
    pub fn is_due(&self, store: &str, now: Instant) -> bool {
        let is_due = |state: &State| state.running.is_none() && state.next <= Some(now);
        self.0.lock().get(store).is_none_or(is_due)
    }

    /// Notes a new fetch, which supersedes a running one.
    pub fn begin(&self, store: &str) -> Arc<Fetch> {
        let mut all = self.0.lock();
        let state = all.entry(store.to_owned()).or_default();
        state.cancel();
        state.running.insert(Arc::default()).clone()
    }

    /// Notes the outcome of a fetch, unless it was superseded.
    pub fn end(&self, store: &str, fetch: &Fetch, error: Option<String>, now: Instant) {
        let mut all = self.0.lock();
        let Some(state) = all.get_mut(store).filter(|_| !fetch.superseded.is_cancelled()) else {
            return;
        };
        let (delay, failures) = match error {
            Some(_) => (RETRIES.nth(state.failures), state.failures.saturating_add(1)),
            None => (INTERVAL, 0),
        };
        *state = State {
            running: None,
            // Errors of the tar library quote the archive.
            error: error.map(|error| crate::sanitize::line(&error, 400)),
            failures,
            next: Some(now + delay),
        };
    }

    /// Cancels and forgets the fetches of all other stores.
    pub fn retain(&self, stores: impl FnOnce() -> Vec<AddedStore>) {
        let mut all = self.0.lock();
        // Read under the lock, or a store that is added meanwhile would lose its first fetch.
        let stores = stores();
        all.retain(|name, state| {
            let exists = stores.iter().any(|store| store.name == *name);
            if !exists {
                state.cancel();
            }
            exists
        });
    }

    /// Each store's name, progress and last error.
    pub fn statuses(&self) -> Vec<StoreStatus> {
        let status = |(name, state): (&String, &State)| StoreStatus {
            name: name.clone(),
            fetching: state
                .running
                .as_ref()
                .map(|fetch| fetch.received.load(Ordering::Relaxed)),
            error: state.error.clone(),
            ..StoreStatus::default()
        };
        self.0.lock().iter().map(status).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stores_are_due_daily_and_sooner_after_a_failure() {
        let (fetches, now) = (Fetches::default(), Instant::now());
        assert!(fetches.is_due("a", now));
        for (error, minutes) in [(Some("away"), 5), (Some("away"), 10), (None, 24 * 60)] {
            fetches.end("a", &fetches.begin("a"), error.map(str::to_owned), now);
            let is_due = |minutes: u64| fetches.is_due("a", now + Duration::from_secs(60 * minutes));
            assert!(!is_due(minutes - 1) && is_due(minutes));
        }
    }

    #[test]
    fn a_superseded_fetch_reports_nothing() {
        let fetches = Fetches::default();
        let (old, new) = (fetches.begin("a"), fetches.begin("a"));
        fetches.end("a", &old, Some("away".to_owned()), Instant::now());
        let status = fetches.statuses().remove(0);
        assert_eq!((status.fetching, status.error), (Some(0), None));
        fetches.retain(Vec::new);
        assert!(new.superseded.is_cancelled());
    }
}
