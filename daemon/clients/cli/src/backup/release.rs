//! `bramble backup release`: lets backups expire that a restore has passed over.

use anyhow::ensure;
use clap::Args;
use client::ApiClient;
use management::places::HoldRelease;
use model::AppSnapshot;
use workflows::backup::held;

pub(super) const EXAMPLES: &str = "\
Examples:
  bramble backup release photos   the newer backups of this volume
  bramble backup release --all    those of all volumes

A restore takes an app's last complete backup, and keeps the newer, incomplete ones until you have restored
or released them. Released backups are removed by the schedule, as all others are.";

#[derive(Args)]
pub(super) struct Release {
    /// Volumes whose newer backups you don't need.
    #[arg(required_unless_present = "all", value_name = "VOLUME")]
    volumes: Vec<String>,
    /// Release the backups of all volumes.
    #[arg(long, conflicts_with = "volumes")]
    all: bool,
}

pub(super) async fn run(api_client: &ApiClient, arguments: &Release) -> anyhow::Result<()> {
    let Release { volumes, all } = arguments;
    let wish = if *all {
        HoldRelease::AllPassedOver
    } else {
        HoldRelease::PassedOver(volumes.clone())
    };
    let released = held::release(api_client, &wish).await?;
    print(&released);
    for name in volumes {
        ensure!(
            released.iter().any(|one| one.volume == *name),
            "no backup of {name} is kept for having been passed over"
        );
    }
    if released.is_empty() {
        println!("No backups are kept for having been passed over.");
    }
    Ok(())
}

pub(super) fn print(released: &[AppSnapshot]) {
    for one in released {
        let time = one.time.strftime("%Y-%m-%d %H:%M UTC");
        println!(
            "The backup of {} from {time} expires as all others do.",
            one.volume
        );
    }
}
