//! `bramble board retire` and `replace`: show the leader's plan, ask, and follow the operation.

use super::{is_asked, named};
use crate::operation::carry_out_until;
use crate::question::confirm;
use crate::terminal::show_progress;
use anyhow::{bail, ensure};
use clap::Args;
use client::ApiClient;
use management::{DeparturePlan, Operation, Phase, api};
use model::{Node, NodeState, Notice};
use std::time::Duration;

/// A second apart. A leader waits about 40 seconds for its boards.
const CONNECT_POLLS: usize = 90;

pub(super) const RETIRE_EXAMPLES: &str = "\
Examples:
  bramble board retire home-1 --dry-run
  bramble board retire home-1

Its volumes, containers, images and backups move to the other boards, also those of stopped apps, and
constraints that name it follow. It then leaves the cluster, erases the cluster's keys, and switches off.
If anything can't move, nothing does.";

pub(super) const REPLACE_EXAMPLES: &str = "\
Examples:
  bramble board replace home-3           to the same board with a new card, or else to the other boards
  bramble board replace home-3 home-4

The apps of a dead board continue from their last backups, and the cluster forgets the board. A board that
works is retired with its present data. The new board gets its labels.";

/// `bramble board retire`
#[derive(Args)]
pub struct Retire {
    /// The board.
    #[arg(value_name = "BOARD")]
    board: String,
    #[command(flatten)]
    options: Options,
}

/// `bramble board replace`
#[derive(Args)]
pub struct Replace {
    /// The old board.
    #[arg(value_name = "BOARD")]
    board: String,
    /// The board that takes its place.
    #[arg(value_name = "BOARD")]
    successor: Option<String>,
    #[command(flatten)]
    options: Options,
}

#[derive(Args)]
struct Options {
    /// The other boards have the folders that its services mount, with the same files.
    #[arg(long)]
    same_folders: bool,
    /// Go on without the files that the plan says are out of reach. They stay where they are.
    #[arg(long)]
    leave_files: bool,
    /// Show the plan, and change nothing.
    #[arg(long, group = "mode")]
    dry_run: bool,
    /// Print the plan as JSON, and change nothing.
    #[arg(long, group = "mode")]
    json: bool,
    /// Do not ask for confirmation.
    #[arg(long, group = "mode")]
    yes: bool,
}

pub(super) async fn retire(api_client: &ApiClient, Retire { board, options }: Retire) -> anyhow::Result<()> {
    let nodes = known_nodes(api_client).await?;
    let node = named(&nodes, &board)?;
    let plan = plan(api_client, node, None, &options).await?;
    ensure!(
        !plan.is_dead,
        "{board} does not answer, so nothing can move: switch it on. If it is dead, its apps can continue from their backups: \
         bramble board replace {board}"
    );
    Box::pin(agree(api_client, node, &plan, &options)).await
}

pub(super) async fn replace(api_client: &ApiClient, asked: Replace) -> anyhow::Result<()> {
    let Replace {
        board,
        successor,
        options,
    } = asked;
    let nodes = known_nodes(api_client).await?;
    // A board with a new card has two nodes of its name.
    let is_dead = |node: &&Node| node.status.state == NodeState::Down && node.description.hostname == board;
    let dead = nodes
        .iter()
        .filter(is_dead)
        .min_by_key(|node| node.meta.created_at);
    let node = dead.map_or_else(|| named(&nodes, &board), Ok)?;
    let successor = successor.map(|name| named(&nodes, &name)).transpose()?;

    let plan = plan(api_client, node, successor, &options).await?;
    ensure!(
        plan.is_dead || successor.is_some(),
        "{board} works: name the board that takes its place (bramble board replace {board} BOARD), or retire it \
         (bramble board retire {board})"
    );
    Box::pin(agree(api_client, node, &plan, &options)).await
}

/// The nodes, once the leader knows which are down. After a takeover or an election, it first gives them time to connect.
async fn known_nodes(api_client: &ApiClient) -> anyhow::Result<Vec<Node>> {
    for _ in 0..CONNECT_POLLS {
        let nodes = super::nodes(api_client).await?;
        let Some(unknown) = nodes.iter().find(|node| node.status.state == NodeState::Unknown) else {
            show_progress("");
            return Ok(nodes);
        };
        show_progress(&format!(
            "waiting to see whether {} answers",
            unknown.description.hostname
        ));
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    show_progress("");
    super::nodes(api_client).await
}

async fn plan(
    api_client: &ApiClient,
    node: &Node,
    successor: Option<&Node>,
    options: &Options,
) -> anyhow::Result<DeparturePlan> {
    let successor = successor.map(|node| node.id.as_str());
    let call = api::plan_departure(
        node.id.as_str(),
        successor,
        options.same_folders,
        options.leave_files,
    );
    match api_client.call(call).await {
        Err(error) if client::is_missing(&error) => {
            bail!("the leader runs an older release: update the boards to 0.5.0 first (bramble update)")
        }
        plan => Ok(plan?),
    }
}

async fn agree(
    api_client: &ApiClient,
    node: &Node,
    plan: &DeparturePlan,
    options: &Options,
) -> anyhow::Result<()> {
    if options.json {
        return crate::print_json(plan);
    }
    let name = &node.description.hostname;
    print!("{}", present(plan));
    ensure!(
        plan.is_ready(),
        "{name} can't leave the cluster yet, and nothing was changed"
    );
    if options.dry_run {
        return Ok(());
    }

    if !options.yes {
        confirm(&match plan.is_dead {
            true => format!("Is the old {name} gone for good, and shall its apps come back like this?"),
            false => format!("Retire {name}?"),
        })?;
    }
    let is_reached: fn(&Operation) -> bool = match is_asked(api_client, node.id.as_str()).await? {
        true => |operation| operation.status.phase == Phase::Removing,
        false => |_| false,
    };
    let last = Box::pin(carry_out_until(api_client, &plan.operation, is_reached)).await?;
    if !last.status.state.has_ended() {
        println!("{}", management::RETIRED);
    }
    Ok(())
}

fn present(plan: &DeparturePlan) -> String {
    let ready = |all| if plan.is_ready() { all } else { &[][..] };
    [
        section("The plan:", ready(&plan.steps)),
        section("The cluster goes on without:", ready(&plan.losses)),
        section("In the way:", &plan.obstacles),
        section(
            "Copy these folders to the same paths on the new board, and add --same-folders:",
            &plan.folders,
        ),
        section(
            "Out of reach; to go on without these files, add --leave-files:",
            &plan.stuck,
        ),
    ]
    .concat()
}

/// A title with its list; empty if the list is.
pub(super) fn section(title: &str, lines: &[Notice]) -> String {
    let lines: String = lines
        .iter()
        .map(|line| format!("  {}\n", line.text.replace(char::is_control, " ")))
        .collect();
    match lines.is_empty() {
        true => lines,
        false => format!("{title}\n{lines}"),
    }
}
