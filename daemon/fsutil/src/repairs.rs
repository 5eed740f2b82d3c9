//! `repairs.json`: the ledger of repairs to the state folder. A repair hides its damage, so only this count shows that a card is failing.

use model::Timestamp;
use serde::{Deserialize, Serialize};
use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::{Mutex, PoisonError};

/// The ledger's name in the state folder.
pub const FILE: &str = "repairs.json";
/// The number of repairs whose texts are kept.
const MAX_KEPT: usize = 16;
/// The longest text of a repair, in characters.
const MAX_TEXT: usize = 400;
/// A repair that recurs within so many seconds is a loop, and counts once.
const LOOP_SECONDS: u64 = 24 * 3600;
/// A loop causes one write to the card in so many seconds.
const REFRESH_SECONDS: u64 = 3600;

/// Held from reading the ledger until it is written.
static WRITING: Mutex<()> = Mutex::new(());

/// The repairs of one card.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Ledger {
    /// The number of all repairs.
    pub count: u32,
    /// The latest repairs, oldest first.
    pub last: Vec<Repair>,
}

/// One repair.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Repair {
    /// What was damaged and what was done, as a sentence.
    pub what: String,
    /// Its time by the board's clock.
    pub at: Timestamp,
}

impl Ledger {
    /// Adds a repair. False if the ledger is unchanged.
    fn add(&mut self, what: &str, now: Timestamp) -> bool {
        let what: String = what.chars().take(MAX_TEXT).collect();
        let age = |repair: &Repair| now.as_second().abs_diff(repair.at.as_second());

        let is_same = |repair: &Repair| repair.what == what && age(repair) < LOOP_SECONDS;
        match self.last.iter().position(is_same) {
            Some(same) if age(&self.last[same]) < REFRESH_SECONDS => return false,
            Some(same) => drop(self.last.remove(same)),
            None => self.count = self.count.saturating_add(1),
        }

        self.last.push(Repair { what, at: now });
        self.last.drain(..self.last.len().saturating_sub(MAX_KEPT));
        true
    }
}

/// Logs a repair, and counts it against the card. `what` is a sentence such as "node.json was damaged, and was restored from its copy".
/// Blocks. A ledger that can't be written is only logged, as the repair itself has succeeded.
pub fn record(state_dir: &Path, what: &str) {
    tracing::error!("{what}: the card may be failing");
    if let Err(error) = update(state_dir, Some(what)) {
        tracing::warn!(%error, "recording the repair in {FILE} failed");
    }
}

/// Reads the ledger. A damaged ledger begins anew, with that as its first repair. Blocks.
///
/// # Errors
/// If the card can't be read, or a damaged ledger can't be replaced.
pub fn read(state_dir: &Path) -> io::Result<Ledger> {
    match atomicfile::read_json(&state_dir.join(FILE)) {
        Err(error) if error.kind() == ErrorKind::InvalidData => update(state_dir, None),
        read => read.map(Option::unwrap_or_default),
    }
}

fn update(state_dir: &Path, what: Option<&str>) -> io::Result<Ledger> {
    let _writing = WRITING.lock().unwrap_or_else(PoisonError::into_inner);
    let path = state_dir.join(FILE);
    let now = Timestamp::now();

    let mut ledger = Ledger::default();
    let mut changed = false;
    match atomicfile::read_json(&path) {
        Ok(read) => ledger = read.unwrap_or_default(),
        Err(error) if error.kind() == ErrorKind::InvalidData => {
            changed = ledger.add(
                "repairs.json was damaged, so earlier repairs are not counted",
                now,
            );
        }
        Err(error) => return Err(error),
    }

    changed |= what.is_some_and(|what| ledger.add(what, now));
    if changed {
        atomicfile::write_json(&path, &ledger)?;
    }
    Ok(ledger)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hour(number: i64) -> Timestamp {
        Timestamp::from_second(number * 3600).unwrap()
    }

    #[test]
    fn a_loop_counts_once_however_long_it_lasts() {
        let mut ledger = Ledger::default();
        assert!(ledger.add("a", hour(0)));
        assert!(!ledger.add("a", hour(0)), "a loop must not wear the card");
        for number in 1..100 {
            ledger.add("a", hour(number));
        }
        assert_eq!((ledger.count, ledger.last.len()), (1, 1));

        ledger.add("a", hour(200));
        assert_eq!(ledger.count, 2);
    }

    #[test]
    fn the_ledger_is_bounded_and_keeps_its_count() {
        let state = tempfile::tempdir().unwrap();
        assert_eq!(read(state.path()).unwrap(), Ledger::default());
        for number in 0..20 {
            record(state.path(), &format!("{number} {}", "ü".repeat(1000)));
        }

        let ledger = read(state.path()).unwrap();
        assert_eq!((ledger.count, ledger.last.len()), (20, MAX_KEPT));
        assert!(ledger.last[MAX_KEPT - 1].what.starts_with("19 "));
        assert_eq!(ledger.last[0].what.chars().count(), MAX_TEXT);
    }

    #[test]
    fn a_damaged_ledger_is_a_repair() {
        let state = tempfile::tempdir().unwrap();
        std::fs::write(state.path().join(FILE), [0; 64]).unwrap();
        assert_eq!(read(state.path()).unwrap().count, 1);
        record(state.path(), "a");
        assert_eq!(read(state.path()).unwrap().count, 2);
    }
}
