//! Looks for a backup at every place that can be reached.

use super::Settings;
use super::snapshots::{self, Listing};
use anyhow::anyhow;
use client::ApiClient;
use model::BackupPlace;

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
