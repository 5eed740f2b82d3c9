//! The binary: arguments, wiring, shutdown. Decisions are made, and tested, in other crates.

mod daemon;
mod free_memory;
mod password;
mod restore;
mod restore_cluster;
mod tcp;

use anyhow::Context as _;
use appliance::{confirm, setup, slot};
use clap::{Parser, Subcommand};
use node::life::Next;
use node::settings::{Config, Sources};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

const EXAMPLES: &str = "\
Examples:
  bramble daemon                           run this board with the settings of its card
  docker node ls                           list the boards of the cluster
  docker run -d -p 80:80 nginx             run a container on one of them
  bramble context create --role deploy     let someone deploy from another computer
  bramble password                         show the password of the web page, http://CLUSTER.local:2378
  bramble volume move db board-2           move a volume, and the containers that use it, to another board
  bramble backup init /mnt/usb/backups     make a place for backups of all volumes
  bramble update --bundle bramble.raucb    update the system of all boards

Use a cluster with the docker command, on any of its boards; bramble has only what the docker command lacks.
Examples and details of each command: bramble COMMAND --help";

/// Use several boards as one computer, with the docker command.
#[derive(Parser)]
#[command(name = "bramble", version, after_help = EXAMPLES)]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Run this board: form or join the cluster, run its tasks, answer the docker command.
    #[command(after_help = "\
Examples:
  bramble daemon                                   as bramble.service runs it at each start
  bramble daemon --card /media/card/bramble.toml   read another card
  bramble daemon --config /etc/bramble/bramble.toml --config /etc/bramble/more.toml

Without options it reads /boot/firmware/bramble.toml, the card, and then /etc/bramble/bramble.toml.

Keys of the card and of settings files, all optional:
  cluster = \"home\"                 cluster to found or join, together with a join-key; without one (or \"\") the
                                   board waits for docker swarm init or join
  join-key = \"…\"                   secret that boards prove themselves with, the same on all cards. Once the
                                   board has joined, the key moves from the card to the state folder;
                                   bramble swarm join-key --rotate replaces it on all boards
  boards = 3                       number of boards that found the cluster together
  hostname = \"kitchen-{serial}\"    name in docker node ls; {serial}: six digits of the board's serial number
  api = \"/run/docker.sock\"         socket of the Engine API
  api-tls = \"0.0.0.0:2376\"         the same for clients with a certificate (bramble context), or \"off\"
  web = \"0.0.0.0:2378\"             address of the web page, or \"off\", as it is by default where api-tls is
  listen = \"0.0.0.0:2377\"          address for other boards
  advertise = \"eth0\"               interface or address by which other boards reach this one
  address-pool = \"10.20.0.0/16\"    range for the subnets of overlay networks, if this board founds the
                                   cluster. Needed if other 10.x.y.z networks lie behind the router
  trusted-workers = \"join-key\"     workers on which docker commands work for the whole cluster, if this board
                                   founds it: \"all\", \"join-key\" or \"none\". Change it later by bramble swarm
                                   update --trusted-workers
  volume-driver = \"local\"          driver of volumes for which none is named, if this board founds the
                                   cluster: \"local\" or \"replicated\" (files on two boards). Change it later by
                                   bramble swarm update --volume-driver
  state-dir = \"/var/lib/bramble\"   folder for what must survive a reboot
  run-dir = \"/run/bramble\"         folder for the rest
  containerd = \"/run/containerd/containerd.sock\"
                                   containerd to use if it runs; else the daemon starts its own. A board stays
                                   with the one that it has used first
  registry-mirror = \"http://10.0.0.2:5000\"
                                   registry that is asked first for images of Docker Hub
  insecure-registries = [\"10.0.0.0/24\"]
                                   registries that may have any certificate, or no TLS. To trust a
                                   certificate instead, put it into registries.pem beside this file
  proxy = \"http://10.0.0.3:3128\"   HTTP proxy for registries; without it, HTTPS_PROXY, HTTP_PROXY and NO_PROXY
  no-proxy = [\"lan\"]               hosts, domains and networks that are asked without that proxy
  image-cleanup = 85               percentage of the data partition: when more of it is used, images that
                                   nobody needs are removed; \"off\" or 0: never
  buildkit-image = \"moby/buildkit:buildx-stable-1\"
                                   image of BuildKit, which docker build starts
  generic-resources = [\"gpu=a\"]    resources that services can reserve, KIND=NAME or KIND=NUMBER
  log = \"info\"                     log level: error, warn, info, debug or trace
  led = true                       show the board's state by its LED
  watchdog = false                 restart the board if the daemon hangs, by /dev/watchdog0; true in the image
  board-root = \"/\"                 where the kernel's files about the board are, for tests
  [labels]                         labels for constraints: engine.labels.ssd == true
  ssd = \"true\"

A card has more keys, for ssh, time zone and network: see bramble setup --help.")]
    Daemon {
        /// File of the card. Mistakes in it are reported, and the rest is used.
        #[arg(long, value_name = "FILE")]
        card: Option<PathBuf>,
        /// Settings file. A mistake in it ends the daemon. Of several files, later ones win.
        #[arg(long, value_name = "FILE")]
        config: Vec<PathBuf>,
    },
    /// Show and choose which of the two systems on this board's card starts.
    #[command(after_help = slot::EXAMPLES)]
    Slot(slot::Arguments),
    /// After an update: keep the new system once the board is healthy, else restart into the old one.
    #[command(after_help = confirm::EXAMPLES)]
    Confirm(confirm::Arguments),
    /// Apply the card's settings for host name, network, Wi-Fi, ssh and time zone.
    #[command(after_help = setup::EXAMPLES)]
    Setup(setup::Arguments),
    /// Show or change the password of the web page.
    #[command(after_help = password::EXAMPLES)]
    Password(password::Arguments),
    /// Restore a volume or the cluster from a backup, or a membership that this board has set aside.
    #[command(after_help = restore::EXAMPLES)]
    Restore(restore::Arguments),
    /// Answer DNS queries of this board's tasks. The daemon starts it.
    #[command(hide = true)]
    Names,
    /// Save or restore a volume. The daemon starts it.
    #[command(hide = true)]
    BackupJob,
    #[command(flatten)]
    Ask(cli::Command),
}

fn main() -> ExitCode {
    match Arguments::parse().command {
        Command::Daemon { card, config } => match run(&Sources { card, files: config }) {
            Ok(Next::StartAnew) => done(Err(start_anew())),
            ended => done(ended.map(drop)),
        },
        Command::Slot(arguments) => done(slot::run(&arguments)),
        Command::Confirm(arguments) => done(confirm::run(&arguments, socket)),
        Command::Setup(arguments) => done(log("info").and_then(|()| setup::run(&arguments))),
        Command::Password(arguments) => done(password::run(&arguments)),
        Command::Restore(arguments) => done(restore::run(&arguments)),
        Command::Names => done(dns::run().context("bramble names is started by the daemon")),
        Command::BackupJob => done(backup::job::run().map_err(anyhow::Error::from)),
        Command::Ask(command) => done(cli::run(command, |api_client| {
            Box::pin(password::for_screen(api_client))
        })),
    }
}

fn done(result: anyhow::Result<()>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("bramble: {error:#}");
            ExitCode::FAILURE
        }
    }
}

/// The Engine API's socket, which the card may have moved.
fn socket() -> PathBuf {
    Config::read(&Sources::default()).map_or_else(|_| client::socket(), |config| config.api)
}

/// Replaces this process by a new one with the same arguments and the same number, so that whoever keeps it running notices
/// nothing. Returns only if that fails.
fn start_anew() -> anyhow::Error {
    use std::os::unix::process::CommandExt as _;
    let mut arguments = std::env::args_os();
    let name = arguments.next().unwrap_or_else(|| "bramble".into());
    let arguments: Vec<_> = arguments.collect();
    let program = std::env::current_exe().unwrap_or_default();
    // The second is there also when an update has replaced the first.
    let [_, error] = [program.as_path(), Path::new("/proc/self/exe")].map(|program| {
        let mut command = std::process::Command::new(program);
        command.arg0(&name).args(&arguments).exec()
    });
    anyhow::Error::new(error).context("starting the daemon anew")
}

fn run(sources: &Sources) -> anyhow::Result<Next> {
    let mut config = Config::read(sources)?;
    if let Err(error) = log(&config.log) {
        if !sources.files.is_empty() {
            return Err(error);
        }
        // Of a card: not worth a board.
        log("info")?;
        config.node.problems.push(format!("{error:#}"));
    }
    free_memory::keep_limits();
    // Whatever the others have to do, other managers hear of their leader in time.
    let raft = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .max_blocking_threads(4)
        .thread_name("raft")
        .enable_all()
        .build()?;
    node::set_store_runtime(raft.handle().clone());
    // A board has 1 GB: two workers are enough for what is mostly waiting.
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .max_blocking_threads(32)
        .enable_all()
        .build()?;
    let done = runtime.block_on(daemon::run(config));
    // Blocking calls that hang must not keep the process alive.
    runtime.shutdown_timeout(std::time::Duration::from_secs(2));
    raft.shutdown_background();
    done
}

fn log(filter: &str) -> anyhow::Result<()> {
    // Raft's own messages are for its authors; the store says what a user needs to know.
    let filter = tracing_subscriber::EnvFilter::try_new(format!("{filter},openraft=off"))
        .with_context(|| format!("log = \"{filter}\" is not a filter"))?;
    tracing_subscriber::fmt()
        .with_env_filter(filter)
        .with_target(false)
        .with_ansi(false)
        .init();
    Ok(())
}
