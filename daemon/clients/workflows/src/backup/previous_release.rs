//! What a client does for a board or leader of 5eaef471.

use super::Settings;
use client::ApiClient;
use management::places::{HoldRelease, PlaceStatus};
use model::AppSnapshot;

/// Ends holds in the labels of the first place.
pub(super) async fn release_holds(
    api_client: &ApiClient,
    wish: &HoldRelease,
) -> anyhow::Result<Vec<AppSnapshot>> {
    let mut first = Settings::read(api_client).await?;
    let before = first.labels.clone();
    let released = PlaceStatus::edit_labels(&mut first.labels, |status| status.release(wish));

    if first.labels != before {
        first.write_labels(api_client).await?;
    }
    Ok(released)
}
