//! `bramble restore`: brings volumes, an app or the cluster back from a backup. Without such an option, it is the older form of
//! `bramble membership`.

use crate::membership::{self, Command};
use clap::Args;
use cli::Output;
use cli::backup::{self, Restore};
use std::path::PathBuf;

pub const EXAMPLES: &str = "\
Examples:
  bramble restore --app immich                 take all volumes of an app back to its last backup
  bramble restore --before-update immich       go back to the data from before its failed update
  bramble restore --volume db                  restore the last backup of a removed volume
  bramble restore --volume db --as db-old      restore it under another name
  bramble restore --volume db --replace        replace the existing volume
  bramble restore --volume db --board home-2   after its board is lost: resume its services from the backup
  bramble restore --volume db --as db-old --snapshot 1a2b3c4d
                                               restore an older backup (see bramble backup ls)
  bramble restore --volume db --file data/app.conf > app.conf
                                               restore one file
  bramble restore --lost                       restore replicated volumes whose boards are all lost
  bramble restore --cluster /mnt/usb/backups   after all boards are lost: restore everything on new ones
  bramble restore --cluster share:nas/backups  the same from a NAS, after bramble share add
  bramble restore --cluster sftp:me@nas:/home/backups
                                               the same from a server

Switch on all new boards, and run --cluster on any of them. It lists the cluster's saved states, restores
the last one or that of --snapshot, and ends with a list of what did not come back. Repeated, it brings
back only what is still missing.";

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
