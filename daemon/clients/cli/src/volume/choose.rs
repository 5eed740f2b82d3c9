//! `bramble volume use` and `bramble volume start-empty`: choose which copy of a local volume is used.

use super::board;
use clap::Args;
use client::ApiClient;
use management::api;
use model::Node;

pub(super) const EXAMPLES: &str = "\
Examples:
  bramble volume use db board-2            if several boards have a volume db, use the copy on board-2
  bramble volume use /srv/media board-2    services and containers use that folder on board-2 from now on
  bramble volume use db board-1            after the warning wrong-data: go on with the files that board-1 has
  bramble volume start-empty db            if the board with db is lost: start its services with no data

Neither command removes files. The copy that is no longer used stays listed as BOARD/NAME, and
\"bramble volume use\" switches back to it. To use a backup: bramble restore --volume db --board board-2";

/// `bramble volume use`
#[derive(Args)]
pub struct Use {
    /// Volume, or absolute path of a folder.
    name: String,
    /// Board whose copy to use.
    board: String,
}

/// `bramble volume start-empty`
#[derive(Args)]
pub struct StartEmpty {
    /// Volume, or absolute path of a folder.
    name: String,
}

pub(super) async fn use_copy(api_client: &ApiClient, asked: &Use) -> anyhow::Result<()> {
    let nodes: Vec<Node> = api_client.get("/nodes").await?;
    let (name, node) = (&asked.name, board(&nodes, &asked.board)?);
    api_client.call(api::use_copy(name, node.id.as_str())).await?;
    println!(
        "{name}: now using the copy on {}; its services move there",
        node.description.hostname
    );
    Ok(())
}

pub(super) async fn start_empty(
    api_client: &ApiClient,
    StartEmpty { name }: &StartEmpty,
) -> anyhow::Result<()> {
    api_client.call(api::start_empty(name)).await?;
    println!(
        "{name}: its services start without its data. If its board or disk returns, the data is kept; to use it \
         again: bramble volume use {name} BOARD"
    );
    Ok(())
}
