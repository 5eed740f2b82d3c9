//! `bramble board move-system`

use super::departure::section;
use super::{is_asked, named, nodes};
use crate::disk;
use crate::operation::carry_out_until;
use anyhow::{bail, ensure};
use clap::Args;
use client::ApiClient;
use management::{BoardAction, Operation, Phase, api};
use model::{NodeState, Protocol};

pub(super) const EXAMPLES: &str = "\
Examples:
  bramble disk ls                                  find the device of the SSD, or of a card in a USB reader
  bramble board move-system home-2 nvme0n1 --dry-run
  bramble board move-system home-2 sda

The disk is erased. The board stays the same node, and its apps stop only for the last changes and the
restart. The move can be cancelled until that restart.";

/// `bramble board move-system`
#[derive(Args)]
pub struct MoveSystem {
    /// The board.
    #[arg(value_name = "BOARD")]
    board: String,
    /// The disk, as bramble disk ls names it.
    device: String,
    /// Show the plan, and change nothing.
    #[arg(long, group = "mode")]
    dry_run: bool,
    /// Erase without a prompt, if the disk still has this code. The plan shows the code.
    #[arg(long, value_name = "CODE", group = "mode")]
    erase: Option<String>,
}

pub(super) async fn run(api_client: &ApiClient, asked: MoveSystem) -> anyhow::Result<()> {
    let (board, nodes) = (&asked.board, nodes(api_client).await?);
    let node = named(&nodes, board)?;
    ensure!(
        node.status.state != NodeState::Down,
        "{board} does not answer: check its power and network cable"
    );
    ensure!(
        node.protocol() >= Protocol::V5,
        "{board} runs an older release: update it to 0.5.0 first (bramble update)"
    );

    let device = asked.device.trim_start_matches("/dev/");
    ensure!(
        !device.is_empty(),
        "name a disk of {board}, such as sda: see bramble disk ls"
    );
    let plan = api_client
        .call(api::plan_system_move(node.id.as_str(), device))
        .await?;
    if let Some(refusal) = &plan.refusal {
        bail!("{refusal}");
    }
    print!("{}", section("The plan:", &plan.steps));

    let mut target = plan.target();
    if asked.dry_run {
        print!("{}", disk::warning(&plan.disk, &target.consent));
        return Ok(());
    }
    match asked.erase {
        Some(code) => target.consent = code,
        None => disk::confirm(&plan.disk, &target.consent)?,
    }

    // Without the only manager, no board can report the end.
    let has_other_manager = nodes
        .iter()
        .any(|other| other.id != node.id && other.has_manager_rights());
    let is_reached: fn(&Operation) -> bool =
        if has_other_manager && !is_asked(api_client, node.id.as_str()).await? {
            |_| false
        } else {
            |operation| operation.status.phase == Phase::Restarting
        };
    let spec = BoardAction::MoveSystem(target).on(&node.id);
    let last = Box::pin(carry_out_until(api_client, &spec, is_reached)).await?;
    if !last.status.state.has_ended() {
        println!(
            "{board} is restarting, and copies the last changes. When it is back: bramble operation follow {}",
            last.id
        );
    }
    Ok(())
}
