//! `bramble membership`: the memberships that this board has set aside.
//!
//! They are in the state folder, so the daemon need not be running. A running daemon is signalled to restart; containers keep running.

use anyhow::Context as _;
use clap::{Args, Subcommand};
use cli::{Output, Socket, print_json};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use node::settings::{Config, Sources};
use node::statedir::set_aside;
use serde::Deserialize;
use serde_json::json;
use std::path::{Path, PathBuf};

pub const EXAMPLES: &str = "\
Examples:
  bramble membership ls                       list the memberships that this board has set aside
  bramble membership resume 2026-12-21-copy   the board becomes that node again
  bramble membership rm 2026-12-21-copy       delete a membership permanently

A membership is a node's certificate and keys, and on a manager the cluster's services, secrets and configs,
but no volumes or images. A board sets its membership aside when its card is a clone of a running board's
card, when the node is removed from the cluster, and when it leaves an unused cluster to join other boards.
A removed node has to rejoin with docker swarm join. The last 5 memberships are kept. Stores that a manager
has set aside are listed too, but can only be deleted: the other managers have newer state.";

/// `bramble membership`
#[derive(Args)]
pub struct Arguments {
    #[command(flatten)]
    noun: cli::Noun<Command>,
    /// State folder of the daemon [default: from the daemon or its settings].
    #[arg(long, value_name = "FOLDER", global = true)]
    state_dir: Option<PathBuf>,
}

#[derive(Subcommand)]
pub enum Command {
    /// List the memberships and stores that are set aside (the default).
    #[command(alias = "list", after_help = EXAMPLES)]
    Ls(Output),
    /// Make this board the node of an earlier membership again.
    #[command(after_help = EXAMPLES)]
    Resume {
        /// The membership.
        name: String,
    },
    /// Delete a membership or a store permanently.
    #[command(alias = "remove", after_help = EXAMPLES)]
    Rm {
        /// The membership or store.
        name: String,
    },
}

pub fn run(arguments: Arguments) -> anyhow::Result<()> {
    let (command, socket) = arguments.noun.resolve(Command::Ls)?;
    perform(command, arguments.state_dir.as_deref(), &socket)
}

pub fn perform(command: Command, state_dir: Option<&Path>, socket: &Socket) -> anyhow::Result<()> {
    let daemon = Daemon::find(&socket.local_client()?);
    let state = match (state_dir, &daemon) {
        (Some(folder), _) => folder.to_owned(),
        (None, Some(daemon)) => daemon.state.clone(),
        (None, None) => Config::read(&Sources::default())?.node.state_dir,
    };
    match command {
        Command::Ls(output) => list(&state, output)?,
        Command::Rm { name } => {
            set_aside::remove(&state, &name)?;
            println!("{name} was deleted");
        }
        Command::Resume { name } => {
            set_aside::request_restore(&state, &name)?;
            match daemon.filter(|daemon| daemon.state == state) {
                Some(daemon) => {
                    kill(Pid::from_raw(daemon.process), Signal::SIGUSR1).context("signalling the daemon")?;
                    println!("{name} comes back now: the daemon is restarting");
                }
                None => println!("{name} will be restored when the daemon starts"),
            }
        }
    }
    Ok(())
}

fn list(state: &Path, output: Output) -> anyhow::Result<()> {
    let (all, stores) = (set_aside::list(state)?, set_aside::stores(state));
    if !output.json {
        print!("{}", set_aside::listed(&all, &stores));
        return Ok(());
    }
    let memberships = all.iter().map(|one| {
        json!({
            "Name": one.name,
            "Cluster": one.about.cluster,
            "NodeID": one.about.node,
            "SetAsideAt": one.about.at,
            "Reason": one.about.reason,
            "HasStore": one.store,
            "Size": one.size,
        })
    });
    let stores = stores
        .iter()
        .map(|store| json!({ "Name": store.name, "Description": store.text }));
    print_json(&json!({ "Memberships": Vec::from_iter(memberships), "Stores": Vec::from_iter(stores) }))
}

/// The daemon that runs on this board.
struct Daemon {
    process: i32,
    state: PathBuf,
}

impl Daemon {
    /// Queries the Engine API's socket.
    fn find(api_client: &client::ApiClient) -> Option<Self> {
        #[derive(Deserialize)]
        #[serde(rename_all = "PascalCase")]
        struct Info {
            docker_root_dir: PathBuf,
        }
        client::runtime().ok()?.block_on(async {
            let info: Info = api_client.get("/info").await.ok()?;
            Some(Self {
                process: api_client.process().await.ok()?,
                state: info.docker_root_dir,
            })
        })
    }
}
