//! Looks for a backup at every place that can be reached.

use super::snapshots::{self, Listing};
use super::{Settings, Snapshot};
use anyhow::anyhow;
use client::ApiClient;
use management::api;
use model::{BackupPlace, Timestamp};

/// A backup, and the place that has it.
pub struct Found<T> {
    /// The place.
    pub settings: Settings,
    /// The result of the search there.
    pub backup: T,
    /// What the user has to know about the choice, as sentences.
    pub notices: Vec<String>,
}

/// Returns what `pick` finds at `place`. If the first place is away or lacks the backup, the second is used.
///
/// # Errors
/// If no place has the backup.
pub async fn search<T>(
    api_client: &ApiClient,
    place: BackupPlace,
    pick: impl Fn(&Listing) -> anyhow::Result<T>,
) -> anyhow::Result<Found<T>> {
    let look = async |settings: Settings| {
        let listing = snapshots::list(api_client, &settings).await?;
        let unreadable = listing.unreadable.iter().map(|id| {
            format!("skipping unreadable snapshots/{id}: bramble backup check removes it if it is damaged")
        });
        anyhow::Ok(Found {
            backup: pick(&listing)?,
            notices: unreadable.collect(),
            settings,
        })
    };
    let first_error = match Box::pin(look(Settings::of(api_client, place).await?)).await {
        Err(error) if place.is_first() => error,
        found => return found,
    };
    let Ok(second) = Settings::of(api_client, BackupPlace::Second).await else {
        return Err(first_error);
    };
    let mut found = Box::pin(look(second)).await.map_err(|error| {
        match format!("{error:#}") == format!("{first_error:#}") {
            true => error,
            false => anyhow!("{first_error:#}. At the second place: {error:#}"),
        }
    })?;
    found.notices.push(format!(
        "The backup is from the second place, and may be older than the first place's. At the first place: {first_error:#}."
    ));
    Ok(found)
}

/// The notice if the second place's last backup is newer than the first place's.
pub(super) fn newer_notice(first: Option<Timestamp>, second: Option<Timestamp>) -> Option<String> {
    let time = second
        .filter(|_| second > first)?
        .strftime("%Y-%m-%d %H:%M:%S UTC");
    Some(format!(
        "The second place has a newer backup, of {time}. To restore that, add --second."
    ))
}

/// That notice for a volume's snapshot at the first place. It comes from the leader's records, so that a second place which is away
/// delays no restore.
pub(crate) async fn newer_at_second(api_client: &ApiClient, chosen: &Snapshot) -> Option<String> {
    let name = chosen.volume().filter(|_| !chosen.twin)?;
    let local = api_client.call(api::local_volumes()).await.ok()?;
    let mut second = local
        .into_iter()
        .find(|one| one.name == name)
        .and_then(|one| one.second_backup);
    if second.is_none() {
        // Every role can read a replicated volume's record from its app.
        let apps = api_client.call(api::apps(None)).await.ok()?;
        let mut volumes = apps.into_iter().flat_map(|app| app.volumes);
        second = volumes.find(|one| one.name == name)?.second_backup;
    }
    newer_notice(Some(chosen.timestamp()), second.map(|backup| backup.time))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_second_place_is_named_only_if_its_backup_is_newer() {
        let at = |second| Timestamp::from_second(second).ok();
        let is_named = [None, at(1), at(2), at(3)].map(|second| newer_notice(at(2), second).is_some());
        assert_eq!(is_named, [false, false, false, true]);
    }
}
