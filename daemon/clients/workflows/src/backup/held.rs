//! Ends the holds of snapshots that restores have passed over.

use super::Settings;
use client::ApiClient;
use model::AppSnapshot;
use model::settings::backup::HELD;

/// Lets the chosen snapshots expire as all others do, and returns them.
///
/// # Errors
/// If backups are not set up, or the leader rejects the change.
pub async fn release(
    api_client: &ApiClient,
    is_chosen: impl Fn(&AppSnapshot) -> bool,
) -> anyhow::Result<Vec<AppSnapshot>> {
    let mut first = Settings::read(api_client).await?;
    let mut held = HELD.get(&first.labels).unwrap_or_default();
    let chosen = held.0.extract_if(.., |one| is_chosen(&one.backup));
    let released = Vec::from_iter(chosen.map(|one| one.backup));
    if !released.is_empty() {
        HELD.set(&mut first.labels, held.into_setting());
        first.write_labels(api_client).await?;
    }
    Ok(released)
}
