//! `bramble backup` and `bramble backup check`: they start an operation, and follow it.

use super::{Backup, snapshots};
use crate::operation::{carry_out, ending};
use client::ApiClient;
use management::{OperationSpec, OperationState};
use workflows::backup::Settings;

/// Saves the volumes that were asked for, at each place.
///
/// # Errors
/// If one of them could not be saved, or none of that name is there. All others are saved.
pub(super) async fn run(api_client: &ApiClient, backup: &Backup) -> anyhow::Result<()> {
    let mut failures = Vec::new();
    for settings in Settings::all(api_client).await? {
        match save_to(api_client, &settings, backup).await {
            // A user who cancels a backup wants no other to begin.
            Err(error) if ending(&error) == OperationState::Cancelled => return Err(error),
            saved => failures.extend(saved.err()),
        }
    }
    let last = failures.pop();
    failures.iter().for_each(|error| eprintln!("{error:#}"));
    last.map_or(Ok(()), Err)
}

async fn save_to(api_client: &ApiClient, settings: &Settings, backup: &Backup) -> anyhow::Result<()> {
    // Said once, and not of each volume of each board: the disk is not there, or the key is another one.
    snapshots(api_client, settings).await?;
    let spec = management::Backup {
        volumes: backup.volumes.clone(),
        live: backup.live,
        nightly: backup.scheduled,
        place: settings.place,
    };
    carry_out(api_client, &OperationSpec::Backup(spec))
        .await
        .map(drop)
}

pub(super) async fn check(api_client: &ApiClient) -> anyhow::Result<()> {
    carry_out(api_client, &OperationSpec::CheckBackups).await?;
    println!("No new damage was found.");
    Ok(())
}
