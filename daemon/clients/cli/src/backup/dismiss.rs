//! `bramble backup dismiss`: ends the warning of a volume that has lost files, or has rotten files.

use anyhow::ensure;
use client::ApiClient;
use management::places::HoldRelease;
use workflows::backup::held;

pub(super) const EXAMPLES: &str = "\
Examples:
  bramble backup dismiss photos            its loss of files
  bramble backup dismiss --rotten photos   its rotten files

If a volume loses much of its files, its app's backup from before the loss is held in every place, and
bramble backup ls shows how to restore it. Dismiss the loss once you have the files back, or if you don't
need them. The schedule then removes that backup as it removes all others.

Dismiss rotten files if they are fine, as when a program edits files and keeps their modification times.
Backups then save those files as they are.";

pub(super) async fn run(api_client: &ApiClient, volume: &str, is_rotten: bool) -> anyhow::Result<()> {
    let (wish, finding) = if is_rotten {
        (HoldRelease::Rotten(volume.to_owned()), "rotten file")
    } else {
        (HoldRelease::Loss(volume.to_owned()), "loss of files")
    };

    let released = held::release(api_client, &wish).await?;
    ensure!(
        !released.is_empty(),
        "no {finding} is recorded for {volume}: see bramble backup ls"
    );
    super::release::print(&released);
    Ok(())
}
