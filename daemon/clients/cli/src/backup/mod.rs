//! `bramble backup`, and restores from its repositories.

mod access;
mod init;
mod key;
mod lost;
mod older_leader;
mod restore;
mod restore_all;
mod restore_lost;
mod restore_steps;
mod run;
mod schedule;

pub use access::{S3Options, ask_access};
pub use key::ask_key;
pub use restore::{RestoreVolume, restore};
pub use restore_all::{replicated_steps, restore_all};

use crate::terminal::size;
use clap::{Args, Subcommand};
use client::ApiClient;
use model::is_being_filled;
use std::path::PathBuf;
use workflows::backup::{Settings, Snapshot};
use workflows::volume::Known;

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble backup init /mnt/usb/backups        first, create a repository on a disk mounted on this board
  bramble backup                              back up all volumes of all boards, and the cluster itself
  bramble backup db photos                    back up two volumes
  bramble backup --schedule 03:00 --keep 14   back up everything nightly, and keep 14 days of backups
  bramble backup --schedule off               turn the schedule off
  bramble backup ls                           list the backups
  bramble backup check                        verify all backups, and report and repair damage
  bramble backup key                          show the repository's key
  bramble restore --volume db --as db-old     restore a volume (see bramble restore --help)

Containers keep running while their volume is saved. If they changed files meanwhile, they are paused for a
few seconds while the changes are saved, so each backup is consistent. Backups are in restic's format, and
restic can read them with the same key. The managers run the backup, so it continues if this command is
killed: see bramble operation ls. Ctrl-C cancels the backup.";

const INIT: &str = "\
Examples:
  bramble backup init /mnt/usb/backups            a folder on a disk that is mounted on this board
  bramble backup init home-2:/mnt/usb/backups     the same on another board
  bramble backup init sftp:me@nas:/home/backups   a folder on a server that you can log in to with SSH
  bramble backup init s3:https://s3.eu-central-1.amazonaws.com/BUCKET/home
                                                  a folder in an existing bucket of an S3 server
  bramble backup init rest:http://nas:8000/       a restic REST server (rest-server)

The command prints the repository's key. Write it down: if all boards are lost, the backups cannot be read
without it.";

const LS: &str = "\
Example:
  bramble backup ls";

const CHECK: &str = "\
Example:
  bramble backup check

Reads the whole repository. Damaged files are reported and replaced, and the next backup saves their contents
again. Each scheduled backup checks a part of the data in the same way.";

const KEY: &str = "\
Example:
  bramble backup key";

/// `bramble backup`
#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Backup {
    #[command(subcommand)]
    command: Option<Command>,
    /// Volumes to back up [default: all volumes and the cluster itself].
    volumes: Vec<String>,
    /// Never pause containers; the files in a backup may then be inconsistent.
    #[arg(long, conflicts_with = "pause")]
    live: bool,
    /// No effect: containers are paused by default.
    #[arg(long, hide = true)]
    pause: bool,
    /// Back up everything daily at this time, in this board's time zone, or "off".
    #[arg(long, value_name = "HH:MM", conflicts_with_all = ["volumes", "live", "pause"])]
    schedule: Option<String>,
    /// Days whose last backup is kept; older ones are removed [default: unchanged, or 14].
    #[arg(long, value_name = "DAYS", requires = "schedule")]
    keep: Option<usize>,
    /// Check a part of the backups first, and remove old backups afterwards, as the schedule does.
    #[arg(long, hide = true)]
    scheduled: bool,
    /// Socket of the Engine API [default: the one in DOCKER_HOST, else /run/docker.sock].
    #[arg(long, value_name = "SOCKET", global = true)]
    api: Option<PathBuf>,
}

/// Subcommands of `bramble backup`.
#[derive(Subcommand)]
enum Command {
    /// Create a repository for the cluster's backups, or use an existing one.
    #[command(after_help = INIT)]
    Init {
        /// Folder on this board, or another location (see the examples).
        place: String,
        #[command(flatten)]
        s3: S3Options,
    },
    /// List the backups.
    #[command(after_help = LS)]
    Ls,
    /// Verify all backups, and report and repair damage.
    #[command(after_help = CHECK)]
    Check,
    /// Show the repository's key.
    #[command(after_help = KEY)]
    Key,
}

pub(crate) async fn run(backup: Backup) -> anyhow::Result<()> {
    let api_client = ApiClient::find(backup.api.clone())?;
    match backup.command {
        Some(Command::Init { place, s3 }) => init::init(&api_client, &place, &s3).await,
        Some(Command::Ls) => list(&api_client).await,
        Some(Command::Check) => run::check(&api_client).await,
        Some(Command::Key) => {
            let settings = Settings::read(&api_client).await?;
            println!("{}\n{}", settings.key, key::KEEP);
            Ok(())
        }
        None => match &backup.schedule {
            Some(time) => schedule::set(&api_client, time, backup.keep).await,
            None => run::run(&api_client, &backup).await,
        },
    }
}

/// All snapshots of the cluster and its volumes, the oldest first. Warns of unreadable snapshots.
async fn snapshots(api_client: &ApiClient, settings: &Settings) -> anyhow::Result<Vec<Snapshot>> {
    let listing = workflows::backup::snapshots::list(api_client, settings).await?;
    for id in &listing.unreadable {
        eprintln!("skipping unreadable snapshots/{id}: bramble backup check removes it if it is damaged");
    }
    Ok(listing.snapshots)
}

async fn list(api_client: &ApiClient) -> anyhow::Result<()> {
    let settings = Settings::read(api_client).await?;
    let all = snapshots(api_client, &settings).await?;
    let widest = |of: fn(&Snapshot) -> &str| all.iter().map(|one| of(one).chars().count()).max();
    let volume = widest(Snapshot::volume).unwrap_or_default().max(6);
    let board = widest(|one| &one.host).unwrap_or_default().max(5);
    match all.is_empty() {
        true => println!("There are no backups yet: run bramble backup to create them."),
        false => println!(
            "{:<8}  {:<20}  {:<volume$}  {:<board$}  SIZE",
            "ID", "TIME", "VOLUME", "BOARD"
        ),
    }
    for one in &all {
        println!(
            "{:<8}  {:<20}  {:<volume$}  {:<board$}  {}{}",
            one.id.get(..8).unwrap_or_default(),
            format!("{}Z", one.time.get(..19).unwrap_or_default()),
            one.volume(),
            one.host,
            size(one.size),
            one.twin
                .then_some("twin: another board had the volume")
                .into_iter()
                .chain(one.defect())
                .map(|mark| format!("  {mark}"))
                .collect::<String>()
        );
    }
    let replicated = workflows::volume::replicated(api_client)
        .await
        .unwrap_or_default();
    let unsaved = without_backup(&replicated, &all);
    if !unsaved.is_empty() {
        println!(
            "\nThere is no backup of {} yet. Run bramble backup to make one.",
            unsaved.join(", ")
        );
    }
    println!("\n{}: {}", settings.repository, schedule::describe(&settings));
    Ok(())
}

/// Names of the replicated volumes that may have files, but no backup.
fn without_backup<'a>(replicated: &'a [Known], backups: &[Snapshot]) -> Vec<&'a str> {
    let volumes = replicated.iter().map(|one| &one.volume);
    let unsaved = volumes.filter(|volume| {
        let name = volume.spec.name.as_str();
        !volume.is_new && !is_being_filled(name) && backups.iter().all(|one| one.volume() != name)
    });
    unsaved.map(|volume| volume.spec.name.as_str()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{ReplicatedVolume, restoring_name};

    #[test]
    fn a_person_sees_which_replicated_volumes_were_never_saved() {
        let known = |name: &str, is_new| {
            let mut volume = ReplicatedVolume {
                is_new,
                ..ReplicatedVolume::default()
            };
            volume.spec.name = name.to_owned();
            Known {
                volume,
                ..Known::default()
            }
        };
        let all = [
            known("db", false),
            known("web", false),
            known("never-opened", true),
            known(&restoring_name(&"v".repeat(25).into()), false),
        ];
        let backup = Snapshot {
            path: "/volumes/web".to_owned(),
            ..Snapshot::default()
        };
        assert_eq!(without_backup(&all, &[backup]), ["db"]);
    }
}
