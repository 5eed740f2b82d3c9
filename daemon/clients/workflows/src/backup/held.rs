//! Ends the holds of snapshots. A released snapshot expires as all others do.

use super::Settings;
use client::ApiClient;
use model::settings::backup::{BASELINES, HELD};
use model::{AppSnapshot, HeldSnapshot};

/// Releases the chosen snapshots among those that restores have passed over, and returns them.
///
/// # Errors
/// If backups are not set up, or the leader rejects the change.
pub async fn release(
    api_client: &ApiClient,
    is_chosen: impl Fn(&AppSnapshot) -> bool,
) -> anyhow::Result<Vec<AppSnapshot>> {
    let mut first = Settings::read(api_client).await?;
    let released = take(&mut first, |one| one.lost.is_none() && is_chosen(&one.backup));
    if !released.is_empty() {
        first.write_labels(api_client).await?;
    }
    Ok(released)
}

/// Releases the snapshots from before a volume's losses, and returns them.
///
/// # Errors
/// As for [`release`].
pub async fn dismiss_loss(api_client: &ApiClient, volume: &str) -> anyhow::Result<Vec<AppSnapshot>> {
    let mut first = Settings::read(api_client).await?;
    let released = take(&mut first, |one| {
        one.lost.is_some() && one.backup.volume == volume
    });
    if !released.is_empty() {
        first.write_labels(api_client).await?;
    }
    Ok(released)
}

/// Drops the holds and baselines of snapshots that were removed.
///
/// # Errors
/// As for [`release`].
pub async fn forget(api_client: &ApiClient, removed: &[String]) -> anyhow::Result<()> {
    let mut first = Settings::read(api_client).await?;
    let before = first.labels.clone();
    take(&mut first, |one| removed.contains(&one.backup.snapshot));
    let mut baselines = BASELINES.get(&first.labels).unwrap_or_default();
    baselines.0.retain(|one| !removed.contains(&one.last.snapshot));
    for baseline in &mut baselines.0 {
        baseline.peak.take_if(|peak| removed.contains(&peak.snapshot));
    }
    BASELINES.set(&mut first.labels, baselines.into_setting());
    if first.labels != before {
        first.write_labels(api_client).await?;
    }
    Ok(())
}

fn take(first: &mut Settings, is_chosen: impl Fn(&HeldSnapshot) -> bool) -> Vec<AppSnapshot> {
    let mut held = HELD.get(&first.labels).unwrap_or_default();
    let chosen = held.0.extract_if(.., |one| is_chosen(one));
    let released = Vec::from_iter(chosen.map(|one| one.backup));
    HELD.set(&mut first.labels, held.into_setting());
    released
}
