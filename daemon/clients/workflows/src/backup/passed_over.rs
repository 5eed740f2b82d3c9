//! Backups that are newer than the restored ones, but incomplete. They may have the only copy of the latest files, so every restore that
//! chooses a backup by itself names them, and has the leader keep them.

use super::{Settings, Snapshot, snapshots};
use client::ApiClient;
use management::{RecoverApp, api};
use model::AppSnapshot;

/// The newest snapshot of the chosen one's volume, if that is newer and incomplete. `all`: the oldest first.
pub fn newer_than(chosen: &Snapshot, all: &[Snapshot]) -> Option<AppSnapshot> {
    let later = all.iter().skip_while(|one| one.id != chosen.id).skip(1);
    let is_same_copy = |one: &&Snapshot| one.twin == chosen.twin && (!one.twin || one.host == chosen.host);
    let newest = later
        .filter(|one| one.path == chosen.path)
        .filter(is_same_copy)
        .last()?;
    (!newest.is_whole()).then(|| as_record(newest))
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

/// Names such a backup, and the command that restores it.
pub fn notice(newer: &AppSnapshot) -> String {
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
    Ok(chosen.filter_map(|one| newer_than(one, &all)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_newest_incomplete_backup_of_the_same_copy_is_passed_over() {
        let newer = |ids: &str| {
            let snapshot = |id: &str| Snapshot {
                id: id.to_owned(),
                path: "/volumes/db".to_owned(),
                incomplete: id.contains('i'),
                twin: id.contains('t'),
                ..Snapshot::default()
            };
            let all: Vec<Snapshot> = ids.split(' ').map(snapshot).collect();
            newer_than(&all[1], &all).map(|one| one.snapshot)
        };
        assert_eq!(newer("1i 2 3i 4i 5it").unwrap(), "4i");
        assert_eq!(newer("1i 2"), None);
    }
}
