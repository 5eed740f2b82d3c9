//! `bramble restore`: what was set aside on this board, and how it comes back. With `--volume` or `--lost`, volumes come back from a backup.
//!
//! The first works on the state folder, so also while the daemon does not run. One that runs gets a signal to start anew; containers go on
//! meanwhile.

use crate::restore_cluster;
use anyhow::Context as _;
use clap::Args;
use cli::backup::{self, RestoreVolume, S3Options};
use client::ApiClient;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use node::settings::{Config, Sources};
use node::statedir::set_aside;
use serde::Deserialize;
use std::path::PathBuf;

pub const EXAMPLES: &str = "\
Examples:
  bramble restore --volume db                  restore the last backup of a volume that is gone
  bramble restore --volume db --as db-old      restore it beside the volume that is there
  bramble restore --volume db --replace        restore it in place of the volume that is there
  bramble restore --volume db --board home-2   its board is lost: its services go on from the backup
  bramble restore --volume db --as db-old --snapshot 1a2b3c4d
                                               restore an older backup, which bramble backup ls lists
  bramble restore --volume db --file data/app.conf > app.conf
                                               restore one file
  bramble restore --lost                       restore replicated volumes whose boards are all lost
  bramble restore --cluster /mnt/usb/backups   all cards are lost: restore the cluster on the first new one
  bramble restore --cluster sftp:me@nas:/home/backups
                                               the same from a server
  bramble restore                              list the memberships that this board has set aside
  bramble restore 2026-12-21-copy              make this board that node again
  bramble restore --delete 2026-12-21-copy     delete one for good

Use --cluster on a board with a new card, while the others are off. It becomes the first board of the cluster
again, with all local volumes. Then switch on the others.

A membership is a node's certificate and keys, and on a manager the cluster's services, secrets and configs,
without volumes and images. A board sets it aside when its card is a copy of the card in another board that is
on, when the node was removed from the cluster, and when it gives up an unused cluster for that of other
boards. A node that was removed has to join again by docker swarm join. The last 5 are kept. Stores that a
manager has set aside are listed too, and can only be deleted: the other managers have gone on without them.";

/// `bramble restore`
#[derive(Args)]
pub struct Arguments {
    /// Membership to restore; without it, all are listed.
    #[arg(conflicts_with = "volume")]
    name: Option<String>,
    /// Delete it instead of restoring it.
    #[arg(long, requires = "name")]
    delete: bool,
    /// State folder of the daemon [default: that of the daemon that runs, else of the settings].
    #[arg(long, value_name = "FOLDER")]
    state_dir: Option<PathBuf>,
    /// Place of the backups from which to restore the whole cluster, as for bramble backup init.
    #[arg(long, value_name = "PLACE", conflicts_with_all = ["name", "volume"])]
    cluster: Option<String>,
    /// Volume to leave out, as this board has no room for it. May be given more than once.
    #[arg(long, value_name = "VOLUME", requires = "cluster")]
    without: Vec<String>,
    #[command(flatten)]
    s3: S3Options,
    #[command(flatten)]
    volume: RestoreVolume,
}

/// Carries out the command.
///
/// # Errors
/// An explanation for the person who asked.
pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    if arguments.volume.is_asked() {
        return backup::restore(&arguments.volume);
    }
    let daemon = Daemon::find();
    let state = match (&arguments.state_dir, &daemon) {
        (Some(folder), _) => folder.clone(),
        (None, Some(daemon)) => daemon.state.clone(),
        (None, None) => Config::read(&Sources::default())?.node.state_dir,
    };
    let name = match (&arguments.name, &arguments.cluster) {
        (_, Some(place)) => {
            let daemon = daemon
                .as_ref()
                .context("the daemon does not answer: it has to run, as it restores the volumes")?;
            &restore_cluster::prepare(place, &arguments.s3, &arguments.without, &state, &daemon.board)?
        }
        (Some(name), None) => name,
        (None, None) => {
            let (all, stores) = (set_aside::list(&state)?, set_aside::stores(&state));
            print!("{}", set_aside::listed(&all, &stores));
            return Ok(());
        }
    };
    if arguments.delete {
        set_aside::remove(&state, name)?;
        println!("{name} is removed");
        return Ok(());
    }
    set_aside::request_restore(&state, name)?;
    match daemon.filter(|daemon| daemon.state == state) {
        Some(daemon) => {
            kill(Pid::from_raw(daemon.process), Signal::SIGUSR1).context("telling the daemon")?;
            println!("{name} comes back now: the daemon starts anew");
        }
        None => println!("{name} comes back when the daemon starts"),
    }
    Ok(())
}

/// The daemon that runs on this board.
struct Daemon {
    process: i32,
    state: PathBuf,
    /// The board's name.
    board: String,
}

impl Daemon {
    /// Asks at the Engine API's socket.
    fn find() -> Option<Self> {
        #[derive(Deserialize)]
        #[serde(rename_all = "PascalCase")]
        struct Info {
            docker_root_dir: PathBuf,
            name: String,
        }
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .ok()?;
        runtime.block_on(async {
            let api_client = ApiClient::new(client::socket());
            let info: Info = api_client.json(http::Method::GET, "/info", None).await.ok()?;
            Some(Self {
                process: api_client.process().await.ok()?,
                state: info.docker_root_dir,
                board: info.name,
            })
        })
    }
}
