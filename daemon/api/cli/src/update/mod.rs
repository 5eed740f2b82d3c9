//! `bramble update`: installs an image on all boards of the cluster, one after the other. What comes next is decided by [`step`];
//! [`rollout`] carries it out, by the Engine API. The web page does the same with it.

mod cluster_info;
mod manifest;
mod rollout;
mod send;
mod show;
mod source;
mod step;

pub use rollout::{BoardProgress, Follower, Plan, Rollout};
pub use source::Source;

use anyhow::bail;
use clap::Args;
use client::ApiClient;
use client::Host;
use show::ShowUpdate;
use std::path::PathBuf;

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble update --bundle bramble.raucb --dry-run          show what would be done
  bramble update --bundle bramble.raucb                    update the cluster that this board is in
  bramble update --bundle bramble.raucb --context home.dockercontext
                                                           the same from your own computer
  bramble update --url https://example.org/bramble.raucb   boards read the bundle there

A bundle is a new system for the boards: image/bundle makes it. Servers for --url must support range requests.

Boards are updated one after the other: first workers, then managers, the leader last. The services of a board
move away, if they can. Then it installs the bundle beside the system that runs, and restarts into it. It runs
services again once it is in the cluster and healthy. If it is not, it goes back to its old system by itself.

The first failure ends the update; boards that are done keep the new system. To go on after a failure or an
interruption, run the same command again. A board that was drained before the update stays drained.";

/// `bramble update`
#[derive(Args)]
pub struct Update {
    /// Bundle to install, a file on this computer.
    #[arg(
        long,
        value_name = "FILE",
        required_unless_present = "url",
        conflicts_with = "url"
    )]
    bundle: Option<PathBuf>,
    /// Bundle to install, at an http:// or https:// URL that every board reaches.
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// Cluster to update: a file that `bramble context create` wrote, with the role admin.
    #[arg(long, value_name = "FILE")]
    context: Option<PathBuf>,
    /// Engine API of a manager [default: the one in DOCKER_HOST, else /run/docker.sock].
    #[arg(long, value_name = "HOST")]
    host: Option<String>,
    /// Minutes that each step may take on one board.
    #[arg(long, value_name = "MINUTES", default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..))]
    timeout: u64,
    /// Show what would be done, and do nothing.
    #[arg(long)]
    dry_run: bool,
}

/// Updates the cluster.
///
/// # Errors
/// A board that could not be updated, and the reason.
pub(crate) async fn run(arguments: &Update) -> anyhow::Result<()> {
    let host = Host::find(arguments.context.as_deref(), arguments.host.as_deref())?;
    let is_here = matches!(host, Host::Unix(_));
    let api_client = ApiClient::at(host);
    let source = match (&arguments.url, &arguments.bundle) {
        (Some(url), _) => Source::Url(url.clone()),
        (None, Some(file)) => Source::File(file.clone()),
        (None, None) => bail!("name the bundle: --bundle FILE or --url URL"),
    };
    let (rollout, plan) = Rollout::prepare(&api_client, source.clone(), arguments.timeout).await?;
    println!("{source}: version {} for {}", plan.version, plan.compatible);
    if is_here {
        println!(
            "This command ends when this board itself restarts: give it again then, or the board takes no tasks."
        );
    }
    for warning in &plan.warnings {
        println!("{warning}");
    }
    if arguments.dry_run {
        for (number, (name, version)) in plan.boards.iter().enumerate() {
            println!("{}. {name} from {version}", number + 1);
        }
        return Ok(());
    }
    rollout.finish(&api_client, &mut ShowUpdate::new()).await?;
    println!("all boards run {}", plan.version);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_board_is_not_drained_for_an_update_without_time() {
        let command = Update::augment_args(clap::Command::new("update"));
        for (minutes, is_taken) in [("0", false), ("1", true)] {
            let line = ["update", "--url", "http://x/y", "--timeout", minutes];
            let read = command.clone().try_get_matches_from(line);
            assert_eq!(read.is_ok(), is_taken, "{minutes}");
        }
    }
}
