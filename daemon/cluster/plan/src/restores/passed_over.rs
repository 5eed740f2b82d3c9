//! Backups that are newer than the restored ones, but incomplete. They may have the only copy of the latest
//! files, so every plan names them, and its operation holds them.

use super::to_the_second;
use management::{RestoreNotice, RestoreNoticeKind};
use model::{AppSnapshot, Notice, Snapshot, notice};
use std::collections::BTreeMap;

/// The newest snapshots of a volume that are kept.
const MAX_KEPT: usize = 32;

/// The later snapshots of the same copy as a backup that Bramble has chosen. A whole snapshot counts too: its
/// moment lacks another volume. `all` and the result have the oldest first.
pub(super) fn newer_than(chosen: &Snapshot, all: &[Snapshot]) -> Vec<AppSnapshot> {
    newest_while(chosen, all, |_| true)
}

/// Only the snapshots that no whole snapshot has followed. A user who chooses an earlier backup gives up the
/// whole ones knowingly.
pub(super) fn incomplete_after(chosen: &Snapshot, all: &[Snapshot]) -> Vec<AppSnapshot> {
    newest_while(chosen, all, |one| !one.is_whole())
}

/// True if two snapshots are of the same copy of a volume. The primary copy may have moved in between.
pub(super) fn is_same_copy(one: &Snapshot, other: &Snapshot) -> bool {
    one.path == other.path && one.twin == other.twin && (!one.twin || one.host == other.host)
}

fn newest_while(chosen: &Snapshot, all: &[Snapshot], counts: fn(&Snapshot) -> bool) -> Vec<AppSnapshot> {
    let own = all.iter().rev().filter(|one| is_same_copy(one, chosen));
    let later = own.take_while(|one| one.id != chosen.id && counts(one));

    let mut records = Vec::from_iter(later.take(MAX_KEPT).map(as_record));
    records.reverse();
    records
}

/// A snapshot as operations name it, without its board.
pub(super) fn as_record(snapshot: &Snapshot) -> AppSnapshot {
    AppSnapshot {
        volume: snapshot.volume().unwrap_or_default().to_owned(),
        snapshot: snapshot.id.clone(),
        time: snapshot.timestamp(),
        ..AppSnapshot::default()
    }
}

/// Names each volume's newest such backup, and the command that restores it.
pub(super) fn notices(passed_over: &[AppSnapshot]) -> Vec<RestoreNotice> {
    let mut newest = BTreeMap::new();
    for snapshot in passed_over {
        newest.insert(&snapshot.volume, snapshot);
    }
    newest.into_values().map(notice).collect()
}

fn notice(newer: &AppSnapshot) -> RestoreNotice {
    let name = &newer.volume;
    let rest = format!(
        ", from {}, is passed over, as its moment is incomplete. To get its files: \
         bramble restore --volume {name} --snapshot {:.8} --as NAME",
        to_the_second(newer.time),
        newer.snapshot
    );
    let text = notice!["A newer backup of ", Notice::volume(name), rest];
    RestoreNotice::about(name, RestoreNoticeKind::PassedOver, text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_later_backups_of_the_same_copy_are_kept_and_the_newest_is_named() {
        let all = ["1i", "2", "3i", "4", "5i", "6i", "7it"].map(|id| Snapshot {
            id: format!("{id:8}"),
            path: "/volumes/db".to_owned(),
            incomplete: id.contains('i'),
            twin: id.contains('t'),
            ..Snapshot::default()
        });
        let ids =
            |found: Vec<AppSnapshot>| Vec::from_iter(found.iter().map(|one| one.snapshot.trim())).join(" ");
        assert_eq!(ids(newer_than(&all[1], &all)), "3i 4 5i 6i");
        assert_eq!(ids(incomplete_after(&all[1], &all)), "5i 6i");
        assert_eq!(ids(newer_than(&all[5], &all)), "");
        let told = notices(&newer_than(&all[1], &all));
        assert!(
            told.len() == 1 && told[0].text.contains("--snapshot 6i"),
            "{told:?}"
        );
    }
}
