//! Transfers under way: no two write the same, and people see how far they are.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};
use tokio::sync::Mutex as AsyncMutex;
use tokio::time::Instant;

/// Transfers under way, by the image's name or a part's digest.
#[derive(Default)]
pub(crate) struct Transfers(Mutex<HashMap<String, Weak<Transfer>>>);

/// One transfer.
#[derive(Default)]
pub(crate) struct Transfer {
    /// Held by the one who does it. The next finds what that one brought.
    pub lock: AsyncMutex<()>,
    pub progress: Progress,
    /// The start of the latest lookup in which the registry named the image that is here.
    pub confirmed: Mutex<Option<Instant>>,
    /// Dead while no content is written.
    arrival: Mutex<Weak<Arrival>>,
}

/// Content that is being written here, for as long as this exists. Other boards may take it as it comes.
pub(crate) struct Arrival {
    /// Size of the whole, in bytes.
    pub size: u64,
}

/// The bytes of an image's layers that are here, and all that are fetched.
#[derive(Default)]
pub(crate) struct Progress {
    done: AtomicU64,
    total: AtomicU64,
}

impl Transfers {
    /// The transfer of this name, of whoever wants it now.
    pub fn of(&self, name: &str) -> Arc<Transfer> {
        let mut all = self.0.lock();
        all.retain(|_, transfer| transfer.strong_count() > 0);
        if let Some(transfer) = all.get(name).and_then(Weak::upgrade) {
            return transfer;
        }
        let transfer = Arc::default();
        all.insert(name.to_owned(), Arc::downgrade(&transfer));
        transfer
    }

    /// The content with this digest, if it is being written now.
    pub fn arrival(&self, digest: &str) -> Option<Arc<Arrival>> {
        let all = self.0.lock();
        let transfer = all.get(digest)?.upgrade()?;
        let arrival = transfer.arrival.lock();
        arrival.upgrade()
    }

    /// Bytes that are here, and all of them; none if nothing of this name is fetched now.
    pub fn progress(&self, name: &str) -> Option<(u64, u64)> {
        let all = self.0.lock();
        let transfer = all.get(name)?.upgrade()?;
        let Progress { done, total } = &transfer.progress;
        let (done, total) = (done.load(Relaxed), total.load(Relaxed));
        (total > 0).then_some((done.min(total), total))
    }
}

impl Transfer {
    /// Says that content of this size is written from now on, until the result is dropped.
    pub fn begin_writing(&self, size: u64) -> Arc<Arrival> {
        let begun = Arc::new(Arrival { size });
        let mut arrival = self.arrival.lock();
        *arrival = Arc::downgrade(&begun);
        begun
    }
}

impl Progress {
    /// Begins with so many bytes to fetch; with none it is over.
    pub fn begin(&self, total: u64) {
        self.done.store(0, Relaxed);
        self.total.store(total, Relaxed);
    }
}

/// One of several parts that are fetched at the same time, by its share of the progress.
pub(crate) struct Part<'a> {
    progress: &'a Progress,
    share: u64,
    /// As much of the share as counts as done.
    done: AtomicU64,
}

impl<'a> Part<'a> {
    /// A part that makes up so many of the bytes.
    pub fn of(progress: &'a Progress, share: u64) -> Self {
        Self {
            progress,
            share,
            done: AtomicU64::new(0),
        }
    }

    /// Notes the bytes received. Compression may make `size` differ from the share.
    pub fn set(&self, have: u64, size: u64) {
        let done = u128::from(self.share) * u128::from(have.min(size)) / u128::from(size.max(1));
        let done = u64::try_from(done).unwrap_or(self.share);
        let before = self.done.swap(done, Relaxed);
        // It may have begun anew: the sum wraps around to what is right.
        self.progress.done.fetch_add(done.wrapping_sub(before), Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_is_shown_while_somebody_fetches() {
        let transfers = Transfers::default();
        let transfer = transfers.of("a");
        assert_eq!(transfers.progress("a"), None);
        transfer.progress.begin(10);
        let again = transfers.of("a");
        let parts = [6, 4].map(|share| Part::of(&again.progress, share));
        parts[0].set(50, 100);
        parts[1].set(1, 4);
        assert_eq!(transfers.progress("a"), Some((4, 10)));
        parts[0].set(0, 100);
        assert_eq!(transfers.progress("a"), Some((1, 10)));
        drop(again);
        drop(transfer);
        assert_eq!(transfers.progress("a"), None);
    }

    #[test]
    fn content_arrives_for_as_long_as_it_is_written() {
        let transfers = Transfers::default();
        let transfer = transfers.of("a");
        assert!(transfers.arrival("a").is_none());
        let writing = transfer.begin_writing(7);
        assert_eq!(transfers.arrival("a").unwrap().size, 7);
        drop(writing);
        assert!(transfers.arrival("a").is_none() && transfers.arrival("b").is_none());
    }
}
