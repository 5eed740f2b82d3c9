//! `bramble backup`, and restores from its repositories.

mod access;
mod dismiss;
mod forget;
mod init;
mod key;
mod list;
mod prune;
mod release;
mod restore;
mod restore_app;
mod restore_cluster;
mod restore_lost;
mod run;
mod schedule;

pub use restore::{RESTORE_EXAMPLES, Restore, restore};

use crate::operation::carry_out;
use crate::{Output, Socket, print_json};
use access::S3Options;
use clap::{Args, Subcommand};
use client::ApiClient;
use management::BackupListing;
use management::{OperationSpec, Rehearse, RepairFiles};
use model::{BackupPlace, Keep};
use serde_json::json;
use workflows::backup::{Settings, sheet};

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble backup init /mnt/usb/backups        first, create a repository on a disk mounted on this board
  bramble backup                              back up all volumes of all boards, and the cluster itself
  bramble backup immich db                    back up an app, and the app that has the volume db
  bramble backup --schedule 01:30             move the nightly backup to another time
  bramble backup --schedule 03:00 --keep 14   keep only 14 daily backups; 14d,8w,12m adds weeks and months
  bramble backup --schedule off               turn the schedule off
  bramble backup ls                           list the backups
  bramble backup check                        verify all backups, and report and repair damage
  bramble backup rehearse immich              prove an app's backup, by running a copy of the app on it
  bramble backup sheet                        show the key, and all else to print and keep
  bramble restore --volume db --as db-old     restore a volume (see bramble restore --help)

All volumes of an app are saved at one moment, also on several boards. Its containers keep running, and are
only paused while the last changes are read. Backups are in restic's format, and restic can read them with
the same key. The managers run the backup, so it continues if this command is killed: see bramble operation
ls. Ctrl-C cancels the backup.";

const INIT: &str = "\
Examples:
  bramble backup init /mnt/usb/backups            a folder on a disk that is mounted on this board
  bramble backup init home-2:/mnt/usb/backups     the same on another board
  bramble backup init share:nas/backups           a folder on a NAS (see bramble share add)
  bramble backup init sftp:me@nas:/home/backups   a folder on a server that you can log in to with SSH
  bramble backup init s3:https://s3.eu-central-1.amazonaws.com/BUCKET/home
                                                  a folder in an existing bucket of an S3 server
  bramble backup init rest:http://nas:8000/       a restic REST server (rest-server)
  bramble backup init --second PLACE              a second place, which gets all backups too
  bramble backup init --second off                no second place any more

The command prints the repository's key. Write it down: if all boards are lost, the backups cannot be read
without it.

A cluster without a schedule gets one: every night at 03:00, but not within the next three hours.";

const LS: &str = "\
Example:
  bramble backup ls";

const CHECK: &str = "\
Example:
  bramble backup check

Reads the whole repository. Damaged files are reported and replaced, and the next backup saves their contents
again. Each scheduled backup checks a part of the data in the same way.";

const REPAIR: &str = "\
Example:
  bramble backup repair photos

A file is rotten if its content has changed under the same size and modification time, as on a failing disk.
Backups find such files, and hold their good versions. This command puts those back while the app runs. A
file that was changed or removed meanwhile is left as it is.";

const KEY: &str = "\
Example:
  bramble backup key";

const SHEET: &str = "\
Example:
  bramble backup sheet > sheet.txt";

const REHEARSE: &str = "\
Example:
  bramble backup rehearse immich

Restores the app's last backup beside the app, on a board that has room. A copy of the app runs on those
files, without ports, routes, devices, privileges, folders of the board or a way to any network. It has to
become healthy, and is then removed. The result names what the copy lacked, and shows the last log lines
of a copy that fails. With a schedule, each app is rehearsed once a month.";

const FORGET: &str = "\
Examples:
  bramble backup forget photos-old        the backups of a volume or image that you have removed
  bramble backup forget --other-clusters  the backups that other clusters have left at the first place";

/// The option that chooses a place.
#[derive(Args, Clone, Copy, Default)]
struct Place {
    /// Use the second place of backups.
    #[arg(long)]
    second: bool,
}

impl From<Place> for BackupPlace {
    fn from(place: Place) -> Self {
        if place.second { Self::Second } else { Self::First }
    }
}

/// `bramble backup`
#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Backup {
    #[command(subcommand)]
    command: Option<Command>,
    /// Apps or volumes to back up [default: all volumes, named images and the cluster itself].
    #[arg(value_name = "APP|VOLUME")]
    volumes: Vec<String>,
    /// Never pause containers; the files in a backup may then be inconsistent.
    #[arg(long, conflicts_with = "pause")]
    live: bool,
    /// No effect: containers are paused by default.
    #[arg(long, hide = true)]
    pause: bool,
    /// Back up everything daily at this time, such as "03:00 Europe/Berlin", or "off".
    #[arg(long, value_name = "HH:MM", conflicts_with_all = ["volumes", "live", "pause"])]
    schedule: Option<String>,
    /// Daily, weekly and monthly backups to keep [default: unchanged, or 14d,8w,12m].
    #[arg(long, value_name = "DAYS", requires = "schedule", value_parser = schedule::parse_keep)]
    keep: Option<Keep>,
    /// Check a part of the backups first, and remove old backups afterwards, as the schedule does.
    #[arg(long, hide = true)]
    scheduled: bool,
    #[command(flatten)]
    socket: Socket,
}

/// Subcommands of `bramble backup`.
#[derive(Subcommand)]
enum Command {
    /// Create a repository for the cluster's backups, or use an existing one.
    #[command(after_help = INIT)]
    Init {
        /// Folder on the board that answers, or another location (see the examples).
        place: String,
        /// Do not schedule nightly backups.
        #[arg(long, conflicts_with = "second")]
        no_schedule: bool,
        #[command(flatten)]
        s3: S3Options,
        #[command(flatten)]
        which: Place,
    },
    /// List the backups.
    #[command(alias = "list", after_help = LS)]
    Ls {
        #[command(flatten)]
        which: Place,
        #[command(flatten)]
        output: Output,
    },
    /// Verify all backups, and report and repair damage.
    #[command(after_help = CHECK)]
    Check,
    /// Replace a volume's rotten files by their good backups.
    #[command(after_help = REPAIR)]
    Repair {
        /// The volume.
        volume: String,
    },
    /// Show the repository's key.
    #[command(after_help = KEY)]
    Key(Output),
    /// Show all that you need after the loss of all boards, for printing.
    #[command(after_help = SHEET)]
    Sheet(Output),
    /// Prove an app's last backup, by running a copy of the app on it.
    #[command(after_help = REHEARSE)]
    Rehearse {
        /// The app.
        app: String,
        #[command(flatten)]
        which: Place,
    },
    /// Make a backup and remove old ones now, while an append-only server allows deleting.
    #[command(after_help = prune::EXAMPLES)]
    Prune(Place),
    /// Remove all backups of volumes or images that no longer exist.
    #[command(after_help = FORGET)]
    Forget(forget::Forget),
    /// Let newer backups expire that a restore has passed over.
    #[command(after_help = release::EXAMPLES)]
    Release(release::Release),
    /// End the warning of a volume with lost or rotten files, and let its held backups expire.
    #[command(after_help = dismiss::EXAMPLES)]
    Dismiss {
        /// The volume.
        volume: String,
        /// Accept its rotten files as they are, instead of dismissing a loss.
        #[arg(long)]
        rotten: bool,
    },
}

pub(crate) async fn run(backup: Backup) -> anyhow::Result<()> {
    let api_client = backup.socket.client()?;
    match backup.command {
        Some(Command::Init {
            place,
            no_schedule,
            s3,
            which,
        }) => init::init(&api_client, &place, &s3, which.into(), no_schedule).await,
        Some(Command::Ls { which, output }) => list::list(&api_client, which.into(), output).await,
        Some(Command::Sheet(output)) => print_sheet(&api_client, output).await,
        Some(Command::Prune(which)) => prune::run(&api_client, which.into()).await,
        Some(Command::Forget(arguments)) => forget::run(&api_client, &arguments).await,
        Some(Command::Release(arguments)) => release::run(&api_client, &arguments).await,
        Some(Command::Dismiss { volume, rotten }) => dismiss::run(&api_client, &volume, rotten).await,
        Some(Command::Repair { volume }) => {
            let spec = OperationSpec::RepairFiles(RepairFiles::of(&volume));
            carry_out(&api_client, &spec).await.map(drop)
        }
        Some(Command::Rehearse { app, which }) => {
            let spec = Rehearse {
                app,
                place: which.into(),
            };
            carry_out(&api_client, &OperationSpec::Rehearse(spec))
                .await
                .map(drop)
        }
        Some(Command::Check) => run::check(&api_client).await,
        Some(Command::Key(output)) => {
            let settings = Settings::read(&api_client).await?;
            if output.json {
                return print_json(&json!({ "Key": settings.key }));
            }
            println!("{}\n{}", settings.key, key::KEEP);
            Ok(())
        }
        None => match &backup.schedule {
            Some(time) => schedule::set(&api_client, time, backup.keep).await,
            None => run::run(&api_client, &backup).await,
        },
    }
}

async fn print_sheet(api_client: &ApiClient, output: Output) -> anyhow::Result<()> {
    let sheet = sheet::read(api_client).await?;
    if output.json {
        return print_json(&json!({ "Key": sheet.key, "Facts": sheet.facts, "Steps": sheet.steps }));
    }
    println!(
        "Bramble: keep this sheet away from the boards. Its key opens all files and passwords of the cluster.\n"
    );
    for (caption, value) in [("Key".to_owned(), sheet.key)].into_iter().chain(sheet.facts) {
        println!("{caption}: {value}");
    }
    println!("\nIf all boards are lost:");
    for (number, step) in (1..).zip(sheet.steps) {
        println!("{number}. {step}");
    }
    Ok(())
}

/// Lists a repository. Warns of unreadable snapshots.
async fn snapshots(api_client: &ApiClient, settings: &Settings) -> anyhow::Result<BackupListing> {
    let listing = workflows::backup::snapshots::list(api_client, settings).await?;
    for id in &listing.unreadable {
        eprintln!("skipping unreadable snapshots/{id}: bramble backup check removes it if it is damaged");
    }
    Ok(listing)
}
