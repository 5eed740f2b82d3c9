//! Snapshots of a repository: listing them, and choosing those that are old.

pub(crate) mod order;

use crate::error::Error;
use crate::kind::Kind;
use crate::repository::Opened;
use crate::storage::Listing;
use rustic_core::jiff::Timestamp;
use rustic_core::repofile::{SnapshotFile, SnapshotId};
use rustic_core::{Id, RusticResult};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The tag of a snapshot for which files could not be read, or whose files are of different moments.
pub(crate) const INCOMPLETE: &str = "incomplete";
/// The tag of a snapshot that has lost files to damage of the repository.
pub(crate) const DAMAGED: &str = "damaged";
/// The tag of a snapshot of a volume whose primary copy is on another board.
pub(crate) const TWIN: &str = "twin";
/// The command that is noted in our snapshots.
pub(crate) const COMMAND: &str = "bramble backup";

/// A snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Snapshot {
    /// Its id, in 64 hexadecimal digits.
    pub id: String,
    /// The time at which it was begun, in UTC (RFC 3339).
    pub time: String,
    /// The board that made it.
    pub host: String,
    /// The path that it is of, such as `/volumes/db`.
    pub path: String,
    /// The size of its files in bytes.
    pub size: u64,
    /// True if files could not be read, or are of different moments.
    pub incomplete: bool,
    /// True if the last check has found that files of it are lost.
    pub damaged: bool,
    /// True if the volume's primary copy was on another board.
    pub twin: bool,
    /// True if the snapshot's own file can't be read. Only its id is known then.
    pub unreadable: bool,
    /// Ids of snapshots that were there before it.
    #[serde(skip)]
    pub(crate) parents: Vec<String>,
}

impl Snapshot {
    /// True if it has all files, as far as is known.
    pub fn is_whole(&self) -> bool {
        !(self.incomplete || self.damaged || self.unreadable)
    }
}

/// False for snapshots of other programs: people may save other computers to the same repository.
pub(crate) fn is_own(file: &SnapshotFile) -> bool {
    file.summary
        .as_ref()
        .is_some_and(|summary| summary.command == COMMAND)
}

impl From<&SnapshotFile> for Snapshot {
    fn from(file: &SnapshotFile) -> Self {
        let summary = file.summary.as_ref();
        Self {
            id: file.id.to_hex().to_string(),
            time: file.time.timestamp().to_string(),
            host: file.hostname.clone(),
            path: file.paths.iter().next().cloned().unwrap_or_default(),
            size: summary.map_or(0, |summary| summary.total_bytes_processed),
            incomplete: file.tags.contains(INCOMPLETE),
            damaged: file.tags.contains(DAMAGED),
            twin: file.tags.contains(TWIN),
            unreadable: false,
            parents: file
                .get_parents()
                .iter()
                .map(|id| id.to_hex().to_string())
                .collect(),
        }
    }
}

/// Snapshots as they were made, the oldest first.
pub(crate) fn in_order<'a>(files: impl Iterator<Item = &'a SnapshotFile>) -> Vec<Snapshot> {
    let mut all: Vec<Snapshot> = files.map(Snapshot::from).collect();
    order::sort(&mut all, &Timestamp::now().to_string());
    all
}

impl Opened {
    /// Lists all snapshots, the oldest first, after those whose files can't be read.
    ///
    /// # Errors
    /// If the repository can't be read.
    pub fn snapshots(&self) -> Result<Vec<Snapshot>, Error> {
        let (files, unreadable) = self.snapshot_files()?;
        let unreadable = unreadable.iter().map(|(id, _)| Snapshot {
            id: id.to_hex().to_string(),
            unreadable: true,
            ..Snapshot::default()
        });
        Ok(unreadable.chain(in_order(files.iter())).collect())
    }

    /// The snapshots, and the files that can't be read as snapshots.
    pub(crate) fn snapshot_files(&self) -> Result<(Vec<SnapshotFile>, Listing), Error> {
        if let Ok(all) = self.repository.get_all_snapshots() {
            return Ok((all, Vec::new()));
        }
        self.storage.tolerate()?;
        let (mut files, mut failed) = (Vec::new(), BTreeSet::new());
        for (id, _) in self.storage.list(Kind::Snapshot)? {
            match self.snapshot_file(id) {
                Ok(file) => files.push(file),
                Err(_) => {
                    self.storage.tolerate()?;
                    failed.insert(id);
                }
            }
        }
        // Another board may have removed one meanwhile.
        let mut unreadable = self.storage.list(Kind::Snapshot)?;
        unreadable.retain(|(id, _)| failed.contains(id));
        Ok((files, unreadable))
    }

    pub(crate) fn snapshot_file(&self, id: Id) -> RusticResult<SnapshotFile> {
        let mut file: SnapshotFile = self.repository.get_file(&id.into())?;
        file.id = id.into();
        Ok(file)
    }

    pub(crate) fn add_snapshot(&self, mut file: SnapshotFile) -> Result<Id, Error> {
        file.id = SnapshotId::default();
        self.add_json(Kind::Snapshot, &file)
    }
}

/// The snapshots to keep of some, by the board that made them: several boards may have different volumes of one name.
type ByBoard<'a> = BTreeMap<&'a str, &'a Snapshot>;

/// Ids of snapshots that go if each path keeps the last one of each day, for its last `days` days that have any, and the last one of each
/// board. A whole snapshot is kept rather than a later one that is incomplete. `sorted`: the oldest first.
pub(crate) fn old(sorted: &[Snapshot], days: usize) -> BTreeSet<String> {
    // Days by their dates, the newest first: that of a clock that was ahead may not have the last date.
    let mut by_day: BTreeMap<&str, Vec<(&str, ByBoard<'_>)>> = BTreeMap::new();
    let mut last: BTreeMap<&str, ByBoard<'_>> = BTreeMap::new();
    for snapshot in sorted.iter().rev() {
        let date = snapshot.time.get(..10).unwrap_or_default();
        let of_path = by_day.entry(&snapshot.path).or_default();
        match of_path.iter_mut().find(|(known, _)| *known == date) {
            Some((_, of_day)) => keep_better(of_day, snapshot),
            None => of_path.push((date, ByBoard::from([(&*snapshot.host, snapshot)]))),
        }
        keep_better(last.entry(&snapshot.path).or_default(), snapshot);
    }
    let last_days = by_day
        .into_values()
        .flat_map(|of_path| of_path.into_iter().take(days.max(1)));
    let kept = last_days
        .map(|(_, of_day)| of_day)
        .chain(last.into_values())
        .flat_map(BTreeMap::into_values);
    let kept: BTreeSet<&str> = kept.map(|snapshot| snapshot.id.as_str()).collect();
    let ids = sorted.iter().map(|snapshot| snapshot.id.as_str());
    ids.filter(|id| !kept.contains(id)).map(str::to_owned).collect()
}

/// Keeps an older snapshot only in the place of an incomplete one.
fn keep_better<'a>(kept: &mut ByBoard<'a>, older: &'a Snapshot) {
    let newer = kept.entry(&older.host).or_insert(older);
    if !newer.is_whole() && older.is_whole() {
        *newer = older;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_of_each_day_stays() {
        let snapshot = |id: &str, path: &str, time: &str, incomplete| Snapshot {
            id: id.to_owned(),
            path: path.to_owned(),
            time: time.to_owned(),
            incomplete,
            ..Snapshot::default()
        };
        let all = [
            snapshot("a", "/volumes/db", "2026-12-01T03:00:00Z", false),
            snapshot("b", "/volumes/db", "2026-12-02T03:00:00Z", false),
            snapshot("c", "/volumes/db", "2026-12-02T09:00:00Z", false),
            snapshot("d", "/volumes/db", "2026-12-05T03:00:00Z", false),
            snapshot("e", "/volumes/db", "2026-12-05T04:00:00Z", true),
            // Of a volume that is gone: its last one stays for ever.
            snapshot("f", "/volumes/web", "2026-01-01T03:00:00Z", false),
        ];
        let gone = |days| old(&all, days).into_iter().collect::<String>();
        assert_eq!(gone(3), "be");
        assert_eq!(gone(2), "abe");
        assert_eq!(gone(0), "abce");
    }

    #[test]
    fn volumes_of_one_name_on_two_boards_both_stay() {
        let snapshot = |id: &str, host: &str, time: &str| Snapshot {
            id: id.to_owned(),
            host: host.to_owned(),
            path: "/volumes/data".to_owned(),
            time: time.to_owned(),
            ..Snapshot::default()
        };
        let all = [
            snapshot("a", "home-1", "2026-12-01T03:00:00Z"),
            snapshot("b", "home-2", "2026-12-01T03:01:00Z"),
            snapshot("c", "home-1", "2026-12-02T03:00:00Z"),
            snapshot("d", "home-2", "2026-12-02T03:01:00Z"),
            // The other one is off.
            snapshot("e", "home-2", "2026-12-03T03:01:00Z"),
        ];
        let gone = |days| old(&all, days).into_iter().collect::<String>();
        assert_eq!(gone(2), "ab");
        assert_eq!(gone(1), "abd");
    }

    #[test]
    fn days_of_a_clock_that_was_ahead_push_out_no_newer_ones() {
        let snapshot = |id: &str, day: &str| Snapshot {
            id: id.to_owned(),
            time: format!("{day}T03:00:00Z"),
            ..Snapshot::default()
        };
        let sorted = [
            snapshot("a", "2027-06-01"),
            snapshot("b", "2027-06-02"),
            snapshot("c", "2026-06-03"),
            snapshot("d", "2026-06-04"),
            snapshot("e", "1970-01-01"),
        ];
        assert_eq!(old(&sorted, 2).into_iter().collect::<String>(), "abc");
    }
}
