//! `bramble restore --app`: takes all volumes of an app back to one moment.

use crate::operation::carry_out;
use crate::question::confirm;
use anyhow::Context as _;
use client::ApiClient;
use management::RestoreWish;
use model::SnapshotTag;
use workflows::backup::plan_restore;

pub(super) async fn run(
    api_client: &ApiClient,
    app: &str,
    wish: &RestoreWish,
    is_confirmed: bool,
) -> anyhow::Result<()> {
    let plan = plan_restore(api_client, wish).await?;
    let first = plan.operations.first().zip(plan.snapshots.first());
    let (operation, saved) = first.context("the leader's plan has no restore")?;

    println!(
        "{app} loses all changes since {} in {}. It stops once the files are fetched.",
        saved.timestamp().strftime("%Y-%m-%d %H:%M:%S UTC"),
        operation.volumes().join(", ")
    );
    if let Some(version) = saved.tag(SnapshotTag::Version) {
        println!("Its version {version} wrote these files. If it has an older image now, update it first.");
    }
    for notice in &plan.notices {
        println!("{}", notice.text);
    }

    if !is_confirmed {
        confirm("Restore this backup?")?;
    }
    carry_out(api_client, operation).await.map(drop)
}
