//! `bramble backup dismiss`: ends the warning of a volume that has lost files.

use anyhow::ensure;
use client::ApiClient;
use management::places::HoldRelease;
use workflows::backup::held;

pub(super) const EXAMPLES: &str = "\
Example:
  bramble backup dismiss photos

If a volume loses much of its files, its app's backup from before the loss is held in every place, and
bramble backup ls shows how to restore it. Dismiss the loss once you have the files back, or if you don't
need them. The schedule then removes that backup as it removes all others.";

pub(super) async fn run(api_client: &ApiClient, volume: &str) -> anyhow::Result<()> {
    let released = held::release(api_client, &HoldRelease::Loss(volume.to_owned())).await?;
    ensure!(
        !released.is_empty(),
        "no loss of files is recorded for {volume}: see bramble backup ls"
    );
    super::release::print(&released);
    Ok(())
}
