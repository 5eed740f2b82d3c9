//! `bramble update`: installs an image on all boards of the cluster, one at a time.

mod show;

use crate::options::Socket;
use clap::{ArgGroup, Args};
use client::{ApiClient, Prompts};
use model::AppUpdateMode;
use show::ShowUpdate;
use std::path::PathBuf;
use workflows::update::{Options, Rollout, Source, latest_release, release_policy};

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble update --latest --dry-run                        show the latest release, and the plan
  bramble update --latest                                  install the latest release
  bramble update --releases auto --window 'Sun 03:00-05:00 Europe/Berlin'
                                                           install new releases by themselves
  bramble update --bundle bramble.raucb                    update the cluster that this board is in
  bramble update --bundle bramble.raucb --context home.dockercontext
                                                           the same from your own computer
  bramble update --url https://example.org/bramble.raucb   one board downloads the bundle from the URL

A bundle is a system image for the boards: a release's, or one from image/bundle. The server for --url must
support range requests. The command must reach a manager, with the role admin.

All boards first write the bundle next to their running system. Then they restart one at a time: workers,
managers, the leader last. Each board is drained for that, and runs services again once it has rejoined the
cluster and is healthy. Otherwise it rolls back to its old system automatically. Machines that do not run
Bramble's image are named and skipped.

The managers carry on if this command ends. The first failure stops the update; boards that are already
updated keep the new system. To resume, run the same command again.";

const USAGE: &str = "\
bramble update [OPTIONS] <--latest|--bundle <FILE>|--url <URL>>
       bramble update [--releases <MODE>] [--window <WINDOW>] [--releases-url <URL>]";

/// `bramble update`
#[derive(Args)]
#[command(override_usage = USAGE)]
#[command(group(ArgGroup::new("source").args(["bundle", "url", "latest"]).conflicts_with("settings")))]
#[command(group(ArgGroup::new("settings").args(["releases", "window", "releases_url"]).multiple(true)))]
#[command(group(ArgGroup::new("task").args(["bundle", "url", "latest", "releases", "window", "releases_url"]).multiple(true).required(true)))]
pub struct Update {
    /// Bundle to install, a file on this computer.
    #[arg(long, value_name = "FILE")]
    bundle: Option<PathBuf>,
    /// Bundle to install, at an http:// or https:// URL that the boards can reach.
    #[arg(long, value_name = "URL")]
    url: Option<String>,
    /// Install the latest release.
    #[arg(long)]
    latest: bool,
    /// Install the bundle even if it is older than a board's system.
    #[arg(long, conflicts_with = "settings")]
    allow_older: bool,
    /// What to do about new releases: off, notify or auto [default: notify].
    #[arg(long, value_name = "MODE", value_parser = ["off", "notify", "auto"], hide_possible_values = true)]
    releases: Option<String>,
    /// Times at which an automatic update may begin [default: 03:00-05:00 UTC].
    #[arg(long)]
    window: Option<String>,
    /// URL of the latest release's bundle; "" for the one that the boards' image names.
    #[arg(long, value_name = "URL")]
    releases_url: Option<String>,
    #[command(flatten)]
    socket: Socket,
    /// The older form of `--api`.
    #[arg(long, hide = true, conflicts_with = "api")]
    host: Option<String>,
    /// Timeout for each step on one board, in minutes.
    #[arg(long, value_name = "MINUTES", default_value_t = management::UPDATE_STEP_MINUTES, value_parser = clap::value_parser!(u64).range(1..))]
    timeout: u64,
    /// Show what would be done, without changing anything.
    #[arg(long, conflicts_with = "settings")]
    dry_run: bool,
}

/// Updates the cluster.
///
/// # Errors
/// A board that could not be updated, and the reason.
pub(crate) async fn run(arguments: &Update) -> anyhow::Result<()> {
    let mut choice = arguments.socket.choice();
    choice.host = arguments.host.clone().or(choice.host);
    let api_client = ApiClient::of_any_release(choice.open(Prompts::Allowed)?);
    let source = match (&arguments.url, &arguments.bundle) {
        (Some(url), _) => Source::Url(url.clone()),
        (None, Some(file)) => Source::File(file.clone()),
        (None, None) if arguments.latest => latest_release(&api_client).await?,
        (None, None) => return set_policy(&api_client, arguments).await,
    };
    let options = Options {
        minutes: arguments.timeout,
        allow_older: arguments.allow_older,
    };
    let (rollout, plan) = Rollout::prepare(&api_client, source.clone(), options).await?;
    println!("{source}: version {} for {}", plan.version, plan.compatible);
    if api_client.is_local() && !rollout.is_operation() {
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
    if !plan.boards.is_empty() || plan.is_unfinished {
        Box::pin(rollout.finish(&api_client, &mut ShowUpdate::new())).await?;
    }
    let other = if plan.skipped.is_empty() { "" } else { "other " };
    for sentence in &plan.skipped {
        println!("{sentence}");
    }
    println!("all {other}boards run {}", plan.version);
    if matches!(source, Source::OnTheWay(_)) {
        println!("The managers continue with the next release: see bramble operation ls");
    }
    Ok(())
}

async fn set_policy(api_client: &ApiClient, arguments: &Update) -> anyhow::Result<()> {
    let given = [
        (model::settings::RELEASES.label, &arguments.releases),
        (model::settings::RELEASES_WINDOW.label, &arguments.window),
        (model::settings::RELEASES_URL.label, &arguments.releases_url),
    ];
    let labels: Vec<(&str, &str)> = given
        .iter()
        .filter_map(|(name, value)| Some((*name, value.as_deref()?)))
        .collect();
    crate::swarm::settings::set(api_client, &labels).await?;
    let policy = release_policy(api_client).await?;
    match (policy.mode, &policy.url) {
        (AppUpdateMode::Off, _) => println!("The cluster does not look for new releases."),
        (_, None) => {
            println!("The boards' image names no source of releases: set one with --releases-url URL.")
        }
        (AppUpdateMode::Notify, Some(url)) => {
            println!("The cluster looks at {url} daily, and tells you of a new release.")
        }
        (AppUpdateMode::Auto, Some(url)) => println!(
            "The cluster looks at {url} daily, and installs a new release in the window {}.",
            policy.window
        ),
    }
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
