//! `bramble restore --lost`: restores replicated volumes from their last backups, after all their boards are
//! lost.

use crate::operation::{carry_out, ending};
use crate::question::confirm;
use anyhow::ensure;
use client::ApiClient;
use management::{OperationSpec, OperationState, RestoreWish};
use workflows::backup::plan_restore;

/// Restores all lost volumes for which there is a backup.
pub(super) async fn run(
    api_client: &ApiClient,
    wish: &RestoreWish,
    is_confirmed: bool,
) -> anyhow::Result<()> {
    let plan = plan_restore(api_client, wish).await?;
    if plan.operations.is_empty() {
        println!(
            "No replicated volume is lost: each has data on a reachable board. If a volume still does not \
             open, see docker volume inspect and bramble volume accept-outdated --help."
        );
        return Ok(());
    }

    for backup in &plan.snapshots {
        let name = backup.subject();
        println!(
            "{name} will be restored as it was at {} on {}",
            backup.time, backup.host
        );
    }
    for notice in &plan.notices {
        println!("{}", notice.text);
    }
    if !is_confirmed {
        confirm("Restore these backups?")?;
    }

    // One app's failure does not keep the other apps down.
    let mut failed = Vec::new();
    let mut incomplete = None;
    for operation in &plan.operations {
        let volumes = volumes_of(operation);
        match carry_out(api_client, operation).await {
            Ok(_) => {
                for name in volumes {
                    println!("{name} is restored, and its services and containers are starting");
                }
            }
            Err(error) if ending(&error) == OperationState::Cancelled => return Err(error),
            Err(error) if ending(&error) == OperationState::Incomplete => {
                eprintln!(
                    "the restore of {} lacks the files listed above",
                    volumes.join(", ")
                );
                incomplete = Some(error);
            }
            Err(error) => {
                eprintln!("the restore of {} failed: {error:#}", volumes.join(", "));
                failed.extend(volumes);
            }
        }
    }

    ensure!(
        failed.is_empty(),
        "run the same command again to retry {}. To skip a volume, add --without VOLUME",
        failed.join(", ")
    );
    incomplete.map_or(Ok(()), Err)
}

fn volumes_of(operation: &OperationSpec) -> Vec<&str> {
    match operation {
        OperationSpec::RestoreLost(spec) => spec.all().map(|one| one.volume.as_str()).collect(),
        other => other.volumes().iter().map(String::as_str).collect(),
    }
}
