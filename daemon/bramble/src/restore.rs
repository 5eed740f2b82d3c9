//! `bramble restore`: brings volumes, an app or the cluster back from a backup. Without such an option, it is the older form of
//! `bramble membership`.

use crate::membership::{self, Command};
use clap::Args;
use cli::Output;
use cli::backup::{self, Restore};
use std::path::PathBuf;

/// `bramble restore`
#[derive(Args)]
pub struct Arguments {
    /// Membership to restore; if omitted, all memberships are listed.
    #[arg(hide = true, conflicts_with = "from-backup")]
    name: Option<String>,
    /// Delete the membership instead of restoring it.
    #[arg(long, hide = true, requires = "name")]
    delete: bool,
    /// State folder of the daemon [default: that of the running daemon, or from the settings].
    #[arg(long, hide = true, value_name = "FOLDER")]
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
    let command = match arguments.name.clone() {
        None => Command::Ls(Output::default()),
        Some(name) if arguments.delete => Command::Rm { name },
        Some(name) => Command::Resume { name },
    };
    membership::perform(command, arguments.state_dir.as_deref(), arguments.backup.socket())
}
