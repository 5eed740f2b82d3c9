//! The seats of a pool: which connection is admitted, refused or evicted. Pure.

use crate::Source;
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::time::Duration;

/// Sources with up to this many connections are equal when one must be evicted: a browser opens six.
const FAIR_SHARE: usize = 8;
/// Sources of authenticated clients that are remembered.
const MAX_KNOWN: usize = 256;

/// The limits of a pool.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Concurrent connections.
    pub total: usize,
    /// Concurrent connections of one [`Source`].
    pub per_source: usize,
    /// What happens at these two limits.
    pub overflow: Overflow,
    /// The longest time that a connection may stay in the pool.
    pub lifetime: Option<Duration>,
    /// Bytes that a connection may send while it is in the pool.
    pub bytes: Option<usize>,
}

impl Limits {
    /// Limits for authenticated clients: their connections are never evicted, and have no limit of time or bytes.
    pub const fn trusted(total: usize, per_source: usize) -> Self {
        Self {
            total,
            per_source,
            overflow: Overflow::Refuse,
            lifetime: None,
            bytes: None,
        }
    }
}

/// What happens to a connection that exceeds a limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Overflow {
    /// The new connection is refused.
    Refuse,
    /// It is refused if its source is at its limit. In a full pool it evicts another connection, so many sources can't lock out a new one.
    RefuseSource,
    /// It always evicts another connection. For TLS handshakes: a member may share its address with a stranger, such as a container on its board.
    Evict,
}

/// The limit that a connection exceeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Full {
    /// [`Limits::per_source`]
    Source,
    /// [`Limits::total`]
    Pool,
}

struct Entry<T> {
    source: Source,
    is_known: bool,
    value: T,
}

/// A value for each admitted connection.
pub(crate) struct Table<T> {
    /// By id, which grows with time.
    entries: BTreeMap<u64, Entry<T>>,
    counts: HashMap<Source, usize>,
    /// Least recently authenticated first.
    known: VecDeque<Source>,
    last_id: u64,
}

impl<T> Table<T> {
    pub fn new() -> Self {
        Self {
            entries: BTreeMap::new(),
            counts: HashMap::new(),
            known: VecDeque::new(),
            last_id: 0,
        }
    }

    /// Admits a connection. Returns its id, and the value of the connection that it evicts.
    pub fn insert(&mut self, limits: &Limits, source: Source, value: T) -> Result<(u64, Option<T>), Full> {
        let is_pool_full = self.entries.len() >= limits.total;
        let is_source_full = self.count(source) >= limits.per_source;
        let victim = match limits.overflow {
            Overflow::Refuse if is_pool_full => return Err(Full::Pool),
            Overflow::Refuse | Overflow::RefuseSource if is_source_full => return Err(Full::Source),
            _ if is_source_full => self.victim(Some(source)),
            _ if is_pool_full => self.victim(None),
            _ => None,
        };
        let evicted = victim.and_then(|id| self.remove(id));
        self.last_id += 1;
        let entry = Entry {
            source,
            is_known: self.known.contains(&source),
            value,
        };
        self.entries.insert(self.last_id, entry);
        *self.counts.entry(source).or_default() += 1;
        Ok((self.last_id, evicted))
    }

    /// Frees a seat; none if its connection was evicted.
    pub fn remove(&mut self, id: u64) -> Option<T> {
        let entry = self.entries.remove(&id)?;
        self.count_down(entry.source);
        Some(entry.value)
    }

    /// Counts a seat for another source, whatever that source's limit is.
    pub fn charge(&mut self, id: u64, source: Source) {
        if let Some(entry) = self.entries.get_mut(&id).filter(|entry| entry.source != source) {
            let before = std::mem::replace(&mut entry.source, source);
            self.count_down(before);
            *self.counts.entry(source).or_default() += 1;
        }
    }

    fn count_down(&mut self, source: Source) {
        match self.count(source) {
            0 | 1 => self.counts.remove(&source),
            count => self.counts.insert(source, count - 1),
        };
    }

    /// Notes the source of an authenticated client. Its later connections are evicted last.
    pub fn remember(&mut self, source: Source) {
        self.known.retain(|known| *known != source);
        if self.known.len() >= MAX_KNOWN {
            self.known.pop_front();
        }
        self.known.push_back(source);
    }

    fn count(&self, source: Source) -> usize {
        self.counts.get(&source).copied().unwrap_or_default()
    }

    /// The oldest connection of the source that has the most, optionally of one source only.
    fn victim(&self, only: Option<Source>) -> Option<u64> {
        let entries = self.entries.iter();
        let candidates = entries.filter(|(_, entry)| only.is_none_or(|source| source == entry.source));
        let victim = candidates.max_by_key(|(id, entry)| {
            let weight = self.count(entry.source).max(FAIR_SHARE);
            (weight, !entry.is_known, Reverse(**id))
        });
        victim.map(|(id, _)| *id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::Ipv4Addr;

    fn source(number: u32) -> Source {
        Source::new(Ipv4Addr::from_bits(number).into(), Ipv4Addr::LOCALHOST.into())
    }

    /// Admits a connection of each source in turn; the positions of the evicted connections, or the refusals.
    fn outcomes(
        table: &mut Table<usize>,
        (total, per_source, overflow): (usize, usize, Overflow),
        sources: &[u32],
    ) -> Vec<Result<Option<usize>, Full>> {
        let limits = Limits {
            overflow,
            ..Limits::trusted(total, per_source)
        };
        let insert = |(position, number): (usize, &u32)| table.insert(&limits, source(*number), position);
        let inserted = sources.iter().enumerate().map(insert);
        inserted.map(|outcome| Ok(outcome?.1)).collect()
    }

    #[test]
    fn each_overflow_policy_applies_at_both_limits() {
        for (overflow, at_source_limit, at_total) in [
            (Overflow::Refuse, Err(Full::Source), Err(Full::Pool)),
            (Overflow::RefuseSource, Err(Full::Source), Ok(Some(0))),
            (Overflow::Evict, Ok(Some(1)), Ok(Some(0))),
        ] {
            let found = outcomes(&mut Table::new(), (4, 2, overflow), &[1, 2, 2, 2, 3, 4]);
            let free = Ok(None);
            assert_eq!(found, [free, free, free, at_source_limit, free, at_total]);
        }
    }

    #[test]
    fn the_source_with_the_most_connections_is_evicted_first() {
        let sources = [&[1; 6][..], &[2; 10], &[3]].concat();
        let found = outcomes(&mut Table::new(), (16, 16, Overflow::RefuseSource), &sources);
        assert_eq!(found.last(), Some(&Ok(Some(6))));
    }

    #[test]
    fn a_browser_is_not_evicted_before_older_single_connections() {
        let sources = [1, 2, 3, 4, 5, 6, 7, 7, 7, 7, 7, 7];
        let found = outcomes(&mut Table::new(), (6, 6, Overflow::RefuseSource), &sources);
        assert_eq!(found[6..], [0, 1, 2, 3, 4, 5].map(|old| Ok(Some(old))));
    }

    #[test]
    fn a_known_source_outlasts_any_number_of_unknown_ones() {
        let mut table = Table::new();
        table.remember(source(0));
        let sources: Vec<u32> = (0..1000).collect();
        let found = outcomes(&mut table, (4, 4, Overflow::Evict), &sources);
        assert!(!found.contains(&Ok(Some(0))));
        assert_eq!((table.entries.len(), table.counts.len()), (4, 4));
    }

    #[test]
    fn known_sources_are_bounded() {
        let mut table = Table::<()>::new();
        (0..1000).for_each(|number| table.remember(source(number)));
        assert_eq!(table.known.len(), MAX_KNOWN);
    }

    #[test]
    fn a_proxys_busiest_client_is_evicted_first() {
        let (mut table, limits) = (Table::new(), (16, usize::MAX, Overflow::RefuseSource));
        outcomes(&mut table, limits, &[1; 16]);
        for id in 1..=16 {
            table.charge(id, source(if id <= 6 { 2 } else { 3 }));
        }
        assert_eq!(table.counts.len(), 2);
        assert_eq!(outcomes(&mut table, limits, &[1]), [Ok(Some(6))]);
    }
}
