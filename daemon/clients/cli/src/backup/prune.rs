//! `bramble backup prune`: removes old backups while an append-only server allows deleting.

use crate::operation::carry_out;
use anyhow::ensure;
use client::ApiClient;
use management::{Backup, OperationSpec};
use model::settings::backup::SCHEDULE;
use model::{BackupPlace, Keep};
use workflows::backup::Settings;

pub(super) const EXAMPLES: &str = "\
Examples:
  bramble backup prune            at the first place
  bramble backup prune --second   at the second place

Runs the scheduled backup now, which ends by removing old backups. An append-only server needs this from time
to time: allow deleting there, run this command, and forbid deleting again. Unlike restic forget, it keeps the
backups that the cluster holds. Space is freed by another run a day later, or at once by restic prune.";

pub(super) async fn run(api_client: &ApiClient, place: BackupPlace) -> anyhow::Result<()> {
    let labels = Settings::read(api_client).await?.labels;
    ensure!(
        SCHEDULE.is_set(&labels) && Keep::of(&labels).is_some(),
        "no backup expires without a schedule and a retention: run bramble backup --schedule 03:00 --keep {} first",
        Keep::DEFAULT
    );
    let spec = Backup {
        nightly: true,
        place,
        ..Backup::default()
    };
    carry_out(api_client, &OperationSpec::Backup(spec)).await?;
    let settings = Settings::of(api_client, place).await?;
    ensure!(
        !settings.status().is_append_only,
        "nothing was removed: {} is still append-only. Allow deleting there, and run this command again",
        settings.public_location()
    );
    Ok(())
}

/// Says how to prune a place, if that is append-only.
pub(super) fn print_advice(settings: &Settings) {
    if settings.status().is_append_only {
        println!("\n{}", settings.place.append_only_advice());
    }
}
