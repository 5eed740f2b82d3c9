//! Limits on entries in an hour, so that one failing service does not push the last weeks off the card. Pure.

use model::{EntryType, HistoryEntry};
use std::collections::BTreeMap;
use std::time::Duration;

const WINDOW: Duration = Duration::from_secs(3600);
/// The most events of one action and object in a window, and the most beginnings of one condition.
pub const OF_OBJECT: u32 = 20;
/// The most events in a window, and the most beginnings.
pub const OF_ALL: u32 = 500;

/// The entries of the current window.
#[derive(Default)]
pub struct Flood {
    began: Duration,
    of_objects: BTreeMap<(String, String, String), u32>,
    of_types: BTreeMap<EntryType, u32>,
}

impl Flood {
    /// What is recorded for an entry: the entry, a gap in place of the first one that exceeds a limit, or nothing.
    pub fn admit(&mut self, entry: HistoryEntry, age: Duration) -> Option<HistoryEntry> {
        let noun = match entry.entry_type {
            EntryType::Event => "events",
            EntryType::Begin => "conditions",
            _ => return Some(entry),
        };
        if age >= self.began + WINDOW {
            *self = Self {
                began: age,
                ..Self::default()
            };
        }
        let of_all = self.of_types.entry(entry.entry_type).or_default();
        if *of_all > OF_ALL {
            return None;
        }
        let of_object = self.of_objects.entry(entry.condition_key()).or_default();
        if *of_object > OF_OBJECT {
            return None;
        }
        *of_all += 1;
        *of_object += 1;
        let minutes = (self.began + WINDOW - age).as_secs().div_ceil(60);
        let gap = |object: &str, name: &str, what: &str| HistoryEntry {
            entry_type: EntryType::Gap,
            shared: entry.shared,
            ..HistoryEntry::event(
                entry.at,
                object,
                name,
                "flood",
                format!("too many {what}: further ones are left out for {minutes} min"),
            )
        };
        if *of_all > OF_ALL {
            return Some(gap("cluster", "", noun));
        }
        if *of_object > OF_OBJECT {
            let what = format!("{noun} of the kind {}", entry.kind);
            return Some(gap(&entry.object, &entry.name, &what));
        }
        Some(entry)
    }
}
