//! Backups that are newer than the restored ones, but incomplete. They may have the only copy of the latest files, so every restore that
//! chooses a backup by itself names them, and has the leader keep them.

use super::{Settings, Snapshot, snapshots};
use client::ApiClient;
use management::{RecoverApp, api};
use model::AppSnapshot;
use std::collections::BTreeMap;

/// The newest snapshots of a volume that are kept.
const MAX_KEPT: usize = 32;

/// The later snapshots of the same copy as a backup that Bramble has chosen. A whole one counts too: its moment lacks another volume.
/// `all` and the result: the oldest first.
pub fn newer_than(chosen: &Snapshot, all: &[Snapshot]) -> Vec<AppSnapshot> {
    newest_while(chosen, all, |_| true)
}

/// Only those that no whole snapshot has followed. A user who chooses an earlier backup gives up the whole ones knowingly.
pub fn incomplete_after(chosen: &Snapshot, all: &[Snapshot]) -> Vec<AppSnapshot> {
    newest_while(chosen, all, |one| !one.is_whole())
}

fn newest_while(chosen: &Snapshot, all: &[Snapshot], counts: fn(&Snapshot) -> bool) -> Vec<AppSnapshot> {
    let is_same_copy = |one: &&Snapshot| {
        one.path == chosen.path && one.twin == chosen.twin && (!one.twin || one.host == chosen.host)
    };
    let own = all.iter().rev().filter(is_same_copy);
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
pub fn notices(passed_over: &[AppSnapshot]) -> Vec<String> {
    newest(passed_over).into_iter().map(notice).collect()
}

/// Each volume's newest such backup.
pub fn newest(passed_over: &[AppSnapshot]) -> Vec<&AppSnapshot> {
    let mut newest = BTreeMap::new();
    for one in passed_over {
        newest.insert(&one.volume, one);
    }
    newest.into_values().collect()
}

fn notice(newer: &AppSnapshot) -> String {
    let (name, id) = (&newer.volume, newer.snapshot.get(..8).unwrap_or_default());
    let time = newer.time.strftime("%Y-%m-%d %H:%M:%S UTC");
    format!(
        "A newer backup of {name}, from {time}, is passed over, as its moment is incomplete. To get its files: bramble restore --volume \
         {name} --snapshot {id} --as NAME"
    )
}

/// The backups that an app passes over if it continues from these snapshots.
///
/// # Errors
/// If their place can't be read.
pub async fn by_recovery(api_client: &ApiClient, spec: &RecoverApp) -> anyhow::Result<Vec<AppSnapshot>> {
    let apps = api_client.call(api::apps(Some(&spec.app))).await?;
    let mut offers = apps.iter().flat_map(management::AppStatus::recovery_offers);
    let Some(offer) = offers.find(|offer| !offer.backups.is_empty() && offer.snapshots() == spec.snapshots)
    else {
        return Ok(Vec::new());
    };
    let all = snapshots::list(api_client, &Settings::of(api_client, offer.place).await?)
        .await?
        .candidates();
    let chosen = all.iter().filter(|one| spec.snapshots.contains(&one.id));
    Ok(chosen.flat_map(|one| newer_than(one, &all)).collect())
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
        assert!(told.len() == 1 && told[0].contains("--snapshot 6i"), "{told:?}");
    }
}
