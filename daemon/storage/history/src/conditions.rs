//! Turns regular looks at the list of conditions into beginnings and ends. Pure.
//!
//! Each look is compared with the conditions that are open in the history, so a new leader or a restarted daemon continues where another
//! has stopped.

use model::{Condition, ConditionKind, EntryType, HistoryEntry, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// The looks in a row that must lack a condition before it ends.
const LOOKS_TO_END: u32 = 3;
/// The same for a condition that this tracker has never seen: a new leader takes a while to hear from all boards.
const LOOKS_TO_END_INHERITED: u32 = 10;

type Key = (String, String, String);

/// What the last looks have shown.
#[derive(Default)]
pub struct ConditionTracker {
    /// Conditions without a beginning, and when each was first seen.
    new: BTreeMap<Key, Timestamp>,
    /// Open conditions that are gone, with the time and the number of looks since.
    gone: BTreeMap<Key, (Timestamp, u32)>,
    /// Open conditions that this tracker has seen.
    seen: BTreeSet<Key>,
}

impl ConditionTracker {
    /// The entries for one look at `current`, which has the most serious first. A condition begins at its second look, or again when it
    /// becomes more serious.
    pub fn look(
        &mut self,
        open: Vec<HistoryEntry>,
        current: &[Condition],
        now: Timestamp,
    ) -> Vec<HistoryEntry> {
        let mut open: BTreeMap<Key, HistoryEntry> =
            open.into_iter().map(|one| (one.condition_key(), one)).collect();
        let before = std::mem::take(self);
        let mut entries = Vec::new();
        for condition in current.iter().filter(|one| one.kind != ConditionKind::Incomplete) {
            let begin = HistoryEntry::begin(now, condition);
            let key = begin.condition_key();
            if !self.seen.insert(key.clone()) {
                continue;
            }
            let known = open.remove(&key);
            if known
                .as_ref()
                .is_some_and(|known| known.severity >= begin.severity)
            {
                continue;
            }
            match before.new.get(&key) {
                Some(&at) => entries.push(HistoryEntry {
                    at,
                    began: known.map(|known| known.began.unwrap_or(known.at)),
                    ..begin
                }),
                None => drop(self.new.insert(key, now)),
            }
        }
        for (key, begin) in open {
            let (at, looks) = before
                .gone
                .get(&key)
                .map_or((now, 1), |&(at, looks)| (at, looks + 1));
            let was_seen = before.seen.contains(&key);
            if looks
                >= if was_seen {
                    LOOKS_TO_END
                } else {
                    LOOKS_TO_END_INHERITED
                }
            {
                entries.push(HistoryEntry {
                    at,
                    entry_type: EntryType::End,
                    severity: None,
                    began: Some(begin.began.unwrap_or(begin.at)),
                    ..begin
                });
                continue;
            }
            if was_seen {
                self.seen.insert(key.clone());
            }
            self.gone.insert(key, (at, looks));
        }
        entries
    }
}
