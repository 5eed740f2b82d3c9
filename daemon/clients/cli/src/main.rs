//! The command alone, for a computer that is no board.

use clap::{Parser, Subcommand};
use cli::backup::{self, RESTORE_EXAMPLES, Restore};
use cli::help;
use cli::program::{self, done};
use std::process::ExitCode;

use bramble_cli as cli;

const CHOOSING_A_CLUSTER: &str = "\
The cluster is chosen as by the docker command: --context, else DOCKER_HOST, such as ssh://root@home-1.local,
else DOCKER_CONTEXT, else the context of docker context use. A context may also be a file.
Only the boards have the commands discovery and membership.";

/// Use a Bramble cluster from this computer.
#[derive(Parser)]
#[command(name = "bramble", bin_name = "bramble", version = model::VERSION_LINE, after_help = help::footer(CHOOSING_A_CLUSTER))]
struct Arguments {
    // The docker command has such options before the subcommand. Clap passes their values on to the subcommand's options of the same names.
    #[command(flatten)]
    socket: cli::Socket,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Bring an app, a volume or the whole cluster back from a backup.
    #[command(after_help = RESTORE_EXAMPLES)]
    Restore(Restore),
    /// Commands that only a board has. The manual's remedies name them.
    #[command(hide = true, alias = "membership")]
    Discovery {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        ignored: Vec<String>,
    },
    #[command(flatten)]
    Ask(cli::Command),
}

fn main() -> ExitCode {
    done(match program::start::<Arguments>().command {
        Command::Restore(arguments) => backup::restore(&arguments),
        Command::Discovery { .. } => Err(anyhow::anyhow!(
            "discovery and membership run only on a board: log in there, as in ssh root@home-1.local"
        )),
        Command::Ask(command) => cli::run(command, |_, _| Ok(None)),
    })
}
