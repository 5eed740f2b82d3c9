//! `bramble swarm`: the cluster's settings that `docker swarm update` has no flag for, and its keys.

mod keys;
mod report;
pub(crate) mod settings;

use crate::Output;
use clap::{ArgGroup, Subcommand, ValueEnum};
use client::ApiClient;
use model::settings::{ClusterName, NAME, TRUSTED_WORKERS, VOLUME_AFFINITY, VOLUME_DRIVER, Value as _};
use model::{ClusterSpec, TrustedWorkers, VolumeDriver};

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble swarm settings                        list the settings
  bramble swarm settings trusted_workers=none   docker commands work on managers only
  bramble swarm rename our-home                 the page is then at our-home.local
  bramble swarm join-key                        show the join key, and boards that lack it
  bramble swarm lock-out home-3                 after a card is lost: remove the board and replace all keys";

const RENAME_EXAMPLES: &str = "\
Examples:
  bramble swarm rename our-home   the headline of the pages, and their address our-home.local
  bramble swarm settings name=    return to the name on the cards

The name on the cards keeps working, and new boards still join by it. Don't edit it.";

const UPDATE_EXAMPLES: &str = "\
Examples:
  bramble swarm update --trusted-workers none       docker commands work on managers only
  bramble swarm update --trusted-workers join-key   also on workers with the join key (the default)
  bramble swarm update --trusted-workers all        also on workers that joined with a token
  bramble swarm update --volume-driver replicated   new volumes are replicated to two boards
  bramble swarm update --volume-affinity false      tasks may start without their data, as in Swarm

Anyone who can use the docker command on a trusted worker has full access to the cluster.";

/// Subcommands of `bramble swarm`.
#[derive(Subcommand)]
pub enum Swarm {
    /// An older form of bramble swarm settings.
    #[command(
        hide = true,
        after_help = UPDATE_EXAMPLES,
        override_usage = "bramble swarm update <OPTIONS>",
        group = ArgGroup::new("settings").required(true).multiple(true).args(["trusted_workers", "volume_driver", "volume_affinity"]),
    )]
    Update {
        /// Workers on which docker commands work for the whole cluster, as on managers.
        #[arg(long, value_enum, value_name = "WORKERS")]
        trusted_workers: Option<Trusted>,
        /// Default driver of new volumes.
        #[arg(long, value_enum, value_name = "DRIVER")]
        volume_driver: Option<Driver>,
        /// Whether tasks stay with their local volumes, for services without the label bramble.volume_affinity.
        #[arg(long, value_name = "BOOL")]
        volume_affinity: Option<bool>,
    },
    /// List or change the settings of the cluster.
    #[command(after_help = settings::EXAMPLES)]
    Settings {
        /// Settings to change together.
        #[arg(value_name = "NAME=VALUE", value_parser = settings::assignment)]
        changes: Vec<(&'static str, String)>,
        #[command(flatten)]
        output: Output,
    },
    /// Give the cluster another name.
    #[command(after_help = RENAME_EXAMPLES)]
    Rename {
        /// The new name.
        #[arg(value_parser = cluster_name)]
        name: ClusterName,
    },
    /// Show or replace the join key, and list boards that lack the newest keys.
    #[command(after_help = keys::JOIN_KEY_EXAMPLES)]
    JoinKey(keys::JoinKey),
    /// Lock out a lost card: remove its board, and replace all keys that give access to the cluster.
    #[command(after_help = keys::LOCK_OUT_EXAMPLES)]
    LockOut(keys::LockOut),
}

/// Workers that serve requests for the whole cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Trusted {
    /// All workers.
    All,
    /// Workers that joined with the join key.
    JoinKey,
    /// No worker.
    None,
}

impl From<Trusted> for TrustedWorkers {
    fn from(trusted: Trusted) -> Self {
        match trusted {
            Trusted::All => Self::All,
            Trusted::JoinKey => Self::JoinKey,
            Trusted::None => Self::None,
        }
    }
}

/// Drivers of volumes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Driver {
    /// Files on one board.
    Local,
    /// Files on two boards.
    Replicated,
}

impl From<Driver> for VolumeDriver {
    fn from(driver: Driver) -> Self {
        match driver {
            Driver::Local => Self::Local,
            Driver::Replicated => Self::Replicated,
        }
    }
}

pub(crate) async fn run(command: Swarm, api_client: &ApiClient) -> anyhow::Result<()> {
    match command {
        Swarm::Update {
            trusted_workers,
            volume_driver,
            volume_affinity,
        } => update(api_client, trusted_workers, volume_driver, volume_affinity).await,
        Swarm::Settings { changes, output } => settings::run(api_client, &changes, output).await,
        Swarm::Rename { name } => rename(api_client, &name).await,
        Swarm::JoinKey(asked) => keys::join_key(api_client, &asked).await,
        Swarm::LockOut(asked) => keys::lock_out(api_client, &asked).await,
    }
}

fn cluster_name(text: &str) -> Result<ClusterName, String> {
    ClusterName::parse(text).ok_or_else(|| format!("must be {}", ClusterName::ALLOWED))
}

async fn rename(api_client: &ApiClient, name: &ClusterName) -> anyhow::Result<()> {
    settings::set(api_client, &[(NAME.label, &name.0)]).await?;
    println!(
        "The cluster is now {name}.local. The name on the cards keeps working, and boards still join by it."
    );
    Ok(())
}

async fn update(
    api_client: &ApiClient,
    trusted_workers: Option<Trusted>,
    volume_driver: Option<Driver>,
    volume_affinity: Option<bool>,
) -> anyhow::Result<()> {
    let set = |spec: &mut ClusterSpec| {
        if let Some(trusted) = trusted_workers {
            TRUSTED_WORKERS.set(spec, Some(trusted.into()));
        }
        if let Some(driver) = volume_driver {
            VOLUME_DRIVER.set(spec, Some(driver.into()));
        }
        if volume_affinity.is_some() {
            VOLUME_AFFINITY.set(spec, volume_affinity);
        }
    };
    api_client.change("/swarm", set).await?;
    println!("Swarm updated.");
    Ok(())
}
