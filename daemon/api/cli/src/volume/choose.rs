//! `bramble volume use` and `bramble volume start-empty`: which copy of a local volume counts.

use super::board;
use clap::Args;
use client::{ApiClient, explain_older_release};
use http::Method;
use model::Node;

pub(super) const EXAMPLES: &str = "\
Examples:
  bramble volume use db board-2            of several boards' volumes db, that of board-2 is the volume
  bramble volume use /srv/media board-2    services and containers find that folder on board-2 from now on
  bramble volume start-empty db            the board with db is lost: its services start with an empty volume

Neither command removes files. The copy that does not count any more stays listed as BOARD/NAME, and
\"bramble volume use\" goes back to it. To go on with a backup: bramble restore --volume db --board board-2";

/// `bramble volume use`
#[derive(Args)]
pub struct Use {
    /// Volume, or absolute path of a folder.
    name: String,
    /// Board whose files count.
    board: String,
}

/// `bramble volume start-empty`
#[derive(Args)]
pub struct StartEmpty {
    /// Volume, or absolute path of a folder.
    name: String,
}

pub(super) async fn use_copy(api_client: &ApiClient, asked: &Use) -> anyhow::Result<()> {
    let nodes: Vec<Node> = api_client.json(Method::GET, "/nodes", None).await?;
    let (name, node) = (&asked.name, board(&nodes, &asked.board)?);
    ask(
        api_client,
        Method::PUT,
        "use",
        &[("name", name), ("node", node.id.as_str())],
    )
    .await?;
    println!(
        "{name}: the files on {} count from now on, and its services go there",
        node.description.hostname
    );
    Ok(())
}

pub(super) async fn start_empty(
    api_client: &ApiClient,
    StartEmpty { name }: &StartEmpty,
) -> anyhow::Result<()> {
    ask(api_client, Method::POST, "start-empty", &[("name", name)]).await?;
    println!(
        "{name}: its services start without its files. If the board returns, the files are kept: bramble volume use {name} BOARD"
    );
    Ok(())
}

async fn ask(
    api_client: &ApiClient,
    method: Method,
    verb: &str,
    query: &[(&str, &str)],
) -> anyhow::Result<()> {
    let query = form_urlencoded::Serializer::new(String::new())
        .extend_pairs(query)
        .finish();
    let asked = api_client
        .ask(method, &format!("/bramble/local-volumes/{verb}?{query}"), None)
        .await;
    asked
        .map(drop)
        .map_err(|error| explain_older_release(error, "the leader", "place tasks by their volumes"))
}
