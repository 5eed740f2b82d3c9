//! The binary: arguments, wiring, shutdown. Decisions are made, and tested, in other crates.

mod daemon;
mod free_memory;
mod list_sources;
mod log;
mod membership;
mod restore;
mod tcp;

use anyhow::Context as _;
use appliance::{confirm, setup, slot};
use clap::{Parser, Subcommand};
use cli::program::{self, done};
use cli::{console, help};
use history::{Ending, History};
use model::Hidden;
use node::life::Next;
use node::settings::{Config, Sources};
use node::statedir::join_key::KeptJoinKey;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::LazyLock;

/// The commit comes last, as scripts of all releases expect the protocol right after the version.
static VERSION: LazyLock<String> =
    LazyLock::new(|| format!("{}, commit {}", model::VERSION_LINE, env!("BUILT_COMMIT")));

const OWN_COMMANDS: &str = "\
The docker command works on any board too: docker node ls lists the boards.
A board runs these commands by itself: daemon, setup, console, slot, confirm.";

/// Use several boards as one computer, with the docker command.
#[derive(Parser)]
#[command(name = "bramble", version = VERSION.as_str(), after_help = help::footer(OWN_COMMANDS))]
struct Arguments {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Run the daemon: form or join the cluster, run tasks, and serve the Engine API.
    #[command(
        hide = true,
        after_help = "\
Examples:
  bramble daemon                                   as bramble.service runs it at boot
  bramble daemon --card /media/card/bramble.toml   read another card
  bramble daemon --config /etc/bramble/bramble.toml --config /etc/bramble/more.toml

By default the daemon reads the card's file, /boot/firmware/bramble.toml, and then /etc/bramble/bramble.toml.

Keys of the card and of settings files, all optional:
  cluster = \"home\"                 cluster to create or join; needs a join-key. If unset (or \"\"), the board
                                   waits for docker swarm init or join
  join-key = \"…\"                   secret that authenticates boards, the same on all cards. Once the board
                                   has joined, the key moves from the card to the state folder;
                                   bramble swarm join-key --rotate replaces it on all boards
  boards = 3                       number of boards that create the cluster together
  discovery = \"mdns\"               where to look for other boards: one source or a list, such as
                                   [\"mdns\", \"nodes://10.0.1.5,10.0.2.5\"]; see bramble discovery --help
  hostname = \"kitchen-{serial}\"    name in docker node ls; {serial}: six digits of the board's serial number
  api = \"/run/docker.sock\"         socket of the Engine API
  api-tls = \"0.0.0.0:2376\"         address for clients with a certificate (bramble context), or \"off\"
  web = \"0.0.0.0:2378\"             address of the web page, or \"off\" (the default if api-tls is \"off\")
  listen = \"0.0.0.0:2377\"          address for other boards
  advertise = \"eth0\"               interface or address at which other boards reach this board
  address-pool = \"10.20.0.0/16\"    range for the subnets of overlay networks, if this board creates the
                                   cluster. Needed if other 10.x.y.z networks are behind the router
  trusted-workers = \"join-key\"     workers on which docker commands work for the whole cluster, if this board
                                   creates it: \"all\", \"join-key\" or \"none\". Change it later with
                                   bramble swarm settings
  volume-driver = \"local\"          default volume driver, if this board creates the cluster: \"local\" or
                                   \"replicated\" (data on two boards). Change it later with
                                   bramble swarm settings
  floating-address = \"dhcp\"        address that one healthy board holds, if this board creates the cluster:
                                   \"192.168.1.50\" or \"dhcp\". Change it later with bramble address
  witness = false                  only vote, and run nothing: makes the failover between two boards automatic
  state-dir = \"/var/lib/bramble\"   folder for persistent state
  run-dir = \"/run/bramble\"         folder for runtime files
  containerd = \"/run/containerd/containerd.sock\"
                                   containerd to use if it is running; otherwise the daemon starts its own.
                                   A board keeps the containerd that it used first
  registry-mirror = \"http://10.0.0.2:5000\"
                                   registry that is tried first for Docker Hub images
  insecure-registries = [\"10.0.0.0/24\"]
                                   registries that may have any certificate, or no TLS. To trust a
                                   certificate instead, put it in registries.pem next to this file
  proxy = \"http://10.0.0.3:3128\"   HTTP proxy for registries; default: HTTPS_PROXY, HTTP_PROXY and NO_PROXY
  no-proxy = [\"lan\"]               hosts, domains and networks that bypass the proxy
  image-cleanup = 85               usage of the data partition, in percent, above which unused images are
                                   removed; \"off\" or 0: never
  reserved-memory = 224            megabytes that containers can't have; default: 0 without Bramble's image
  fallback-dns = [\"9.9.9.9\"]       name servers for the time in which the cluster's own is down
  buildkit-image = \"moby/buildkit:buildx-stable-1\"
                                   BuildKit image that docker build starts
  generic-resources = [\"gpu=a\"]    resources that services can reserve, KIND=NAME or KIND=NUMBER
  log = \"info\"                     log level: error, warn, info, debug or trace
  led = true                       show the board's state on its LED
  watchdog = false                 reboot the board if the daemon hangs (/dev/watchdog0); true in the image
  board-root = \"/\"                 root of the kernel's files about the board, for tests
  [labels]                         labels for constraints: engine.labels.ssd == true
  ssd = \"true\"

A card has more keys, for SSH, time zone and network: see bramble setup --help."
    )]
    Daemon {
        /// The card's settings file. Invalid settings are reported and skipped.
        #[arg(long, value_name = "FILE")]
        card: Option<PathBuf>,
        /// Settings file. An invalid setting stops the daemon. Later files override earlier ones.
        #[arg(long, value_name = "FILE")]
        config: Vec<PathBuf>,
    },
    /// Show or choose which of the two systems on this board's card boots.
    #[command(hide = true, after_help = slot::EXAMPLES)]
    Slot(slot::Arguments),
    /// After an update: keep the new system once the board is healthy, or roll back to the old system.
    #[command(hide = true, after_help = confirm::EXAMPLES)]
    Confirm(confirm::Arguments),
    /// Apply the card's settings for hostname, network, Wi-Fi, SSH and time zone.
    #[command(hide = true, after_help = setup::EXAMPLES)]
    Setup(setup::Arguments),
    /// List the addresses of boards that each discovery source sees.
    #[command(after_help = list_sources::EXAMPLES)]
    Discovery(list_sources::Arguments),
    /// Bring an app, a volume or the whole cluster back from a backup.
    #[command(after_help = cli::backup::RESTORE_EXAMPLES)]
    Restore(restore::Arguments),
    /// List the memberships that this board has set aside, and resume or remove one.
    #[command(after_help = membership::EXAMPLES)]
    Membership(membership::Arguments),
    /// Draw this board's status screen: name, addresses, state, problems and next steps.
    #[command(hide = true, after_help = console::EXAMPLES)]
    Console(console::Console),
    /// Answer DNS queries of this board's tasks. The daemon starts it.
    #[command(hide = true)]
    Names,
    /// Serve the cluster's routes. The daemon starts it.
    #[command(hide = true)]
    Proxy,
    /// Save or restore a volume. The daemon starts it.
    #[command(hide = true)]
    BackupJob,
    #[command(flatten)]
    Ask(cli::Command),
}

fn main() -> ExitCode {
    let command = program::start::<Arguments>().command;
    // The parser's tree of all commands leaves a megabyte free, which each of the daemon's companions would keep.
    free_memory::trim();

    match command {
        Command::Daemon { card, config } => match run(&Sources { card, files: config }) {
            Ok(Next::StartAnew) => done(Err(start_anew())),
            ended => done(ended.map(drop)),
        },
        Command::Slot(arguments) => done(slot::run(&arguments)),
        Command::Confirm(arguments) => done(confirm::run(&arguments, socket)),
        Command::Setup(arguments) => done(log::start("info", None).and_then(|()| setup::run(&arguments))),
        Command::Discovery(arguments) => done(list_sources::run(&arguments)),
        Command::Restore(arguments) => done(restore::run(&arguments)),
        Command::Membership(arguments) => done(membership::run(arguments)),
        Command::Console(arguments) => done(console::run(arguments, join_key)),
        Command::Names => done(dns::run().context("bramble names is internal: the daemon starts it")),
        Command::Proxy => done(proxy::run().context("bramble proxy is internal: the daemon starts it")),
        Command::BackupJob => backup_job(),
        Command::Ask(command) => done(cli::run(command, join_key)),
    }
}

fn backup_job() -> ExitCode {
    let result = backup::job::run();
    let is_unreachable = matches!(result, Err(backup::Error::Unreachable { .. }));
    let code = done(result.map_err(anyhow::Error::from));
    match is_unreachable {
        true => ExitCode::from(backup::job::EXIT_UNREACHABLE),
        false => code,
    }
}

/// The join key that a board has kept for a cluster.
fn join_key(state: &Path, cluster: &str) -> anyhow::Result<Option<Hidden<String>>> {
    Ok(KeptJoinKey::load(state)?.and_then(|kept| kept.key_of(cluster)))
}

/// The Engine API's socket, which the card may have moved.
fn socket() -> PathBuf {
    Config::read(&Sources::default()).map_or_else(|_| client::socket(), |config| config.api)
}

/// Re-executes the daemon with the same arguments and process ID, so that its supervisor does not notice. Returns only on failure.
fn start_anew() -> anyhow::Error {
    use std::os::unix::process::CommandExt as _;
    let mut arguments = std::env::args_os();
    let name = arguments.next().unwrap_or_else(|| "bramble".into());
    let arguments: Vec<_> = arguments.collect();
    let program = std::env::current_exe().unwrap_or_default();
    // `/proc/self/exe` still works after an update has replaced the binary.
    let [_, error] = [program.as_path(), Path::new("/proc/self/exe")].map(|program| {
        let mut command = std::process::Command::new(program);
        command.arg0(&name).args(&arguments).exec()
    });
    anyhow::Error::new(error).context("restarting the daemon")
}

fn run(sources: &Sources) -> anyhow::Result<Next> {
    let mut config = Config::read(sources)?;
    let history = History::new(&config.node.run_dir);
    if let Err(error) = log::start(&config.log, Some(&history)) {
        if !sources.files.is_empty() {
            return Err(error);
        }
        // An invalid filter on the card must not stop the board.
        log::start("info", Some(&history))?;
        config.node.problems.push(format!("{error:#}"));
    }
    free_memory::keep_limits();
    // Raft has its own runtime, so that other work cannot delay the leader's heartbeats.
    let raft = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .max_blocking_threads(4)
        .thread_name("raft")
        .enable_all()
        .build()?;
    node::set_store_runtime(raft.handle().clone());
    // A board has 1 GB of memory, and the work is mostly I/O: two workers are enough.
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(2)
        .max_blocking_threads(32)
        .enable_all()
        .build()?;
    let done = runtime.block_on(daemon::run(config, history.clone()));
    if let Err(error) = &done {
        history.log(format!("bramble: {error:#}").as_bytes(), true);
    }
    history.close(if done.is_ok() { Ending::Stop } else { Ending::Error });
    // Blocking calls that hang must not keep the process alive.
    runtime.shutdown_timeout(std::time::Duration::from_secs(2));
    raft.shutdown_background();
    done
}
