//! `bramble takeover`: the standby continues without the only manager, or a manager without its quorum.

use crate::Socket;
use crate::question::confirm;
use anyhow::bail;
use clap::Args;
use management::api;
use model::TakeoverStatus;

pub const EXAMPLES: &str = "\
Examples:
  bramble takeover --dry-run    show what would continue on this board, and what would stay behind
  bramble takeover              show the same, ask, and take over

Run it on the standby: the second of two boards, which keeps a copy of the manager's store. Switch the
manager off first. If the manager returns, it joins as the new standby.

If most managers of a larger cluster are gone for good, run it on one of the managers that are left.";

/// `bramble takeover`
#[derive(Args)]
pub struct Takeover {
    /// Only show what a takeover would do.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation, also if this board may be out of date.
    #[arg(long)]
    yes: bool,
    /// Take over although another machine answers at the manager's address.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    socket: Socket,
}

pub async fn run(asked: Takeover) -> anyhow::Result<()> {
    let api_client = asked.socket.client()?;
    let status = api_client.call(api::takeover_status()).await?;
    let only_shows = asked.dry_run && status.standby;
    if let Some(obstacle) = status.obstacle(asked.force, true).filter(|_| !only_shows) {
        bail!(obstacle);
    }
    println!("{}", consequences(&status));
    if asked.dry_run {
        return Ok(());
    }
    println!("{}", status.pledge());
    if !asked.yes {
        let verb = if status.missing.len() > 1 { "Are" } else { "Is" };
        confirm(&format!("{verb} {} switched off?", status.manager))?;
    }
    eprintln!("Taking over …");
    api_client
        .call(api::take_over(asked.force, !status.outdated.is_empty()))
        .await?;

    println!("This board is the manager, and starts the services.");
    if status.standby {
        println!(
            "If {0} returns, it joins as the standby. If it is gone for good: bramble board replace {0}",
            status.manager
        );
        return Ok(());
    }
    println!("To continue the apps of the missing boards from their backups, and remove those boards:");
    for name in &status.missing {
        println!("  bramble board replace {name}");
    }
    Ok(())
}

/// Describes what continues, and what does not.
fn consequences(status: &TakeoverStatus) -> String {
    let manager = &status.manager;
    let mut lines = vec![if status.standby {
        format!("This board is the standby of {manager}.")
    } else {
        format!("This board would continue as the only manager, without {manager}.")
    }];
    if let Some(last) = status.last_contact {
        let last = last.strftime("%Y-%m-%d %H:%M:%S UTC");
        lines.push(format!(
            "It has the cluster's state as of their last contact, at {last}."
        ));
    }
    if !status.volumes.is_empty() {
        lines.push(format!(
            "Replicated volumes that continue: {}",
            status.volumes.join(", ")
        ));
    }
    if !status.left_behind.is_empty() {
        let names = status.left_behind.join(", ");
        let them = if status.missing.len() > 1 { "them" } else { "it" };
        lines.push(format!(
            "Volumes that stay on {manager}, and whose services wait for {them}: {names}"
        ));
    }
    lines.push(format!("Standalone containers on {manager} stay there."));
    lines.extend(
        status
            .outdated
            .iter()
            .map(|sentence| format!("Warning: {sentence}")),
    );
    lines.join("\n")
}
