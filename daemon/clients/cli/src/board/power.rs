//! `bramble board restart` and `off`.

use super::{is_asked, nodes, reachable_id};
use crate::operation::carry_out_until;
use crate::question::confirm;
use clap::Args;
use client::ApiClient;
use management::{BoardAction, Operation, Phase, api};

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

pub(super) async fn run(api_client: &ApiClient, power: &Power, action: BoardAction) -> anyhow::Result<()> {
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
