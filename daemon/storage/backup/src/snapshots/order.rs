//! The order in which snapshots were made. Pure.
//!
//! Their times alone don't tell it: the clock of a board may have been a year ahead for a night, or behind. But a new snapshot has the last one by
//! time among its parents ([`parents`]), and its parents were there before it.

use model::Snapshot;
use std::collections::HashMap;

/// Sorts snapshots, the oldest first. `now` is a time like theirs.
pub(crate) fn sort(all: &mut [Snapshot], now: &str) {
    let times = all.iter().map(|one| (one.id.clone(), one.time.clone()));
    let times: HashMap<String, String> = times.collect();
    all.sort_by_cached_key(|one| {
        let parents = one.parents.iter().filter_map(|parent| times.get(parent));
        let later_parent = parents.max().filter(|parent| **parent > one.time);
        (
            later_parent.unwrap_or(&one.time).clone(),
            later_parent.is_some(),
            // Of several that follow the same parent, those of a time to come are not the newest.
            one.time.as_str() <= now,
            one.time.clone(),
            one.path.clone(),
        )
    });
}

/// The parents of a new snapshot of this path: the newest one, whose unchanged files are not read again, and the last one by time. `sorted` are all.
pub(crate) fn parents(sorted: &[Snapshot], path: &str) -> Vec<String> {
    let of_path: Vec<&Snapshot> = sorted.iter().filter(|one| one.path == path).collect();
    let last = of_path.iter().max_by(|a, b| a.time.cmp(&b.time));
    let both = of_path.last().into_iter().chain(last);
    let mut ids: Vec<String> = both.map(|one| one.id.clone()).collect();
    ids.dedup();
    ids
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: &str = "2026-06-09T03:00:00Z";

    /// Each one is an id, a day, and the ids of its parents.
    fn snapshots(all: &[(&str, &str, &str)]) -> Vec<Snapshot> {
        let made = all.iter().map(|(id, day, parents)| Snapshot {
            id: (*id).to_owned(),
            time: format!("{day}T03:00:00Z"),
            path: "/volumes/db".to_owned(),
            parents: parents.chars().map(String::from).collect(),
            ..Snapshot::default()
        });
        made.collect()
    }

    #[test]
    fn snapshots_are_sorted_as_they_were_made_whatever_the_clocks_said() {
        for made in [
            // The clock was right.
            [
                ("a", "2026-06-01", ""),
                ("b", "2026-06-02", "a"),
                ("c", "2026-06-03", "b"),
            ],
            // It was a year ahead for a night.
            [
                ("a", "2027-06-01", ""),
                ("b", "2026-06-02", "a"),
                ("c", "2026-06-03", "a"),
            ],
            // It is since then.
            [
                ("a", "2026-06-01", ""),
                ("b", "2027-06-02", "a"),
                ("c", "2027-06-03", "b"),
            ],
            // It was ahead for two nights, less in the second.
            [
                ("a", "2027-06-01", ""),
                ("b", "2026-12-02", "a"),
                ("c", "2026-06-03", "a"),
            ],
            // It was behind for a night.
            [
                ("a", "2026-06-01", ""),
                ("b", "1970-01-01", "a"),
                ("c", "2026-06-03", "a"),
            ],
            // It is since then.
            [
                ("a", "2026-06-01", ""),
                ("b", "2026-06-02", "a"),
                ("c", "1970-01-01", "b"),
            ],
            // The parents were removed.
            [
                ("a", "2026-06-01", "x"),
                ("b", "2026-06-02", "y"),
                ("c", "2026-06-03", "z"),
            ],
        ] {
            let mut all = snapshots(&made);
            all.reverse();
            sort(&mut all, NOW);
            assert_eq!(all, snapshots(&made));
        }
    }

    #[test]
    fn a_new_snapshot_follows_the_newest_one_and_the_last_by_time() {
        let ahead = snapshots(&[("a", "2027-06-01", ""), ("b", "2026-06-02", "a")]);
        assert_eq!(parents(&ahead, "/volumes/db"), ["b", "a"]);
        assert_eq!(parents(&ahead[..1], "/volumes/db"), ["a"]);
        assert!(parents(&ahead, "/volumes/web").is_empty());
    }
}
