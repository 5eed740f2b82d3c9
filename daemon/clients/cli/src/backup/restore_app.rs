//! `bramble restore --app`: takes all volumes of an app back to one moment.

use crate::operation::carry_out;
use crate::question::confirm;
use client::ApiClient;
use management::OperationSpec;
use model::{BackupPlace, SnapshotTag};
use workflows::backup::restore_app::{Planned, plan};

pub(super) async fn run(
    api_client: &ApiClient,
    app: &str,
    (snapshot, place): (Option<&str>, BackupPlace),
    is_confirmed: bool,
) -> anyhow::Result<()> {
    let Planned {
        spec, saved, notices, ..
    } = Box::pin(plan(api_client, app, snapshot, place)).await?;
    let time = saved.timestamp().strftime("%Y-%m-%d %H:%M:%S UTC");
    println!(
        "{app} loses all changes since {time} in {}. It stops once the files are fetched.",
        spec.volumes.join(", ")
    );
    if let Some(version) = saved.tag(SnapshotTag::Version) {
        println!("Its version {version} wrote these files. If it has an older image now, update it first.");
    }
    notices.iter().for_each(|notice| println!("{notice}"));
    if !is_confirmed {
        confirm("Restore this backup?")?;
    }
    carry_out(api_client, &OperationSpec::RestoreApp(spec))
        .await
        .map(drop)
}
