//! `bramble backup` and what it needs to restore: repositories of backups, saved to by all boards.

mod access;
mod choice;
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
mod settings;

pub use access::{S3Options, ask_access};
pub use key::ask_key;
pub use restore::{RestoreVolume, restore};
pub use restore_all::{replicated_steps, restore_all};

use crate::terminal::size;
use anyhow::Context as _;
use clap::{Args, Subcommand};
use client::ApiClient;
use model::is_being_filled;
use serde::Deserialize;
use serde_json::{Value, json};
use settings::Settings;
use std::path::PathBuf;
use std::time::Duration;

pub(crate) const EXAMPLES: &str = "\
Examples:
  bramble backup init /mnt/usb/backups        first, name the place: a disk that is mounted on this board
  bramble backup                              save all volumes of all boards, and the cluster itself
  bramble backup db photos                    save two volumes
  bramble backup --schedule 03:00 --keep 14   save all that every night, and keep the backups of 14 days
  bramble backup --schedule off               end that
  bramble backup ls                           list the backups
  bramble backup check                        read all backups back, and name and repair damage
  bramble backup key                          show their key again
  bramble restore --volume db --as db-old     restore a volume (see bramble restore --help)

Programs go on while their volume is saved. If they have changed files meanwhile, they stand still for seconds
while that is saved: so the files in a backup are of one moment. Backups have restic's format: restic reads
them with the same key. The managers carry a backup out, so it goes on if this command dies: see
bramble operation ls. Ctrl-C cancels it.";

const INIT: &str = "\
Examples:
  bramble backup init /mnt/usb/backups            a folder on a disk that is mounted on this board
  bramble backup init home-2:/mnt/usb/backups     the same on another board
  bramble backup init sftp:me@nas:/home/backups   a folder on a server that you log in to by ssh
  bramble backup init s3:https://s3.eu-central-1.amazonaws.com/BUCKET/home
                                                  a folder in a bucket of an S3 server, which has to be there
  bramble backup init rest:http://nas:8000/       a server of restic's REST protocol (rest-server)

It shows the repository's key. Write it down: once all boards are lost, nothing else opens the backups.";

const LS: &str = "\
Example:
  bramble backup ls";

const CHECK: &str = "\
Example:
  bramble backup check

It reads the whole repository back. Damaged files of the repository are named and replaced, and the
next backup saves again what was in them. Each scheduled backup does the same with a share of the data.";

const KEY: &str = "\
Example:
  bramble backup key";

/// `bramble backup`
#[derive(Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct Backup {
    #[command(subcommand)]
    command: Option<Command>,
    /// Volumes to save; without any, all of them and the cluster itself.
    volumes: Vec<String>,
    /// Let programs go on all the while: files in a backup may be of different moments.
    #[arg(long, conflicts_with = "pause")]
    live: bool,
    /// Without effect: containers are paused anyway.
    #[arg(long, hide = true)]
    pause: bool,
    /// Save everything daily at this time of this board's time zone, or "off".
    #[arg(long, value_name = "HH:MM", conflicts_with_all = ["volumes", "live", "pause"])]
    schedule: Option<String>,
    /// Days whose last backup stays. Older ones are removed [default: as before, else 14].
    #[arg(long, value_name = "DAYS", requires = "schedule")]
    keep: Option<usize>,
    /// Check a share of the backups first, and remove old ones afterwards, as the schedule does.
    #[arg(long, hide = true)]
    scheduled: bool,
    /// Socket of the Engine API [default: the one in DOCKER_HOST, else /run/docker.sock].
    #[arg(long, value_name = "SOCKET", global = true)]
    api: Option<PathBuf>,
}

/// Subcommands of `bramble backup`.
#[derive(Subcommand)]
enum Command {
    /// Make a repository for the cluster's backups, or use one that is there.
    #[command(after_help = INIT)]
    Init {
        /// Folder on this board, or one of the other places below.
        place: String,
        #[command(flatten)]
        s3: S3Options,
    },
    /// List the backups.
    #[command(after_help = LS)]
    Ls,
    /// Read all backups back, and name and repair damage.
    #[command(after_help = CHECK)]
    Check,
    /// Show the repository's key.
    #[command(after_help = KEY)]
    Key,
}

/// For the list of backups, which is read first: a disk that hangs never answers.
const LIST_TIMEOUT: Duration = Duration::from_secs(600);

/// The outcome of work on a repository that answers in one line.
#[derive(Deserialize)]
struct Answer<T> {
    aux: T,
}

/// A snapshot of a volume.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Snapshot {
    id: String,
    time: String,
    host: String,
    path: String,
    size: u64,
    incomplete: bool,
    damaged: bool,
    twin: bool,
    unreadable: bool,
}

impl Snapshot {
    /// What the backup lacks, if anything.
    fn defect(&self) -> Option<&'static str> {
        let damaged = self.damaged.then_some("damaged: files of it are lost");
        damaged.or(self
            .incomplete
            .then_some("incomplete: files could not be read, or changed meanwhile"))
    }

    /// The volume's name; the cluster itself is none.
    fn volume(&self) -> &str {
        self.path.strip_prefix("/volumes/").unwrap_or("(cluster)")
    }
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

/// The body of a request for work on the repository.
fn request(settings: &Settings, action: &str, more: Value) -> Value {
    let mut request = json!({
        "Repository": settings.repository, "Key": settings.key, "Access": settings.access, "Action": action,
    });
    if let (Some(all), Value::Object(more)) = (request.as_object_mut(), more) {
        all.extend(more);
    }
    request
}

/// All snapshots of the cluster and its volumes, the oldest first.
async fn snapshots(api_client: &ApiClient, settings: &Settings) -> anyhow::Result<Vec<Snapshot>> {
    let request = request(settings, "list", json!({}));
    let listed = api_client.work("/bramble/board/backup", &request);
    let mut answer: Answer<Vec<Snapshot>> = tokio::time::timeout(LIST_TIMEOUT, listed)
        .await
        .context("the disk or the server with the backups has not answered for ten minutes")??;
    for bad in answer.aux.iter().filter(|one| one.unreadable) {
        eprintln!(
            "snapshots/{} can't be read, and is skipped: bramble backup check removes it if it is damaged",
            bad.id
        );
    }
    // People may save other computers to the same repository.
    answer
        .aux
        .retain(|one| one.path == "/cluster" || one.path.starts_with("/volumes/"));
    Ok(answer.aux)
}

async fn list(api_client: &ApiClient) -> anyhow::Result<()> {
    let settings = Settings::read(api_client).await?;
    let all = snapshots(api_client, &settings).await?;
    let widest = |of: fn(&Snapshot) -> &str| all.iter().map(|one| of(one).chars().count()).max();
    let volume = widest(Snapshot::volume).unwrap_or_default().max(6);
    let board = widest(|one| &one.host).unwrap_or_default().max(5);
    match all.is_empty() {
        true => println!("There are no backups yet: bramble backup makes them."),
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
    let replicated = restore_lost::known(api_client).await.unwrap_or_default();
    let unsaved = without_backup(&replicated, &all);
    if !unsaved.is_empty() {
        println!(
            "\nThere is no backup of {} yet. A replicated volume is only saved while a container uses it.",
            unsaved.join(", ")
        );
    }
    println!("\n{}: {}", settings.repository, schedule::describe(&settings));
    Ok(())
}

/// Names of the replicated volumes that may have files, but no backup.
fn without_backup<'a>(replicated: &'a [lost::Known], backups: &[Snapshot]) -> Vec<&'a str> {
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
    use tokio::net::UnixListener;

    #[tokio::test(start_paused = true)]
    async fn nobody_waits_for_ever_for_a_disk_that_hangs() {
        let folder = tempfile::tempdir().unwrap();
        let socket = folder.path().join("docker.sock");
        // It takes the request, and never answers.
        let _listener = UnixListener::bind(&socket).unwrap();
        let (api_client, settings) = (
            ApiClient::new(socket),
            Settings::new(String::new(), String::new()),
        );
        let listed = tokio::time::timeout(2 * LIST_TIMEOUT, snapshots(&api_client, &settings));
        let error = listed.await.unwrap().unwrap_err().to_string();
        assert!(
            error.contains("the disk or the server with the backups"),
            "{error}"
        );
    }

    #[test]
    fn a_person_sees_which_replicated_volumes_were_never_saved() {
        let known = |name: &str, is_new| {
            let mut volume = ReplicatedVolume {
                is_new,
                ..ReplicatedVolume::default()
            };
            volume.spec.name = name.to_owned();
            lost::Known {
                volume,
                ..lost::Known::default()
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
