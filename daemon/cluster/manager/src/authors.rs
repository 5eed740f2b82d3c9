//! Who has asked for the latest changes, until the history has recorded them. The store's log has no place for that.

use parking_lot::Mutex;
use state::{Key, Transaction, View};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicU64, Ordering};

/// The history takes notes within moments, so more are left only on a board without a cluster.
const MAX_NOTES: usize = 512;

struct Note {
    request: u64,
    key: Key,
    /// The object's version before the change.
    before: Option<model::Version>,
    author: String,
}

#[derive(Default)]
pub(crate) struct Authors {
    notes: Mutex<VecDeque<Note>>,
    requests: AtomicU64,
}

impl Authors {
    /// A number for a request.
    pub fn begin(&self) -> u64 {
        self.requests.fetch_add(1, Ordering::Relaxed)
    }

    /// Notes a transaction before it is committed: the history may see the change before the request returns.
    pub fn note(&self, request: u64, author: &str, view: &View, transaction: &Transaction) {
        let mut notes = self.notes.lock();
        notes.extend(transaction.changes.iter().map(|change| Note {
            request,
            key: change.key(),
            before: view.version(&change.key()),
            author: author.to_owned(),
        }));
        let surplus = notes.len().saturating_sub(MAX_NOTES);
        notes.drain(..surplus);
    }

    /// Drops the notes of a request that has failed.
    pub fn withdraw(&self, request: u64) {
        self.notes.lock().retain(|note| note.request != request);
    }

    /// Takes the authors of the changes that `view` has.
    pub fn take(&self, view: &View) -> Vec<(Key, String)> {
        let mut notes = self.notes.lock();
        let index = |version: Option<model::Version>| version.map(|version| version.index);
        let is_done = |note: &Note| match (index(note.before), index(view.version(&note.key))) {
            (Some(before), Some(now)) => now > before,
            (before, now) => before != now,
        };
        let (done, waiting): (VecDeque<_>, _) = notes.drain(..).partition(is_done);
        *notes = waiting;
        done.into_iter().map(|note| (note.key, note.author)).collect()
    }
}
