//! `bramble restore --volume`: a volume, or one file of it, comes back from a backup. With `--lost`, [`restore_lost`] does it.

use super::restore_steps::{chosen, restore_at, show, tell_problems, warn_of_defects};
use super::settings::Settings;
use super::{Snapshot, request, restore_lost, snapshots};
use crate::api_client::{ApiClient, Upload};
use anyhow::{Context as _, anyhow, bail, ensure};
use clap::Args;
use http::Method;
use model::{Node, NodeState, REPLICATED, Volume, VolumeStatus};
use serde_json::{Value, json};
use std::fs::File;
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};
use tokio::signal::unix::{SignalKind, signal};

/// Options of `bramble restore` for volumes.
#[derive(Args)]
pub struct RestoreVolume {
    /// Volume to restore from a backup.
    #[arg(long, value_name = "VOLUME", value_parser = volume_name, group = "from-backup")]
    volume: Option<String>,
    /// Restore the last backups of all replicated volumes whose boards are lost.
    #[arg(long, conflicts_with_all = ["volume", "name", "cluster"], group = "from-backup")]
    lost: bool,
    /// Backup to take, by the beginning of its id [default: the last whole one].
    #[arg(long, value_name = "ID", requires = "volume")]
    snapshot: Option<String>,
    /// Name for the restored volume [default: the one that it had].
    #[arg(long = "as", value_name = "NAME", requires = "volume", value_parser = volume_name)]
    new_name: Option<String>,
    /// Remove the volume that is there. No container may be running with it.
    #[arg(long, requires = "volume")]
    replace: bool,
    /// Replace it even if the backup is damaged and lacks files.
    #[arg(long, requires = "replace")]
    partial: bool,
    /// Board to restore it on [default: the one that has the volume, else the one that had it].
    #[arg(long, value_name = "BOARD", requires = "volume")]
    board: Option<String>,
    /// File of the volume to write to standard output, instead of restoring the volume.
    #[arg(long, value_name = "PATH", requires = "volume", conflicts_with_all = ["new_name", "replace", "board"])]
    file: Option<String>,
    /// File to write instead of standard output.
    #[arg(long, short, value_name = "FILE", requires = "file")]
    output: Option<PathBuf>,
    /// Socket of the Engine API [default: the one in DOCKER_HOST, else /run/docker.sock].
    #[arg(long, value_name = "SOCKET", requires = "from-backup")]
    api: Option<PathBuf>,
}

fn volume_name(text: &str) -> Result<String, String> {
    model::check_volume_name(text).map(|()| text.to_owned())
}

impl RestoreVolume {
    /// True if volumes are to be restored.
    pub fn is_asked(&self) -> bool {
        self.volume.is_some() || self.lost
    }
}

/// Restores a volume, or all that are lost.
///
/// # Errors
/// The reason why one can't be; then there is no part of it.
pub fn restore(arguments: &RestoreVolume) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?;
    runtime.block_on(run(arguments))
}

async fn run(arguments: &RestoreVolume) -> anyhow::Result<()> {
    let api_client = ApiClient::find(arguments.api.clone())?;
    if arguments.lost {
        return Box::pin(restore_lost::run(&api_client)).await;
    }
    let volume = arguments.volume.as_deref().unwrap_or_default();
    let settings = Settings::read(&api_client).await?;
    let all = snapshots(&api_client, &settings).await?;
    let there = show(&api_client, volume).await?;
    let snapshot = chosen(&all, volume, arguments.snapshot.as_deref())?;
    if let Some(there) = there.filter(|_| arguments.snapshot.is_none()) {
        check_same(there, snapshot, &all)?;
    }
    warn_of_defects(snapshot, &all);
    if let Some(file) = &arguments.file {
        let path = format!("{}/_data/{}", snapshot.path, file.trim_start_matches('/'));
        let request = request(
            &settings,
            "file",
            json!({ "Snapshot": snapshot.id, "Path": path }),
        );
        return write_file(&api_client, &request, arguments.output.as_deref()).await;
    }
    let name = arguments.new_name.as_deref().unwrap_or(volume);
    let node = board(&api_client, arguments, name, &snapshot.host).await?;
    let more = json!({
        "Snapshot": snapshot.id, "Path": snapshot.path, "Volume": name, "Replace": arguments.replace,
        "Partial": arguments.partial,
    });
    let path = format!("/bramble/nodes/{}/backup", node.id);
    let restored = restore_at(&api_client, &path, name, &request(&settings, "restore", more)).await;
    // The reason may say what to do on that board.
    let problems = restored.with_context(|| node.description.hostname.clone())?;
    println!(
        "{name} is on {}, as it was at {}",
        node.description.hostname, snapshot.time
    );
    ensure!(
        tell_problems(&problems),
        "{name} lacks the files above. bramble backup ls lists other backups"
    );
    Ok(())
}

/// Refuses to choose the last backup for a person if it may be that of another volume with the same name: several boards have one, or had one.
fn check_same(there: Volume, last: &Snapshot, all: &[Snapshot]) -> anyhow::Result<()> {
    // The board that writes a replicated volume saves it, and that may be any.
    let is_replicated = there.driver == REPLICATED;
    let VolumeStatus { board, also_on, .. } = status(Some(there));
    let (name, host) = (last.volume(), &last.host);
    if !also_on.is_empty() {
        bail!(
            "several boards have a volume {name}: {board}, {}. Choose the backup of one of them (bramble backup ls): --snapshot ID",
            also_on.join(", ")
        );
    }
    let has_own = || all.iter().any(|one| one.path == last.path && one.host == board);
    if !is_replicated && *host != board && has_own() {
        bail!(
            "{name} is on {board}, and the last backup of a volume {name} was made on {host}: that may have been another one. Choose a backup \
             (bramble backup ls): --snapshot ID"
        );
    }
    Ok(())
}

/// The boards of a volume.
fn status(volume: Option<Volume>) -> VolumeStatus {
    volume.and_then(|volume| volume.status).unwrap_or_default()
}

/// Refuses to restore a replicated volume on a board that does not have it open: that would get a local one of the same name. `asked`: the board that
/// a person has named.
fn check_open(volume: &Volume, replace: bool, asked: Option<&str>) -> anyhow::Result<()> {
    let (name, status) = (&volume.name, volume.status.as_ref());
    let board = status.map_or("", |status| status.board.as_str());
    if volume.driver != REPLICATED {
        return Ok(());
    }
    if !replace {
        bail!(
            "there is a volume {name}: restore the backup under another name (--as NAME), or in its place (--replace)"
        );
    }
    if board.is_empty() {
        bail!(
            "{name} is a replicated volume, which is closed while no container uses it. Make one that does (docker create --name hold -v \
             {name}:/data busybox), try again, and remove it then (docker rm hold)"
        );
    }
    if asked.is_some_and(|asked| asked != board) {
        bail!("{name} is a replicated volume, and open on {board}: leave out --board");
    }
    Ok(())
}

/// The board for the restored volume.
async fn board(
    api_client: &ApiClient,
    arguments: &RestoreVolume,
    name: &str,
    host: &str,
) -> anyhow::Result<Node> {
    let volume = show(api_client, name).await?;
    if let Some(volume) = &volume {
        check_open(volume, arguments.replace, arguments.board.as_deref())?;
    }
    let nodes: Vec<Node> = api_client.json(Method::GET, "/nodes", None).await?;
    if let Some(board) = &arguments.board {
        let named = Node::named(&nodes, board).cloned();
        return named.with_context(|| format!("the cluster has no board {board}"));
    }
    let is_replicated = volume.as_ref().is_some_and(|volume| volume.driver == REPLICATED);
    let mut there = status(volume);
    if !is_replicated && there.also_on.iter().any(|board| board == host) {
        host.clone_into(&mut there.board);
    }
    let info: Value = api_client.json(Method::GET, "/info", None).await?;
    let here = info["Name"].as_str().unwrap_or_default();
    let named = [there.board.as_str(), host, here]
        .iter()
        .find_map(|name| Node::named(&nodes, name));
    let board = named.context("this board is in no cluster")?;
    // A replicated volume is soon open on another board, if there is one with its files.
    if !is_replicated {
        check_answers(board)?;
    }
    Ok(board.clone())
}

/// Refuses a board that is down and that nobody has named: if it is lost, it is of no use to wait for it.
fn check_answers(board: &Node) -> anyhow::Result<()> {
    let name = &board.description.hostname;
    if board.status.state == NodeState::Down {
        bail!(
            "the volume would come back to {name}, which does not answer: try again when it is on. If it is lost, name another board: --board \
             BOARD"
        );
    }
    Ok(())
}

async fn write_file(api_client: &ApiClient, request: &Value, output: Option<&Path>) -> anyhow::Result<()> {
    let path = "/bramble/board/backup";
    let Some(output) = output else {
        let mut out = std::io::stdout().lock();
        return api_client
            .download(path, Upload::json(request), |piece| Ok(out.write_all(piece)?))
            .await;
    };
    let write = async |mut file: File| {
        api_client
            .download(path, Upload::json(request), |piece| Ok(file.write_all(piece)?))
            .await
    };
    let mut interrupt = signal(SignalKind::interrupt())?;
    write_whole(output, write, interrupt.recv()).await
}

/// Writes a file beside its place, and puts it there once it is whole. Nothing of it stays if it can't be written, or `interrupted` comes first.
async fn write_whole(
    output: &Path,
    write: impl AsyncFnOnce(File) -> anyhow::Result<()>,
    interrupted: impl Future,
) -> anyhow::Result<()> {
    let mut part = output.as_os_str().to_owned();
    part.push(".part");
    let part = PathBuf::from(part);
    let writing = || format!("writing {}", output.display());
    let file = File::create_new(&part).map_err(|error| match error.kind() {
        ErrorKind::AlreadyExists => anyhow!(
            "{} is there: an earlier try was broken off, or another one is under way. Remove it, and try again",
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
    use clap::{Arg, Command};
    use std::future::{pending, ready};

    #[test]
    fn the_socket_can_be_named_wherever_volumes_come_back() {
        let others = ["name", "cluster"].map(|name| Arg::new(name).long(name));
        let command = RestoreVolume::augment_args(Command::new("restore").args(others));
        for (words, is_taken) in [("--volume db", true), ("--lost", true), ("--name x", false)] {
            let line = format!("restore --api /socket {words}");
            let read = command.clone().try_get_matches_from(line.split(' '));
            assert_eq!(read.is_ok(), is_taken, "{line}");
        }
    }

    /// Two boards had different volumes of one name, and one of them is out of the cluster.
    #[test]
    fn the_last_backup_of_a_removed_board_is_not_taken_for_that_of_the_volume() {
        let snapshot = |host: &str, path: &str| Snapshot {
            host: host.to_owned(),
            path: path.to_owned(),
            ..Snapshot::default()
        };
        let checked = |driver: &str, also_on: &[&str], hosts: &[&str]| {
            let status = VolumeStatus {
                board: "home-1".to_owned(),
                also_on: also_on.iter().map(|board| (*board).to_owned()).collect(),
                ..VolumeStatus::default()
            };
            let there = Volume {
                driver: driver.to_owned(),
                status: Some(status),
                ..Volume::default()
            };
            let mut all = vec![snapshot("home-1", "/volumes/web")];
            all.extend(hosts.iter().map(|host| snapshot(host, "/volumes/db")));
            let checked = check_same(there, all.last().unwrap(), &all);
            checked.map_or_else(|error| error.to_string(), |()| String::new())
        };
        let text = checked("local", &[], &["home-1", "home-2"]);
        assert!(
            text.contains("was made on home-2") && text.contains("--snapshot ID"),
            "{text}"
        );
        assert_eq!(checked("local", &[], &["home-2", "home-1"]), "");
        // It came from there.
        assert_eq!(checked("local", &[], &["home-2"]), "");
        assert_eq!(checked(REPLICATED, &[], &["home-1", "home-2"]), "");
        assert!(checked("local", &["home-2"], &["home-2", "home-1"]).starts_with("several boards"));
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
        // The command was killed.
        let left = folder.path().join("app.conf.part");
        std::fs::write(&left, "").unwrap();
        let refused = write_whole(&output, write, pending::<()>()).await.unwrap_err();
        assert!(
            refused.to_string().contains("app.conf.part is there"),
            "{refused}"
        );
    }

    #[test]
    fn nobody_has_to_wait_for_a_lost_board() {
        let refused = |state| {
            let mut board = Node::default();
            "home-2".clone_into(&mut board.description.hostname);
            board.status.state = state;
            check_answers(&board).map_or_else(|error| error.to_string(), |()| String::new())
        };
        assert_eq!(refused(NodeState::Ready), "");
        let text = refused(NodeState::Down);
        assert!(text.contains("home-2") && text.contains("--board"), "{text}");
    }

    #[test]
    fn a_replicated_volume_is_restored_where_it_is_open() {
        let checked = |driver: &str, open: &str, replace, asked| {
            let status = VolumeStatus {
                board: open.to_owned(),
                ..VolumeStatus::default()
            };
            let volume = Volume {
                name: "db".to_owned(),
                driver: driver.to_owned(),
                status: Some(status),
                ..Volume::default()
            };
            check_open(&volume, replace, asked).map_or_else(|error| error.to_string(), |()| String::new())
        };
        assert_eq!(checked("local", "home-1", false, Some("home-2")), "");
        assert_eq!(checked(REPLICATED, "home-1", true, None), "");
        assert_eq!(checked(REPLICATED, "home-1", true, Some("home-1")), "");
        assert!(checked(REPLICATED, "home-1", true, Some("home-2")).contains("open on home-1"));
        assert!(checked(REPLICATED, "", true, None).contains("docker create --name hold -v db:/data"));
        assert!(checked(REPLICATED, "", false, None).contains("--replace"));
    }
}
