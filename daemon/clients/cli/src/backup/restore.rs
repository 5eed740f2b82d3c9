//! The options of `bramble restore` for backups, and `--volume`, which restores a volume or one of its files.

use super::access::S3Options;
use super::{restore_app, restore_cluster, restore_lost};
use crate::Socket;
use crate::operation::{carry_out, ending};
use anyhow::{Context as _, anyhow};
use clap::Args;
use client::ApiClient;
use management::api;
use management::{LostWish, OperationState, RestoreSubject, RestoreWish, VolumeWish};
use model::BackupPlace;
use serde_json::Value;
use std::fs::File;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use workflows::backup::snapshots::read_request;
use workflows::backup::{Settings, plan_restore};

/// Examples for `bramble restore --help`.
pub const RESTORE_EXAMPLES: &str = "\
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

/// Options of `bramble restore` for backups.
#[derive(Args)]
#[allow(clippy::struct_excessive_bools, reason = "each is a flag")]
pub struct Restore {
    /// Volume to restore from a backup, or the path of a saved folder.
    #[arg(long, value_name = "VOLUME", value_parser = data_name, group = "from-backup")]
    volume: Option<String>,
    /// Restore the last backups of all replicated volumes whose boards are lost.
    #[arg(long, group = "from-backup")]
    lost: bool,
    /// App whose volumes all go back to one moment.
    #[arg(long, value_name = "APP", group = "from-backup")]
    app: Option<String>,
    /// App or service whose volumes go back to the backup from before its failed update.
    #[arg(long, value_name = "APP", value_parser = crate::app::name, group = "from-backup", conflicts_with_all = ["second", "snapshot"])]
    before_update: Option<String>,
    /// Do not ask for confirmation.
    #[arg(long, conflicts_with_all = ["volume", "cluster"], requires = "from-backup")]
    yes: bool,
    /// Repository from which to restore the whole cluster, as given to bramble backup init.
    #[arg(long, value_name = "PLACE", group = "from-backup")]
    cluster: Option<String>,
    /// Volume that --app, --cluster or --lost leaves as it is. Can be repeated.
    #[arg(long, value_name = "VOLUME", requires = "from-backup", conflicts_with_all = ["volume", "before_update"])]
    without: Vec<String>,
    /// Also replace the apps and settings of a cluster that was restored before.
    #[arg(long, requires = "cluster")]
    start_over: bool,
    #[command(flatten)]
    s3: S3Options,
    /// Restore from the second place of backups, even if the first has the backup.
    #[arg(long, conflicts_with = "cluster", requires = "from-backup")]
    second: bool,
    /// Backup to restore, by ID or ID prefix [default: the last complete backup].
    #[arg(long, value_name = "ID", requires = "from-backup", conflicts_with = "lost")]
    snapshot: Option<String>,
    /// Name for the restored volume [default: its original name].
    #[arg(long = "as", value_name = "NAME", requires = "volume", value_parser = volume_name)]
    new_name: Option<String>,
    /// Replace the existing volume. No running container may be using it.
    #[arg(long, requires = "volume")]
    replace: bool,
    /// Replace the volume even if the backup is damaged and lacks files.
    #[arg(long, requires = "replace")]
    partial: bool,
    /// Board to restore the volume on; its services follow [default: the board that has or had it].
    #[arg(long, value_name = "BOARD", requires = "volume")]
    board: Option<String>,
    /// File of the volume to write to standard output, instead of restoring the volume.
    #[arg(long, value_name = "PATH", requires = "volume", conflicts_with_all = ["new_name", "replace", "board"])]
    file: Option<String>,
    /// File to write instead of standard output. Only you can read it.
    #[arg(long, short, value_name = "FILE", requires = "file")]
    output: Option<PathBuf>,
    #[command(flatten)]
    socket: Socket,
}

fn data_name(text: &str) -> Result<String, String> {
    model::check_data_name(text).map(|()| text.to_owned())
}

fn volume_name(text: &str) -> Result<String, String> {
    model::check_volume_name(text).map(|()| text.to_owned())
}

impl Restore {
    /// True if something is to be restored from a backup.
    pub fn is_asked(&self) -> bool {
        self.volume.is_some()
            || self.lost
            || self.app.is_some()
            || self.cluster.is_some()
            || self.before_update.is_some()
    }

    /// The options that name the cluster.
    pub fn socket(&self) -> &Socket {
        &self.socket
    }

    fn wish(&self, subject: RestoreSubject) -> RestoreWish {
        RestoreWish {
            subject,
            snapshot: self.snapshot.clone(),
            place: BackupPlace::of_option(self.second),
            without: Vec::new(),
        }
    }
}

/// Restores what the options name.
///
/// # Errors
/// If a volume cannot be restored. No partial volume is left.
pub fn restore(arguments: &Restore) -> anyhow::Result<()> {
    anyhow::ensure!(
        arguments.is_asked(),
        "name what to restore, with --app, --volume, --before-update, --lost or --cluster"
    );
    client::runtime()?.block_on(run(arguments))
}

async fn run(arguments: &Restore) -> anyhow::Result<()> {
    let api_client = arguments.socket.client()?;
    if let Some(app) = &arguments.before_update {
        return Box::pin(crate::app::restore_before_update(&api_client, app, arguments.yes)).await;
    }
    if arguments.lost {
        let wish = arguments.wish(RestoreSubject::Lost(LostWish {
            volume: None,
            without: arguments.without.clone(),
        }));
        return Box::pin(restore_lost::run(&api_client, &wish, arguments.yes)).await;
    }
    if let Some(app) = &arguments.app {
        let wish = RestoreWish {
            without: arguments.without.clone(),
            ..arguments.wish(RestoreSubject::App(app.clone()))
        };
        return Box::pin(restore_app::run(&api_client, app, wish, arguments.yes)).await;
    }
    if let Some(place) = &arguments.cluster {
        return Box::pin(restore_cluster::run(
            &api_client,
            (place, &arguments.s3),
            arguments.snapshot.as_deref(),
            &arguments.without,
            arguments.start_over,
        ))
        .await;
    }

    let volume = arguments.volume.as_deref().unwrap_or_default();
    match &arguments.file {
        Some(file) => Box::pin(read_file(&api_client, arguments, volume, file)).await,
        None => Box::pin(restore_volume(&api_client, arguments, volume)).await,
    }
}

async fn restore_volume(api_client: &ApiClient, arguments: &Restore, volume: &str) -> anyhow::Result<()> {
    let wanted = VolumeWish {
        volume: volume.to_owned(),
        new_name: arguments.new_name.clone(),
        replace: arguments.replace,
        partial: arguments.partial,
        board: arguments.board.clone(),
        fallback_board: None,
    };
    let name = wanted.name().to_owned();

    let plan = plan_restore(api_client, &arguments.wish(RestoreSubject::Volume(wanted))).await?;
    let first = plan.operations.first().zip(plan.snapshots.first());
    let (operation, snapshot) = first.context("the leader's plan has no restore")?;
    for notice in &plan.notices {
        eprintln!("{}", notice.text);
    }

    let restored = match carry_out(api_client, operation).await {
        Err(error) if ending(&error) != OperationState::Incomplete => return Err(error),
        ended => ended.map(drop),
    };
    println!(
        "{name} is on {}, as it was at {} on {}",
        plan.board.as_deref().unwrap_or_default(),
        snapshot.time,
        snapshot.host
    );
    restored.with_context(|| {
        format!("{name} lacks the files listed above (see bramble backup ls for other backups)")
    })
}

async fn read_file(
    api_client: &ApiClient,
    arguments: &Restore,
    volume: &str,
    file: &str,
) -> anyhow::Result<()> {
    let wish = arguments.wish(RestoreSubject::Files(volume.to_owned()));
    let plan = plan_restore(api_client, &wish).await?;
    let snapshot = plan
        .snapshots
        .first()
        .context("the leader's plan has no backup")?;
    for notice in &plan.notices {
        eprintln!("{}", notice.text);
    }

    let settings = Settings::of(api_client, plan.place).await?;
    let request = read_request(&settings, "file", (&snapshot.id, volume), file);
    write_file(api_client, &request, arguments.output.as_deref()).await
}

async fn write_file(api_client: &ApiClient, request: &Value, output: Option<&Path>) -> anyhow::Result<()> {
    let Some(output) = output else {
        return api_client
            .download(api::backup_work(request), std::io::stdout().lock())
            .await;
    };
    let write = async |file: File| api_client.download(api::backup_work(request), file).await;
    let mut interrupt = crate::platform::interrupts()?;
    write_whole(output, write, interrupt.recv()).await
}

/// Writes to a temporary file, and renames it when complete. Removes the file if writing fails or `interrupted` completes first.
async fn write_whole(
    output: &Path,
    write: impl AsyncFnOnce(File) -> anyhow::Result<()>,
    interrupted: impl Future,
) -> anyhow::Result<()> {
    let mut part = output.as_os_str().to_owned();
    part.push(".part");
    let part = PathBuf::from(part);
    let writing = || format!("writing {}", output.display());
    // The file's permissions are not known here, and it may hold keys.
    let created = crate::platform::create_private(&part);
    let file = created.map_err(|error| match error.kind() {
        ErrorKind::AlreadyExists => anyhow!(
            "{} already exists: an earlier attempt was interrupted, or another is under way. Remove the file \
             and try again",
            part.display()
        ),
        _ => anyhow::Error::new(error).context(writing()),
    })?;
    let written = tokio::select! {
        written = write(file) => written,
        _ = interrupted => Err(anyhow!("interrupted: {} was not written", output.display())),
    };
    let placed = written.and_then(|()| std::fs::rename(&part, output).with_context(writing));
    if placed.is_err() {
        let _ = std::fs::remove_file(&part);
    }
    placed
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Command;
    use std::future::{pending, ready};
    use std::io::Write as _;
    use std::os::unix::fs::MetadataExt as _;

    #[test]
    fn the_socket_can_be_named_wherever_volumes_come_back() {
        let command = Restore::augment_args(Command::new("restore"));
        for words in ["--volume db", "--lost", "--before-update shop"] {
            let line = format!("restore --api /socket {words}");
            let read = command.clone().try_get_matches_from(line.split(' '));
            assert!(read.is_ok(), "{line}");
        }
    }

    #[tokio::test]
    async fn an_interrupted_file_is_not_in_the_way_of_the_next_try() {
        async fn hang(_: File) -> anyhow::Result<()> {
            pending().await
        }
        async fn write(mut file: File) -> anyhow::Result<()> {
            Ok(file.write_all(b"whole")?)
        }
        let folder = tempfile::tempdir().unwrap();
        let output = folder.path().join("app.conf");
        let interrupted = write_whole(&output, hang, ready(())).await;
        assert!(interrupted.unwrap_err().to_string().starts_with("interrupted"));
        write_whole(&output, write, pending::<()>()).await.unwrap();
        assert_eq!(std::fs::read(&output).unwrap(), b"whole");
        assert_eq!(output.metadata().unwrap().mode() & 0o077, 0);
        // The command was killed.
        let left = folder.path().join("app.conf.part");
        std::fs::write(&left, "").unwrap();
        let refused = write_whole(&output, write, pending::<()>()).await.unwrap_err();
        assert!(
            refused.to_string().contains("app.conf.part already exists"),
            "{refused}"
        );
    }
}
