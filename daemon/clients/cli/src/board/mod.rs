//! `bramble board`: the boards themselves.

mod departure;
mod list;
mod reset;

use crate::no_quorum;
use crate::operation::carry_out_until;
use crate::options::{Noun, Output};
use crate::question::confirm;
use anyhow::Context;
use clap::{Args, Subcommand};
use client::ApiClient;
use management::{BoardAction, Operation, Phase, api};
use model::{Node, NodeState};

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble board                          list the boards
  bramble board identify home-2          its green light blinks
  bramble board restart home-2
  bramble board rename home-2 cellar
  bramble board replace home-3           its card has died: bring its apps back from their backups
  bramble board replace home-3 home-4    home-4 takes its place
  bramble board retire home-1            move everything off, and switch it off for good

A BOARD is a name, or a node's ID. retire, replace and reset show their plan first, and ask.";

/// The commands of `bramble board`.
#[derive(Subcommand)]
pub enum Command {
    /// List the boards.
    #[command(visible_alias = "list")]
    #[command(after_help = "Example:\n  bramble board ls")]
    Ls(Output),
    /// Let a board's green light blink for 30 seconds.
    #[command(after_help = "Example:\n  bramble board identify home-2")]
    Identify(One),
    /// Restart a board, after its services have moved or stopped.
    #[command(after_help = "Example:\n  bramble board restart home-2")]
    Restart(Power),
    /// Switch a board off, after its services have moved or stopped.
    #[command(visible_alias = "switch-off")]
    #[command(after_help = "Example:\n  bramble board off home-2")]
    Off(Power),
    /// Give a board another name. Its apps and backups stay as they are.
    #[command(after_help = "Example:\n  bramble board rename home-2 cellar")]
    Rename(Rename),
    /// Give a board's apps to another board: from their backups, if the board is dead.
    #[command(after_help = departure::REPLACE_EXAMPLES)]
    Replace(departure::Replace),
    /// Move all that a board has to the other boards, and take it out of the cluster.
    #[command(after_help = departure::RETIRE_EXAMPLES)]
    Retire(departure::Retire),
    /// Erase a board's volumes, containers, images and membership.
    #[command(after_help = reset::EXAMPLES)]
    Reset(reset::Reset),
    /// Let a board give up containerd's damaged state, although that costs what bramble status names.
    #[command(after_help = "Example:\n  bramble board repair home-2")]
    Repair(Repair),
}

/// A command that needs only a board.
#[derive(Args)]
pub struct One {
    /// The board.
    #[arg(value_name = "BOARD")]
    board: String,
}

/// `bramble board restart` and `off`
#[derive(Args)]
pub struct Power {
    /// The board.
    #[arg(value_name = "BOARD")]
    board: String,
    /// Move no service first. On the board itself, this needs no quorum.
    #[arg(long)]
    now: bool,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

/// `bramble board rename`
#[derive(Args)]
pub struct Rename {
    /// The board.
    #[arg(value_name = "BOARD")]
    board: String,
    /// Its new name: letters, digits and hyphens.
    name: String,
}

/// `bramble board repair`
#[derive(Args)]
pub struct Repair {
    /// The board.
    #[arg(value_name = "BOARD")]
    board: String,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

pub(crate) async fn run(noun: Noun<Command>) -> anyhow::Result<()> {
    let (command, socket) = noun.resolve(Command::Ls)?;
    let api_client = &socket.client()?;
    match command {
        Command::Ls(output) => list::run(api_client, output).await,
        Command::Identify(One { board }) => {
            api_client
                .call(api::blink(&reachable_id(api_client, &board).await?))
                .await?;
            println!("The green light of {board} blinks for 30 seconds.");
            Ok(())
        }
        Command::Restart(power) => Box::pin(switch(api_client, &power, BoardAction::Restart)).await,
        Command::Off(power) => Box::pin(switch(api_client, &power, BoardAction::SwitchOff)).await,
        Command::Rename(Rename { board, name }) => {
            let node = find(api_client, &board).await?;
            let spec = BoardAction::Rename(name.clone()).on(&node.id);
            Box::pin(crate::operation::carry_out(api_client, &spec)).await?;
            println!(
                "{} is now called {name}, and answers at {name}.local.",
                node.description.hostname
            );
            Ok(())
        }
        Command::Replace(replace) => Box::pin(departure::replace(api_client, replace)).await,
        Command::Retire(retire) => Box::pin(departure::retire(api_client, retire)).await,
        Command::Reset(reset) => Box::pin(reset::run(api_client, reset)).await,
        Command::Repair(Repair { board, yes }) => {
            let id = reachable_id(api_client, &board).await?;
            if !yes {
                confirm(&format!(
                    "Repair {board}? It loses the images and containers' files that bramble status names. Volumes stay."
                ))?;
            }
            api_client.call(api::repair_board(&id)).await?;
            println!(
                "{board} builds containerd's state anew, and fetches its images again: see bramble status."
            );
            Ok(())
        }
    }
}

/// Without a quorum, the error names the missing boards.
async fn nodes(api_client: &ApiClient) -> anyhow::Result<Vec<Node>> {
    let error = match api_client.get("/nodes").await {
        Ok(nodes) => return Ok(nodes),
        Err(error) => error,
    };
    match no_quorum::explain(api_client, &error).await {
        Some(known) => Err(anyhow::anyhow!(no_quorum::advice(&known).join("\n"))),
        None => Err(error.into()),
    }
}

async fn find(api_client: &ApiClient, board: &str) -> anyhow::Result<Node> {
    named(&nodes(api_client).await?, board).cloned()
}

/// Of two nodes with one name, the node that answers.
fn named<'a>(nodes: &'a [Node], board: &str) -> anyhow::Result<&'a Node> {
    Node::named(nodes, board).with_context(|| format!("the cluster has no board {board}: see bramble board"))
}

/// A board's node ID. The board that is asked knows its own without a quorum.
async fn reachable_id(api_client: &ApiClient, board: &str) -> anyhow::Result<String> {
    let own = api_client.call(api::board()).await?;
    if let Some(id) = own.node_id.filter(|id| own.name == board || id == board) {
        return Ok(id);
    }

    let node = find(api_client, board).await?;
    anyhow::ensure!(
        node.status.state != NodeState::Down,
        "{board} does not answer: check its power and network cable"
    );
    Ok(node.id.to_string())
}

async fn is_asked(api_client: &ApiClient, node: &str) -> anyhow::Result<bool> {
    Ok(api_client.call(api::board()).await?.node_id.as_deref() == Some(node))
}

async fn switch(api_client: &ApiClient, power: &Power, action: BoardAction) -> anyhow::Result<()> {
    let (board, restarts) = (&power.board, action == BoardAction::Restart);
    let id = reachable_id(api_client, board).await?;
    if !power.yes && !restarts {
        confirm(&format!(
            "Switch {board} off? Apps with data on it stop, and it only starts again when its power is reconnected."
        ))?;
    }
    let going = match restarts {
        true => format!("{board} is restarting."),
        false => format!("{board} is switching off. Once its green light stays dark, you can unplug it."),
    };

    if power.now {
        api_client
            .call(if restarts {
                api::restart(&id)
            } else {
                api::shut_down(&id)
            })
            .await?;
        println!("{going}");
        return Ok(());
    }

    let nodes = nodes(api_client).await?;
    let own = nodes.iter().find(|node| node.id.as_str() == id);
    let missing = own.and_then(|own| own.missing_for_quorum(nodes.iter()));
    if let Some(missing) = missing.filter(|_| restarts && !power.yes) {
        confirm(&format!(
            "{missing} does not answer, so the cluster has no quorum until {board} is back. Restart it?"
        ))?;
    }

    // Without the only manager, no board can report the end.
    let has_other_manager = nodes
        .iter()
        .any(|node| node.id.as_str() != id && node.has_manager_rights());
    let is_reached: fn(&Operation) -> bool = match has_other_manager && !is_asked(api_client, &id).await? {
        true => |_| false,
        false => |operation| matches!(operation.status.phase, Phase::Restarting | Phase::SwitchingOff),
    };
    let last = Box::pin(carry_out_until(
        api_client,
        &action.on(&id.as_str().into()),
        is_reached,
    ))
    .await?;
    if !last.status.state.has_ended() {
        println!("{going}");
    }
    Ok(())
}
