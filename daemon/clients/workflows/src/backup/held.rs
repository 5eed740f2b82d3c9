//! Ends the holds of snapshots. A released snapshot expires as all others do.

use super::previous_release;
use client::ApiClient;
use management::api;
use management::places::HoldRelease;
use model::AppSnapshot;

/// Has the leader end holds, and returns their snapshots.
///
/// # Errors
/// If backups are not set up, or the leader rejects the change.
pub async fn release(api_client: &ApiClient, wish: &HoldRelease) -> anyhow::Result<Vec<AppSnapshot>> {
    match api_client.call(api::release_holds(wish)).await {
        Err(error) if error.status() == 404 => previous_release::release_holds(api_client, wish).await,
        released => Ok(released?),
    }
}
