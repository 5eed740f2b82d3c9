//! The log's last entries, in memory. Each is wanted again a moment after it was written: by the state machine, and on the leader once for each
//! follower. To read a large one takes the disk's thread as long as to write it, and Raft waits for that thread.

use crate::types::Entry;
use std::collections::VecDeque;

/// Small ones beyond so many are cheap to read.
const MAX_ENTRIES: usize = 32;
/// Encoded bytes of those that are kept.
const MAX_BYTES: usize = 4 << 20;

/// The last entries without a gap, each with its encoded size.
#[derive(Default)]
pub(crate) struct RecentEntries(VecDeque<(Entry, usize)>);

impl RecentEntries {
    /// Adds entries that are on disk now.
    pub fn append(&mut self, entries: impl IntoIterator<Item = (Entry, usize)>) {
        for (entry, size) in entries {
            let next = self.0.back().map(|(last, _)| last.log_id.index + 1);
            // After a snapshot of the leader's.
            if next.is_some_and(|next| next != entry.log_id.index) {
                self.0.clear();
            }
            self.0.push_back((entry, size));
        }
        let mut bytes: usize = self.0.iter().map(|(_, size)| size).sum();
        while self.0.len() > MAX_ENTRIES || bytes > MAX_BYTES {
            bytes -= self.0.pop_front().map_or(bytes, |(_, size)| size);
        }
    }

    /// Forgets entries from `index` on: they leave the log.
    pub fn truncate(&mut self, index: u64) {
        self.0.retain(|(entry, _)| entry.log_id.index < index);
    }

    /// Forgets entries up to `index`.
    pub fn purge(&mut self, index: u64) {
        self.0.retain(|(entry, _)| entry.log_id.index > index);
    }

    /// The entries from `start` on and before `end`: at least one, and no more once they are larger than `most` bytes. None unless all that are
    /// wanted are here.
    pub fn get(&self, start: u64, end: u64, most: usize) -> Option<Vec<Entry>> {
        let (first, last) = (&self.0.front()?.0, &self.0.back()?.0);
        if start >= end || start < first.log_id.index || end > last.log_id.index + 1 {
            return None;
        }
        let mut bytes = 0;
        let wanted = self
            .0
            .iter()
            .filter(|(entry, _)| (start..end).contains(&entry.log_id.index));
        let fitting = wanted.take_while(|(entry, size)| {
            bytes += size;
            bytes <= most || entry.log_id.index == start
        });
        Some(fitting.map(|(entry, _)| entry.clone()).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::log_id;
    use openraft::EntryPayload;

    fn entries(indices: impl IntoIterator<Item = u64>, size: usize) -> Vec<(Entry, usize)> {
        let entry = |index| Entry {
            log_id: log_id(1, 1, index),
            payload: EntryPayload::Blank,
        };
        indices.into_iter().map(|index| (entry(index), size)).collect()
    }

    fn found(recent: &RecentEntries, start: u64, end: u64, most: usize) -> Option<Vec<u64>> {
        let entries = recent.get(start, end, most)?;
        Some(entries.iter().map(|entry| entry.log_id.index).collect())
    }

    #[test]
    fn the_last_entries_are_there_whole_or_not_at_all() {
        let mut recent = RecentEntries::default();
        assert_eq!(found(&recent, 1, 2, 100), None);
        recent.append(entries(5..9, 10));
        assert_eq!(found(&recent, 6, 9, 100), Some(vec![6, 7, 8]));
        assert_eq!(found(&recent, 5, 9, 25), Some(vec![5, 6]));
        assert_eq!(found(&recent, 5, 9, 1), Some(vec![5]), "at least one");
        assert_eq!(found(&recent, 4, 9, 100), None, "from the disk");
        assert_eq!(found(&recent, 8, 10, 100), None);
        recent.truncate(7);
        assert_eq!(found(&recent, 6, 8, 100), None);
        recent.append(entries([7], 10));
        recent.purge(5);
        assert_eq!(found(&recent, 6, 8, 100), Some(vec![6, 7]));
        assert_eq!(found(&recent, 5, 8, 100), None);
        recent.append(entries([20], 10));
        assert_eq!(found(&recent, 7, 8, 100), None, "before a gap");
        assert_eq!(found(&recent, 20, 21, 100), Some(vec![20]));
    }

    #[test]
    fn neither_many_nor_large_ones_take_much_memory() {
        let mut recent = RecentEntries::default();
        recent.append(entries(0..100, 10));
        assert_eq!(recent.0.len(), MAX_ENTRIES);
        recent.append(entries(100..110, MAX_BYTES / 4));
        assert_eq!(recent.0.len(), 4);
        recent.append(entries([110], MAX_BYTES + 1));
        assert!(recent.0.is_empty());
    }
}
