//! `bramble update`: installs an image on all boards of the cluster, one at a time.

mod show;

use anyhow::bail;
use clap::Args;
use client::ApiClient;
use client::Host;
use show::ShowUpdate;
use std::path::PathBuf;
use workflows::update::{Rollout, Source};

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble update --bundle bramble.raucb --dry-run          show what would be done
  bramble update --bundle bramble.raucb                    update the cluster that this board is in
  bramble update --bundle bramble.raucb --context home.dockercontext
                                                           the same from your own computer
  bramble update --url https://example.org/bramble.raucb   boards download the bundle from the URL

A bundle is a system image for the boards, built by image/bundle. The server for --url must support range
requests.

Boards are updated one at a time: first workers, then managers, the leader last. Each board is drained,
installs the bundle next to its running system, and reboots into the new system. It runs services again once
it has rejoined the cluster and is healthy. Otherwise it rolls back to its old system automatically.
Machines that do not run Bramble's image are named and skipped.

The first failure stops the update; boards that are already updated keep the new system. To resume after a
failure or an interruption, run the same command again. A board that was drained before stays drained.";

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
    /// Bundle to install, at an http:// or https:// URL that every board can reach.
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// Cluster to update: a file from `bramble context create`, with the admin role.
    #[arg(long, value_name = "FILE")]
    context: Option<PathBuf>,
    /// Engine API of a manager [default: the one in DOCKER_HOST, else /run/docker.sock].
    #[arg(long, value_name = "HOST")]
    host: Option<String>,
    /// Timeout for each step on one board, in minutes.
    #[arg(long, value_name = "MINUTES", default_value_t = 30, value_parser = clap::value_parser!(u64).range(1..))]
    timeout: u64,
    /// Show what would be done, without changing anything.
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
        (None, None) => bail!("specify the bundle with --bundle FILE or --url URL"),
    };
    let (rollout, plan) = Rollout::prepare(&api_client, source.clone(), arguments.timeout).await?;
    println!("{source}: version {} for {}", plan.version, plan.compatible);
    if is_here {
        println!(
            "This command exits when this board reboots. Run it again then, or the board stays drained and \
             takes no tasks."
        );
    }
    for warning in plan.warnings.iter().chain(&plan.skipped) {
        println!("{warning}");
    }
    if arguments.dry_run {
        for (number, (name, version)) in plan.boards.iter().enumerate() {
            println!("{}. {name} from {version}", number + 1);
        }
        return Ok(());
    }
    rollout.finish(&api_client, &mut ShowUpdate::new()).await?;
    let other = if plan.skipped.is_empty() { "" } else { "other " };
    for sentence in &plan.skipped {
        println!("{sentence}");
    }
    println!("all {other}boards run {}", plan.version);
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
