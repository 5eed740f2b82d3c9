//! `bramble shutdown`: switches all boards off together.

use crate::question::confirm;
use anyhow::{bail, ensure};
use clap::Args;
use client::ApiClient;
use futures::future::join_all;
use model::api;
use model::{Node, NodeState, Protocol};
use std::path::PathBuf;

pub(crate) const EXAMPLES: &str = "\
Example:
  bramble shutdown

All boards stop their containers, close their volumes and disks, and switch off. Unplug them when their green
lights have stopped blinking. Once they have power again, the cluster and its apps start by themselves.";

/// `bramble shutdown`
#[derive(Args)]
pub struct Shutdown {
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
    /// Socket of the Engine API [default: from DOCKER_HOST, else /run/docker.sock].
    #[arg(long, value_name = "SOCKET")]
    api: Option<PathBuf>,
}

pub(crate) async fn run(arguments: Shutdown) -> anyhow::Result<()> {
    let api_client = ApiClient::find(arguments.api)?;
    let mut nodes: Vec<Node> = api_client.get("/nodes").await?;
    nodes.sort_by(|one, other| one.description.hostname.cmp(&other.description.hostname));
    let mut boards = Vec::new();
    for node in &nodes {
        let name = node.description.hostname.as_str();
        match node.status.state {
            _ if !node.runs_image() => println!("{name} does not run Bramble's image, and stays on"),
            NodeState::Down => println!("{name} does not answer: make sure that it is off"),
            _ if node.protocol() < Protocol::V3 => {
                bail!("{name} runs an older release, so no board was shut down: run poweroff on each board")
            }
            _ => boards.push((name, node.id.as_str())),
        }
    }
    ensure!(!boards.is_empty(), "there is no board to shut down");
    if !arguments.yes {
        let names: Vec<&str> = boards.iter().map(|(name, _)| *name).collect();
        confirm(&format!(
            "Shut down {}? They only start again when their power is reconnected.",
            names.join(", ")
        ))?;
    }
    let answers = join_all(boards.iter().map(|(_, id)| api_client.call(api::shut_down(id)))).await;
    for ((name, _), answer) in boards.iter().zip(&answers) {
        match answer {
            Ok(_) => println!("{name} is shutting down"),
            Err(error) => eprintln!("{name}: {error:#}"),
        }
    }
    ensure!(
        answers.iter().all(Result::is_ok),
        "some boards stay on: run poweroff on them"
    );
    Ok(())
}
