//! `bramble restore --cluster`: makes the first board with a new card the manager from a backup, with all local volumes of that backup.
//!
//! ```text
//!  ask for the key ── restore the store ── restore volumes ── record their location, set the store aside ── restart the daemon
//! ```
//! The board is unchanged until the last step, so the command can be retried.

use anyhow::{Context as _, bail, ensure};
use backup::place::{Access, Location, Place, Way, without_password};
use backup::{Report, Snapshot};
use cli::backup::{S3Options, ask_access, ask_key, replicated_steps, restore_all};
use controllers::{CLUSTER_BACKUP, FORMATS_IN_BACKUP, REPLICATED_IN_BACKUP};
use node::statedir::{check_copied, set_aside};
use std::io::ErrorKind;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::Path;

/// The folder that the membership is restored to, below the state folder.
const FOLDER: &str = "restored-cluster";

/// Does all but the last step, and returns the name of the membership to restore. `without`: volumes to skip. `board`: this board's name.
///
/// # Errors
/// A message for the user.
pub fn prepare(
    text: &str,
    options: &S3Options,
    without: &[String],
    state: &Path,
    board: &str,
) -> anyhow::Result<String> {
    let way = match Location::parse(text).map_err(anyhow::Error::msg)? {
        Location::Board { board: None, folder } => Way::Folder(folder),
        Location::Server(way) => way,
        Location::Board { .. } => {
            bail!("{text}: connect the disk to this board, mount it, and specify the folder")
        }
    };
    let access = ask_access(text, options)?;
    let place = Place {
        name: without_password(text),
        way,
        access: Access::read(&access).map_err(anyhow::Error::msg)?,
    };
    let key = ask_key(&format!("Key of the backups at {text}: "))?;
    let opened = backup::open(&place, &key, Report::default())?;
    let snapshots = opened.snapshots()?;
    drop(opened);
    let folder = state.join(FOLDER);
    let of_cluster = restore_newest_intact(&place, &key, &snapshots, &folder)?;
    let restored = replicated_volumes(&folder).and_then(|replicated| {
        let volumes = node::volumes_of_cluster_copy(&folder)?;
        // The boards that held replicated volumes may still exist, with newer data.
        let restored = restore_all(text, &key, access, &volumes, &[without, &replicated[..]].concat())?;
        // In the saved cluster, the disk was on a board that is now lost.
        if let Way::Folder(disk) = &place.way {
            node::note_backup_place(&folder, &format!("{board}:{}", disk.display()))?;
        }
        node::note_restored_volumes(&folder, &restored).map(|()| replicated)
    });
    // The folder contains the cluster's keys unencrypted.
    let replicated = restored.inspect_err(|_| drop(atomicfile::remove_folder(&folder)))?;
    let name = set_aside::put_restored(state, &folder)?;
    println!(
        "The cluster is restored as it was at {} on {}.",
        of_cluster.time, of_cluster.host
    );
    print!("{}", replicated_steps(&replicated));
    Ok(name)
}

/// Restores the cluster's files into `folder`, from the newest backup that has all of them.
fn restore_newest_intact<'a>(
    place: &Place,
    key: &str,
    snapshots: &'a [Snapshot],
    folder: &Path,
) -> anyhow::Result<&'a Snapshot> {
    let mut candidates = snapshots
        .iter()
        .rev()
        .filter(|one| one.path == CLUSTER_BACKUP && !one.incomplete)
        .peekable();
    ensure!(
        candidates.peek().is_some(),
        "{} has no backup of the cluster itself: see bramble restore --volume",
        place.name
    );
    for snapshot in candidates {
        atomicfile::remove_folder(folder)?;
        std::fs::DirBuilder::new().mode(0o700).create(folder)?;
        let report = Report::default().on_waiting(|reason| eprintln!("{reason}"));
        let content = backup::open(place, key, report)?.content(&snapshot.id)?;
        let reason = match content.restore(CLUSTER_BACKUP, folder, false, &Report::default()) {
            Ok(restored) if restored.lost.is_empty() => return Ok(snapshot),
            Ok(restored) => format!("these files are lost: {}", restored.lost.join(", ")),
            Err(backup::Error::Failed(reason)) => reason,
            Err(error) => return Err(error.into()),
        };
        eprintln!("Cannot use the cluster's backup from {}: {reason}", snapshot.time);
    }
    bail!("none of the cluster's backups can be restored")
}

/// The names of the cluster's replicated volumes. Refuses a cluster that this release cannot read, before any volume is restored.
fn replicated_volumes(folder: &Path) -> anyhow::Result<Vec<String>> {
    // Backups of earlier releases lack both files.
    match std::fs::read(folder.join(FORMATS_IN_BACKUP)) {
        Err(error) if error.kind() == ErrorKind::NotFound => {}
        formats => {
            check_copied(&formats?).context("the backup is from a newer release; nothing was restored")?
        }
    }
    Ok(atomicfile::read_json(&folder.join(REPLICATED_IN_BACKUP))?.unwrap_or_default())
}
