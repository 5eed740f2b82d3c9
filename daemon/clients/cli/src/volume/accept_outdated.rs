//! `bramble volume accept-outdated`: continues with an outdated copy, because the up-to-date copy is lost.

use crate::question::confirm;
use clap::Args;
use client::ApiClient;
use management::api;
use workflows::volume::outdated_consequence;

pub(super) const EXAMPLES: &str = "\
Example:
  bramble volume accept-outdated db --board board-2

The command shows what will be lost, and asks for confirmation before it changes anything.";

/// `bramble volume accept-outdated`
#[derive(Args)]
pub struct AcceptOutdated {
    /// Replicated volume.
    #[arg(value_parser = super::volume_name)]
    volume: String,
    /// Board whose copy is to be used.
    #[arg(long, value_name = "BOARD")]
    board: String,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

pub(super) async fn run(api_client: &ApiClient, asked: &AcceptOutdated) -> anyhow::Result<()> {
    let AcceptOutdated {
        volume: name,
        board,
        yes,
    } = asked;
    let volume = super::show(api_client, name).await?;
    println!("{}", outdated_consequence(&volume, board)?);
    if !yes {
        confirm(&format!("Continue with the copy on {board}?"))?;
    }
    api_client.call(api::accept_outdated(name, board)).await?;
    println!("Volume {name} will be opened on {board} as soon as a container uses it.");
    Ok(())
}
