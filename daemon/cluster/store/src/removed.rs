//! The last objects that were removed.
//!
//! A request for a new object is repeated by the board that got it, with the id that this has chosen. Another try may still be under way when
//! one has made the object and its owner has removed it: then it must not come back. Only in memory, as such a try ends with the process that
//! has it.

use parking_lot::Mutex;
use state::{Change, Key, Transaction, View};
use std::collections::VecDeque;
use std::sync::Arc;

/// More are removed at once only by scripts, and a try that is still under way is seconds old.
const MOST: usize = 1024;

/// Keys of the objects that users make by name. Cheap to clone; all clones are one list.
#[derive(Clone, Default)]
pub(crate) struct Removed(Arc<Mutex<VecDeque<Key>>>);

impl Removed {
    /// Notes what a transaction removes that took effect.
    pub fn note_all(&self, transaction: &Transaction) {
        for change in &transaction.changes {
            if let Change::Remove(key, _) = change
                && key.is_named()
            {
                self.note(key.clone());
            }
        }
    }

    /// Notes what one view has and a later one lacks.
    pub fn note_difference(&self, before: &View, after: &View) {
        before.for_each_named(|key, _, _, _| {
            if after.version(&key).is_none() {
                self.note(key);
            }
        });
    }

    pub fn note(&self, key: Key) {
        let mut keys = self.0.lock();
        if keys.len() == MOST {
            keys.pop_front();
        }
        keys.push_back(key);
    }

    pub fn has(&self, key: &Key) -> bool {
        self.0.lock().contains(key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::Version;

    #[test]
    fn the_last_objects_that_users_removed_are_known() {
        let removed = Removed::default();
        let secret = |number: usize| Key::Secret(format!("{number}").into());
        let task = Key::Task("task".into());
        for key in (0..=MOST).map(secret).chain([task.clone()]) {
            let mut transaction = Transaction::new();
            transaction.changes.push(Change::Remove(key, Version::default()));
            removed.note_all(&transaction);
        }
        assert!(!removed.has(&secret(0)), "too long ago");
        assert!(removed.has(&secret(1)) && removed.has(&secret(MOST)));
        assert!(!removed.has(&task));
    }
}
