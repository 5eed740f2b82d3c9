//! `bramble board`: the boards themselves.

mod adopt;
mod clock;
mod departure;
mod list;
mod move_system;
mod power;
mod reset;
mod settings;

use crate::no_quorum;
use crate::options::{Noun, Output};
use crate::question::confirm;
use anyhow::Context;
use clap::{Args, Subcommand};
use client::ApiClient;
use management::{BoardAction, api};
use model::{Node, NodeState};

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble board                          list the boards
  bramble board adopt bramble-4f2a9c     take in the board of this name, which asks to join
  bramble board settings                 SSH keys, Wi-Fi, overlays and more, for all boards or one
  bramble board identify home-2          its green light blinks
  bramble board restart home-2
  bramble board rename home-2 cellar
  bramble board move-system home-2 sda   from its card to an SSD, or to a new card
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
    /// Take in a new board that asks to join.
    #[command(after_help = adopt::EXAMPLES)]
    Adopt(adopt::Adopt),
    /// Show or change the boards' settings: SSH keys, Wi-Fi, addresses, overlays and more.
    #[command(after_help = settings::EXAMPLES)]
    Settings(settings::Settings),
    /// Let a board's green light blink for 30 seconds.
    #[command(after_help = "Example:\n  bramble board identify home-2")]
    Identify(One),
    /// Restart a board, after its services have moved or stopped.
    #[command(after_help = "Example:\n  bramble board restart home-2")]
    Restart(power::Power),
    /// Switch a board off, after its services have moved or stopped.
    #[command(visible_alias = "switch-off")]
    #[command(after_help = "Example:\n  bramble board off home-2")]
    Off(power::Power),
    /// Give a board another name. Its apps and backups stay as they are.
    #[command(after_help = "Example:\n  bramble board rename home-2 cellar")]
    Rename(Rename),
    /// Move a board's system and data to an SSD, or to a new card in a USB reader.
    #[command(after_help = move_system::EXAMPLES)]
    MoveSystem(move_system::MoveSystem),
    /// Give a board's apps to another board: from their backups, if the board is dead.
    #[command(after_help = departure::REPLACE_EXAMPLES)]
    Replace(departure::Replace),
    /// Move all that a board has to the other boards, and take it out of the cluster.
    #[command(after_help = departure::RETIRE_EXAMPLES)]
    Retire(departure::Retire),
    /// Erase a board's volumes, containers, images and membership.
    #[command(after_help = reset::EXAMPLES)]
    Reset(reset::Reset),
    /// Set the clocks of boards that reach no time server.
    #[command(after_help = clock::EXAMPLES)]
    SetClock(clock::SetClock),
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
        Command::Adopt(asked) => Box::pin(adopt::run(api_client, asked)).await,
        Command::Settings(asked) => Box::pin(settings::run(api_client, asked)).await,
        Command::Identify(one) => identify(api_client, one).await,
        Command::Restart(asked) => Box::pin(power::run(api_client, &asked, BoardAction::Restart)).await,
        Command::Off(asked) => Box::pin(power::run(api_client, &asked, BoardAction::SwitchOff)).await,
        Command::Rename(asked) => Box::pin(rename(api_client, asked)).await,
        Command::MoveSystem(asked) => Box::pin(move_system::run(api_client, asked)).await,
        Command::Replace(replace) => Box::pin(departure::replace(api_client, replace)).await,
        Command::Retire(retire) => Box::pin(departure::retire(api_client, retire)).await,
        Command::Reset(reset) => Box::pin(reset::run(api_client, reset)).await,
        Command::SetClock(asked) => clock::run(api_client, asked).await,
        Command::Repair(asked) => repair(api_client, asked).await,
    }
}

async fn identify(api_client: &ApiClient, One { board }: One) -> anyhow::Result<()> {
    let id = reachable_id(api_client, &board).await?;
    api_client.call(api::blink(&id)).await?;
    println!("The green light of {board} blinks for 30 seconds.");
    Ok(())
}

async fn rename(api_client: &ApiClient, Rename { board, name }: Rename) -> anyhow::Result<()> {
    let node = find(api_client, &board).await?;
    let spec = BoardAction::Rename(name.clone()).on(&node.id);
    Box::pin(crate::operation::carry_out(api_client, &spec)).await?;

    let former = &node.description.hostname;
    println!("{former} is now called {name}, and answers at {name}.local.");
    Ok(())
}

async fn repair(api_client: &ApiClient, Repair { board, yes }: Repair) -> anyhow::Result<()> {
    let id = reachable_id(api_client, &board).await?;
    if !yes {
        confirm(&format!(
            "Repair {board}? It loses the images and containers' files that bramble status names. Volumes stay."
        ))?;
    }

    api_client.call(api::repair_board(&id)).await?;
    println!("{board} builds containerd's state anew, and fetches its images again: see bramble status.");
    Ok(())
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
