//! Blocks of the packs that have trees, with read-ahead.
//!
//! A backup writes trees in the order of its walk, so a later walk soon needs what follows a tree. Reading ahead spends a credit, and each
//! tree that is used earns some. If blocks are evicted unused, the credit runs out, and a miss fetches only its own blocks.

use crate::kind::Kind;
use crate::parallel::{self, SMALL_REQUESTS};
use crate::storage::Files;
use parking_lot::Mutex;
use rustic_core::Id;
use std::collections::{BTreeMap, HashMap};
use std::io::{ErrorKind, Result};
use std::ops::Range;

/// The bytes that are kept, and the largest credit.
const CAPACITY: u32 = 32 << 20;
const BLOCK: u32 = 16 << 10;
/// A miss may spend the credit divided by this.
const CREDIT_SHARES: u32 = 8;
/// The credit that a used byte earns.
const EARNINGS: u32 = 4;
/// Up to this size, a pack's round trip matters more than its bytes.
pub(crate) const SMALL_PACK: u32 = 1 << 20;
/// After so many misses in small packs, a walk is taken to need the packs of many nights.
const SCATTERED_AFTER: usize = 8;

/// A pack, and the number of a block in it.
type Key = (Id, u32);

pub(super) struct TreePacks {
    state: Mutex<State>,
    /// Held during a fetch: the threads of a walk miss the same block at the same time.
    fetching: Mutex<()>,
}

#[derive(Default)]
struct State {
    capacity: u32,
    sizes: HashMap<Id, u32>,
    /// The small packs that were never fetched, with their sizes.
    unread: BTreeMap<Id, u32>,
    /// Each block with the tick of its last use.
    blocks: HashMap<Key, (u64, Vec<u8>)>,
    by_use: BTreeMap<u64, Key>,
    tick: u64,
    bytes: usize,
    credit: u32,
    small_misses: usize,
}

impl Default for TreePacks {
    fn default() -> Self {
        Self::new(CAPACITY)
    }
}

impl TreePacks {
    fn new(capacity: u32) -> Self {
        Self {
            state: Mutex::new(State::new(capacity)),
            fetching: Mutex::default(),
        }
    }

    pub fn clear(&self) {
        let mut state = self.state.lock();
        *state = State::new(state.capacity);
    }

    /// Makes a pack eligible. Its size is needed, as a range must not pass its end.
    pub fn announce(&self, pack: Id, size: u32) {
        let mut state = self.state.lock();
        if state.sizes.insert(pack, size).is_none() && size <= SMALL_PACK {
            state.unread.insert(pack, size);
        }
    }

    /// The number of announced packs.
    pub fn count(&self) -> usize {
        self.state.lock().sizes.len()
    }

    /// The size of an announced pack.
    pub fn size(&self, pack: &Id) -> Option<u32> {
        self.state.lock().sizes.get(pack).copied()
    }

    /// Keeps the next miss from fetching other packs too.
    pub fn expect_few_misses(&self) {
        self.state.lock().small_misses = 0;
    }

    pub fn offer(&self, pack: &Id, offset: u32, content: &[u8]) {
        let mut state = self.state.lock();
        let has_room = state.bytes + content.len() <= state.capacity as usize;
        if has_room && offset.is_multiple_of(BLOCK) && state.sizes.contains_key(pack) {
            state.insert(pack, offset, content);
        }
    }

    /// Returns `None` if the caller has to read the range itself.
    ///
    /// # Errors
    /// If the server is unreachable.
    pub fn read(&self, files: &dyn Files, pack: &Id, offset: u32, length: u32) -> Result<Option<Vec<u8>>> {
        let wanted = offset..offset.saturating_add(length);
        let cached = || self.state.lock().get(pack, &wanted);
        if let Some(content) = cached() {
            return Ok(Some(content));
        }
        let _fetching = self.fetching.lock();
        if let Some(content) = cached() {
            return Ok(Some(content));
        }
        let ranges = self.state.lock().plan(pack, &wanted);
        parallel::map(ranges, SMALL_REQUESTS, |(pack, range)| {
            self.fetch(files, &pack, &range)
        })?;
        Ok(cached())
    }

    fn fetch(&self, files: &dyn Files, pack: &Id, range: &Range<u32>) -> Result<()> {
        match files.read(Kind::Pack, pack, Some((range.start, range.end - range.start))) {
            Ok(content) => self.state.lock().insert(pack, range.start, &content),
            Err(error) if error.kind() == ErrorKind::HostUnreachable => return Err(error),
            // A pack that is cut short, or has a bad sector, may still yield its trees singly.
            Err(_) => {
                self.state.lock().sizes.remove(pack);
            }
        }
        Ok(())
    }
}

impl State {
    fn new(capacity: u32) -> Self {
        Self {
            capacity,
            credit: capacity,
            ..Self::default()
        }
    }

    fn get(&mut self, pack: &Id, wanted: &Range<u32>) -> Option<Vec<u8>> {
        let mut content = Vec::new();
        for number in wanted.start / BLOCK..wanted.end.div_ceil(BLOCK) {
            let (used, block) = self.blocks.get_mut(&(*pack, number))?;
            let start = number * BLOCK;
            let (from, to) = (wanted.start.saturating_sub(start), BLOCK.min(wanted.end - start));
            content.extend_from_slice(block.get(from as usize..to as usize)?);
            self.tick += 1;
            self.by_use.remove(&std::mem::replace(used, self.tick));
            self.by_use.insert(self.tick, (*pack, number));
        }
        let earned = (wanted.end - wanted.start).saturating_mul(EARNINGS);
        self.credit = self.credit.saturating_add(earned).min(self.capacity);
        Some(content)
    }

    fn insert(&mut self, pack: &Id, offset: u32, content: &[u8]) {
        self.unread.remove(pack);
        for (number, block) in (offset / BLOCK..).zip(content.chunks(BLOCK as usize)) {
            let key = (*pack, number);
            self.remove(&key);
            while self.bytes + block.len() > self.capacity as usize
                && let Some((_, oldest)) = self.by_use.pop_first()
            {
                self.remove(&oldest);
            }
            self.tick += 1;
            self.bytes += block.len();
            self.blocks.insert(key, (self.tick, block.to_vec()));
            self.by_use.insert(self.tick, key);
        }
    }

    fn remove(&mut self, key: &Key) {
        if let Some((used, block)) = self.blocks.remove(key) {
            self.by_use.remove(&used);
            self.bytes -= block.len();
        }
    }

    /// The ranges to fetch for a miss. Takes their bytes from the credit.
    fn plan(&mut self, pack: &Id, wanted: &Range<u32>) -> Vec<(Id, Range<u32>)> {
        let fits = wanted.end - wanted.start <= self.capacity / CREDIT_SHARES;
        let Some(&size) = self.sizes.get(pack).filter(|size| fits && wanted.end <= **size) else {
            return Vec::new();
        };
        let budget = self.credit / CREDIT_SHARES;
        let ranges = match self.unread.remove(pack).is_some() && size <= budget {
            true => self.whole_packs(pack, size, budget),
            false => {
                let (first, needed) = (wanted.start / BLOCK, wanted.end.div_ceil(BLOCK));
                let limit = needed + budget / BLOCK;
                let cached = (needed..limit).find(|number| self.blocks.contains_key(&(*pack, *number)));
                let end = cached.unwrap_or(limit).saturating_mul(BLOCK).min(size);
                vec![(*pack, first * BLOCK..end)]
            }
        };
        let bytes: u32 = ranges.iter().map(|(_, range)| range.end - range.start).sum();
        self.credit = self.credit.saturating_sub(bytes);
        ranges
    }

    /// A small pack, and other small packs if the walk is scattered.
    fn whole_packs(&mut self, pack: &Id, size: u32, budget: u32) -> Vec<(Id, Range<u32>)> {
        self.small_misses += 1;
        let (mut ranges, mut left) = (vec![(*pack, 0..size)], budget - size);
        while self.small_misses > SCATTERED_AFTER
            && ranges.len() < SMALL_REQUESTS
            && let Some(other) = self.unread.first_entry().filter(|other| *other.get() <= left)
        {
            let (other, size) = other.remove_entry();
            left -= size;
            ranges.push((other, 0..size));
        }
        ranges
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ROOM: u32 = 1 << 20;
    const TREE: u32 = 1000;

    /// Reads trees by their packs and positions. Returns the round trips and the fetched bytes.
    fn walk(packs: u8, size: u32, trees: impl Iterator<Item = (u8, u32)>) -> (u32, u32) {
        let cache = TreePacks::new(ROOM);
        (0..packs).for_each(|pack| cache.announce(Id::new([pack; 32]), size));
        let (mut state, mut trips, mut bytes) = (cache.state.into_inner(), 0, 0);
        for (pack, position) in trees {
            let (pack, wanted) = (Id::new([pack; 32]), position * TREE..(position + 1) * TREE);
            if state.get(&pack, &wanted).is_some() {
                continue;
            }
            trips += 1;
            for (pack, range) in state.plan(&pack, &wanted) {
                assert!(range.end <= size);
                bytes += range.end - range.start;
                state.insert(&pack, range.start, &vec![0; range.len()]);
            }
            assert_eq!(state.get(&pack, &wanted).unwrap().len(), wanted.len());
            assert!(state.bytes <= ROOM as usize);
        }
        (trips, bytes)
    }

    #[test]
    fn a_walk_through_more_trees_than_fit_reads_them_about_once() {
        let trees = (0..2000).flat_map(|position| (0..3).map(move |pack| (pack, position)));
        let (trips, bytes) = walk(3, 2000 * TREE, trees);
        assert!(trips < 80 && bytes < 8000 * TREE, "{trips} {bytes}");
    }

    #[test]
    fn random_reads_end_the_read_ahead() {
        let (_, bytes) = walk(1, 100_000 * TREE, (0..1000).map(|at| (0, at * 61_803 % 100_000)));
        assert!(bytes < ROOM + 1200 * BLOCK, "{bytes}");
    }

    #[test]
    fn small_packs_of_many_nights_are_fetched_together() {
        assert_eq!(walk(200, TREE, (0..200).map(|pack| (pack, 0))), (32, 200 * TREE));
        assert_eq!(walk(200, TREE, (0..3).map(|pack| (pack, 0))), (3, 3 * TREE));
    }
}
