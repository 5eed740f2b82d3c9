//! `bramble restore`: lists and restores the memberships that this board has set aside. With other options, restores volumes, an app or
//! the cluster from a backup.
//!
//! Memberships are restored in the state folder, so the daemon need not be running. A running daemon is signalled to restart; containers
//! keep running.

use anyhow::Context as _;
use clap::Args;
use cli::backup::{self, Restore};
use client::ApiClient;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use node::settings::{Config, Sources};
use node::statedir::set_aside;
use serde::Deserialize;
use std::path::PathBuf;

pub const EXAMPLES: &str = "\
Examples:
  bramble restore --volume db                  restore the last backup of a removed volume
  bramble restore --volume db --as db-old      restore it under another name
  bramble restore --volume db --replace        replace the existing volume
  bramble restore --volume db --board home-2   after its board is lost: resume its services from the backup
  bramble restore --volume db --as db-old --snapshot 1a2b3c4d
                                               restore an older backup (see bramble backup ls)
  bramble restore --volume db --file data/app.conf > app.conf
                                               restore one file
  bramble restore --app immich                 take all volumes of an app back to its last backup
  bramble restore --lost                       restore replicated volumes whose boards are all lost
  bramble restore --cluster /mnt/usb/backups   after all boards are lost: restore everything on new ones
  bramble restore --cluster sftp:me@nas:/home/backups
                                               the same from a server
  bramble restore                              list the memberships that this board has set aside
  bramble restore 2026-12-21-copy              restore a membership: the board becomes that node again
  bramble restore --delete 2026-12-21-copy     delete a membership permanently

Switch on all new boards, and run --cluster on any of them. It lists the cluster's saved states, restores
the last one or that of --snapshot, and ends with a list of what did not come back. Repeated, it brings
back only what is still missing.

A membership is a node's certificate and keys, and on a manager the cluster's services, secrets and configs,
but no volumes or images. A board sets its membership aside when its card is a clone of a running board's
card, when the node is removed from the cluster, and when it leaves an unused cluster to join other boards.
A removed node has to rejoin with docker swarm join. The last 5 memberships are kept. Stores that a manager
has set aside are listed too, but can only be deleted: the other managers have newer state.";

/// `bramble restore`
#[derive(Args)]
pub struct Arguments {
    /// Membership to restore; if omitted, all memberships are listed.
    #[arg(conflicts_with = "from-backup")]
    name: Option<String>,
    /// Delete the membership instead of restoring it.
    #[arg(long, requires = "name")]
    delete: bool,
    /// State folder of the daemon [default: that of the running daemon, or from the settings].
    #[arg(long, value_name = "FOLDER")]
    state_dir: Option<PathBuf>,
    #[command(flatten)]
    backup: Restore,
}

/// Runs the command.
///
/// # Errors
/// A message for the user.
pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    if arguments.backup.is_asked() {
        return backup::restore(&arguments.backup);
    }
    let daemon = Daemon::find();
    let state = match (&arguments.state_dir, &daemon) {
        (Some(folder), _) => folder.clone(),
        (None, Some(daemon)) => daemon.state.clone(),
        (None, None) => Config::read(&Sources::default())?.node.state_dir,
    };
    let Some(name) = &arguments.name else {
        let (all, stores) = (set_aside::list(&state)?, set_aside::stores(&state));
        print!("{}", set_aside::listed(&all, &stores));
        return Ok(());
    };
    if arguments.delete {
        set_aside::remove(&state, name)?;
        println!("{name} was deleted");
        return Ok(());
    }
    set_aside::request_restore(&state, name)?;
    match daemon.filter(|daemon| daemon.state == state) {
        Some(daemon) => {
            kill(Pid::from_raw(daemon.process), Signal::SIGUSR1).context("signalling the daemon")?;
            println!("{name} comes back now: the daemon is restarting");
        }
        None => println!("{name} will be restored when the daemon starts"),
    }
    Ok(())
}

/// The daemon that runs on this board.
struct Daemon {
    process: i32,
    state: PathBuf,
}

impl Daemon {
    /// Queries the Engine API's socket.
    fn find() -> Option<Self> {
        #[derive(Deserialize)]
        #[serde(rename_all = "PascalCase")]
        struct Info {
            docker_root_dir: PathBuf,
        }
        client::runtime().ok()?.block_on(async {
            let api_client = ApiClient::new(client::socket());
            let info: Info = api_client.get("/info").await.ok()?;
            Some(Self {
                process: api_client.process().await.ok()?,
                state: info.docker_root_dir,
            })
        })
    }
}
