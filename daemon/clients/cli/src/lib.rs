//! Commands that the docker command lacks, such as `bramble update`. They are clients of the Engine API, and must not know more than any
//! other client does.

mod address;
mod alert;
mod app;
pub mod backup;
mod balance;
mod board;
mod completion;
#[cfg(target_os = "linux")]
pub mod console;
mod context;
mod device;
mod disk;
mod doctor;
mod files;
pub mod help;
mod history;
mod https;
mod no_quorum;
mod operation;
mod options;
pub mod password;
mod platform;
pub mod program;
mod question;
mod share;
mod shutdown;
mod small_file;
mod status;
mod store;
mod swarm;
mod takeover;
mod terminal;
mod token;
mod top;
mod undo;
mod update;
mod ups;
mod volume;

pub use options::{Noun, Output, Socket, print_json};

use clap::Subcommand;

/// A command.
#[derive(Subcommand)]
pub enum Command {
    /// Manage client certificates, for using the cluster from other computers.
    #[command(after_help = context::EXAMPLES)]
    Context(Noun<context::Context>),
    /// Change settings of the cluster, replace its keys, or lock out a lost card.
    #[command(after_help = swarm::EXAMPLES)]
    Swarm {
        /// The subcommand.
        #[command(subcommand)]
        command: swarm::Swarm,
        /// The cluster.
        #[command(flatten)]
        socket: Socket,
    },
    /// Show, set or remove the cluster's floating address, which survives the loss of a board.
    #[command(after_help = address::EXAMPLES)]
    Address(Noun<address::Address>),
    /// Show the certificates of routes, and get them from Let's Encrypt or another ACME server.
    #[command(after_help = https::EXAMPLES)]
    Https(Noun<https::Command>),
    /// Let phones and laptops reach the apps from anywhere, by WireGuard.
    #[command(after_help = device::EXAMPLES)]
    Device(Noun<device::Command>),
    /// Let phone apps and other programs pass the sign-in before routes.
    #[command(after_help = token::EXAMPLES)]
    Token(Noun<token::Command>),
    /// Send lasting problems to ntfy, a webhook or mail; let a service notice a dead cluster.
    #[command(after_help = alert::EXAMPLES)]
    Alert(Noun<alert::Command>),
    /// Watch a UPS, and stop the apps cleanly before its battery is empty.
    #[command(after_help = ups::EXAMPLES)]
    Ups(Noun<ups::Ups>),
    /// Run compose files and ready apps, go back to earlier versions, and update their images.
    #[command(after_help = app::EXAMPLES)]
    App(Noun<app::Command>),
    /// Add app stores, such as that of CasaOS, to the catalog.
    #[command(after_help = store::EXAMPLES)]
    Store(Noun<store::Command>),
    /// Back up volumes and the cluster itself to a disk or a server, on demand or nightly.
    #[command(after_help = backup::EXAMPLES)]
    Backup(backup::Backup),
    /// List volumes, move them to another board, replicate them, or choose a copy.
    #[command(after_help = volume::EXAMPLES)]
    Volume(Noun<volume::Command>),
    /// Browse, upload and download files in volumes; get them from a backup or a USB disk.
    #[command(after_help = files::EXAMPLES)]
    Files {
        /// The subcommand.
        #[command(subcommand)]
        command: files::Command,
        /// The cluster.
        #[command(flatten)]
        socket: Socket,
    },
    /// Take back a restore, a deletion of files, or the removal of an app.
    #[command(after_help = undo::EXAMPLES)]
    Undo(undo::Undo),
    /// List the boards' disks, and use USB or NVMe disks for volumes and backups.
    #[command(after_help = disk::EXAMPLES)]
    Disk(Noun<disk::Command>),
    /// Use folders of a NAS as volumes, by NFS or SMB.
    #[command(after_help = share::EXAMPLES)]
    Share(Noun<share::Command>),
    /// List, follow and cancel volume moves, backups, restores and updates of apps.
    #[command(after_help = operation::EXAMPLES)]
    Operation(Noun<operation::Command>),
    /// Move apps from crowded boards to boards with room.
    #[command(after_help = balance::EXAMPLES)]
    Balance(balance::Balance),
    /// Make this standby the manager, when the only manager is lost.
    #[command(after_help = takeover::EXAMPLES)]
    Takeover(takeover::Takeover),
    /// Show the memory, CPU and disk that boards and apps use, and the room that is left.
    #[command(after_help = top::EXAMPLES)]
    Top(top::Top),
    /// Show whether all is well, and what to do if not.
    #[command(after_help = status::EXAMPLES)]
    Status(status::Status),
    /// Show the events, conditions and restarts of the last weeks.
    #[command(after_help = history::EXAMPLES)]
    History(history::History),
    /// Try power, cards, network, a service and a registry; say what to mend, and write a report.
    #[command(after_help = doctor::EXAMPLES)]
    Doctor(doctor::Doctor),
    /// Run a task of the doctor's service. The doctor starts it.
    #[command(hide = true)]
    DoctorTask {
        /// The service to call.
        peer: String,
    },
    /// Update the system of all boards in the cluster, one board at a time.
    #[command(after_help = update::EXAMPLES)]
    Update(update::Update),
    /// List, restart, rename, replace, retire and reset the boards.
    #[command(after_help = board::EXAMPLES)]
    Board(options::Noun<board::Command>),
    /// Switch all boards off safely.
    #[command(after_help = shutdown::EXAMPLES)]
    Shutdown(shutdown::Shutdown),
    /// Show or change the password of the web page.
    #[command(after_help = password::EXAMPLES)]
    Password(password::Arguments),
    /// Print the script that sets up Tab completion in a shell.
    #[command(after_help = completion::EXAMPLES)]
    Completion(completion::Arguments),
}

/// Runs a command.
///
/// # Errors
/// A message for the user.
pub fn run(command: Command, keys: password::JoinKeys) -> anyhow::Result<()> {
    let runtime = client::runtime()?;
    let done = match command {
        Command::Context(noun) => runtime.block_on(Box::pin(context::run(noun))),
        Command::Swarm { command, socket } => {
            runtime.block_on(Box::pin(swarm::run(command, &socket.client()?)))
        }
        Command::Address(noun) => runtime.block_on(Box::pin(address::run(noun))),
        Command::Volume(noun) => runtime.block_on(Box::pin(volume::run(noun))),
        Command::Operation(noun) => runtime.block_on(Box::pin(operation::run(noun))),
        Command::Https(noun) => runtime.block_on(Box::pin(https::run(noun))),
        Command::Token(noun) => runtime.block_on(Box::pin(token::run(noun))),
        Command::Device(noun) => runtime.block_on(Box::pin(device::run(noun))),
        Command::Ups(noun) => runtime.block_on(Box::pin(ups::run(noun))),
        Command::Alert(noun) => runtime.block_on(Box::pin(alert::run(noun))),
        Command::App(noun) => runtime.block_on(Box::pin(app::run(noun))),
        Command::Store(noun) => runtime.block_on(Box::pin(store::run(noun))),
        Command::Share(noun) => runtime.block_on(Box::pin(share::run(noun))),
        Command::Disk(noun) => runtime.block_on(Box::pin(disk::run(noun))),
        Command::Files { command, socket } => {
            runtime.block_on(Box::pin(files::run(command, &socket.client()?)))
        }
        Command::Undo(asked) => runtime.block_on(Box::pin(undo::run(asked))),
        Command::Balance(asked) => runtime.block_on(Box::pin(balance::run(asked))),
        Command::Takeover(asked) => runtime.block_on(Box::pin(takeover::run(asked))),
        Command::Status(options) => runtime.block_on(Box::pin(status::run(options))),
        Command::Top(options) => runtime.block_on(Box::pin(top::run(options))),
        Command::History(options) => runtime.block_on(Box::pin(history::run(options))),
        Command::Doctor(options) => runtime.block_on(Box::pin(doctor::run(options))),
        Command::DoctorTask { peer } => runtime.block_on(Box::pin(doctor::run_task(&peer))),
        Command::Backup(backup) => runtime.block_on(Box::pin(backup::run(backup))),
        Command::Update(update) => runtime.block_on(Box::pin(update::run(&update))),
        Command::Board(asked) => runtime.block_on(Box::pin(board::run(asked))),
        Command::Shutdown(asked) => runtime.block_on(Box::pin(shutdown::run(asked))),
        Command::Password(asked) => runtime.block_on(Box::pin(password::run(asked, keys))),
        Command::Completion(asked) => completion::print_script(&asked),
    };
    if done.is_err() {
        // Clear the progress line before the error is printed.
        terminal::show_progress("");
    }
    done
}
