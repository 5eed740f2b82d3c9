//! `bramble board reset`

use super::departure::section;
use crate::question::confirm;
use anyhow::bail;
use clap::Args;
use client::ApiClient;
use management::api;

pub(super) const EXAMPLES: &str = "\
Examples:
  bramble board reset home-2 --dry-run
  bramble board reset                    the board that is asked, also if it is in no cluster

The board starts again as with a new card, and joins the cluster that its card names. To keep its apps' data,
retire it instead. A reset does not overwrite the card: before you give a card away, write a new image to it.";

/// `bramble board reset`
#[derive(Args)]
pub struct Reset {
    /// The board; by default the one that is asked.
    #[arg(value_name = "BOARD")]
    board: Option<String>,
    /// Show what would be erased, and change nothing.
    #[arg(long, group = "mode")]
    dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(long, group = "mode")]
    yes: bool,
}

pub(super) async fn run(api_client: &ApiClient, reset: Reset) -> anyhow::Result<()> {
    let own = api_client.call(api::board()).await?.name;
    let other = match reset.board.filter(|board| *board != own) {
        Some(board) => Some(super::reachable_id(api_client, &board).await?),
        None => None,
    };

    let plan = api_client
        .call(other.as_deref().map_or_else(api::plan_own_reset, api::plan_reset))
        .await?;
    if let Some(refusal) = plan.refusal {
        bail!("{refusal}");
    }
    let name = &plan.board;
    print!("{}", section(&format!("A reset of {name} erases:"), &plan.erased));
    print!("{}", section("It keeps:", &plan.kept));
    if reset.dry_run {
        return Ok(());
    }

    if !reset.yes {
        confirm(&format!("Erase all this from {name}? That can't be undone."))?;
    }
    api_client
        .call(
            other
                .as_deref()
                .map_or_else(api::reset_own_board, api::reset_board),
        )
        .await?;
    println!(
        "{name} is being reset. If it joins its cluster again, this brings its apps back from their backups: bramble board replace {name}"
    );
    Ok(())
}
