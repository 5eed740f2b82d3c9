//! `bramble restore --volume`: restores a volume, or one of its files, from a backup. [`restore_lost`] handles `--lost`.

use super::restore_steps::{restore_at, show, tell_problems, warn_of_defects};
use super::settings::Settings;
use super::{Snapshot, choice, older_leader, request, restore_lost, snapshots};
use crate::operation::carry_out;
use anyhow::{Context as _, anyhow, bail, ensure};
use clap::Args;
use client::{ApiClient, Upload};
use model::{LocalCopy, LocalVolume, Node, NodeState, OperationSpec, REPLICATED, Restore, Volume};
use serde_json::{Value, json};
use std::fs::File;
use std::io::{ErrorKind, Write};
use std::path::{Path, PathBuf};
use tokio::signal::unix::{SignalKind, signal};

/// Options of `bramble restore` for volumes.
#[derive(Args, Default)]
pub struct RestoreVolume {
    /// Volume to restore from a backup.
    #[arg(long, value_name = "VOLUME", value_parser = volume_name, group = "from-backup")]
    volume: Option<String>,
    /// Restore the last backups of all replicated volumes whose boards are lost.
    #[arg(long, conflicts_with_all = ["volume", "name", "cluster"], group = "from-backup")]
    lost: bool,
    /// Backup to restore, by ID or ID prefix [default: the last complete backup].
    #[arg(long, value_name = "ID", requires = "volume")]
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
/// If a volume cannot be restored. No partial volume is left.
pub fn restore(arguments: &RestoreVolume) -> anyhow::Result<()> {
    client::runtime()?.block_on(run(arguments))
}

async fn run(arguments: &RestoreVolume) -> anyhow::Result<()> {
    let api_client = ApiClient::find(arguments.api.clone())?;
    if arguments.lost {
        return Box::pin(restore_lost::run(&api_client)).await;
    }
    let source = arguments.volume.as_deref().unwrap_or_default();
    let name = arguments.new_name.as_deref().unwrap_or(source);
    let settings = Settings::read(&api_client).await?;
    let all = snapshots(&api_client, &settings).await?;
    let nodes: Vec<Node> = api_client.get("/nodes").await?;
    let volumes: Vec<LocalVolume> = match api_client.get("/bramble/local-volumes").await {
        Err(error) if client::is_unknown_route(&error) => {
            older_leader::local_volumes(&api_client, &nodes, [source, name]).await?
        }
        listed => listed?,
    };
    let local = |name: &str| volumes.iter().find(|volume| volume.name == name);
    let (snapshot, copy) = choose(arguments, &all, local(source), &nodes)?;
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
    let (spec, node) = locate(&api_client, arguments, (snapshot, copy), &volumes, &nodes).await?;
    let is_whole = perform(&api_client, &settings, spec).await?;
    println!(
        "{name} is on {}, as it was at {} on {}",
        node.description.hostname, snapshot.time, snapshot.host
    );
    ensure!(
        is_whole,
        "{name} lacks the files listed above: see bramble backup ls for other backups"
    );
    Ok(())
}

/// The operation that restores the snapshot with this ID as the volume `name`, as `bramble restore` would start it.
///
/// # Errors
/// If there is no such snapshot, or no board to restore it on.
pub async fn plan_restore(
    api_client: &ApiClient,
    (snapshot, volume): (&str, &str),
    name: &str,
    replace: bool,
    board: Option<&str>,
) -> anyhow::Result<Restore> {
    let arguments = RestoreVolume {
        volume: Some(volume.to_owned()),
        snapshot: Some(snapshot.to_owned()),
        new_name: Some(name.to_owned()),
        replace,
        board: board.map(str::to_owned),
        ..RestoreVolume::default()
    };
    let all = snapshots(api_client, &Settings::read(api_client).await?).await?;
    let nodes: Vec<Node> = api_client.get("/nodes").await?;
    let volumes: Vec<LocalVolume> = api_client.get("/bramble/local-volumes").await?;
    let local = volumes.iter().find(|local| local.name == volume);
    let chosen = choose(&arguments, &all, local, &nodes)?;
    Ok(locate(api_client, &arguments, chosen, &volumes, &nodes).await?.0)
}

/// The restore of the chosen backup, and its board.
async fn locate<'a>(
    api_client: &ApiClient,
    arguments: &RestoreVolume,
    (snapshot, copy): (&Snapshot, Option<&LocalCopy>),
    volumes: &[LocalVolume],
    nodes: &'a [Node],
) -> anyhow::Result<(Restore, &'a Node)> {
    let source = arguments.volume.as_deref().unwrap_or_default();
    let name = arguments.new_name.as_deref().unwrap_or(source);
    let local = |name: &str| volumes.iter().find(|volume| volume.name == name);
    let replaced = match name == source {
        true => copy,
        false => local(name).and_then(LocalVolume::primary),
    };
    let home = replaced.or(copy).map_or(&snapshot.host, |copy| &copy.board);
    let node = board(api_client, arguments, name, home, nodes).await?;
    if let Some(copy) =
        replaced.filter(|copy| !arguments.replace && copy.node != node.id && !is_lost(copy, nodes))
    {
        // The store may still list a volume that was just removed.
        ensure!(
            show(api_client, name).await?.is_none(),
            "volume {name} already exists on {}: restore the backup under another name (--as NAME), or in \
             its place (--replace)",
            copy.board
        );
    }
    let spec = Restore {
        snapshot: snapshot.id.clone(),
        source: source.to_owned(),
        volume: name.to_owned(),
        node: node.id.clone(),
        instead_of: replaced.map(|copy| copy.node.clone()),
        replace: arguments.replace,
        partial: arguments.partial,
    };
    Ok((spec, node))
}

/// Returns false if files are lost.
async fn perform(api_client: &ApiClient, settings: &Settings, spec: Restore) -> anyhow::Result<bool> {
    match carry_out(api_client, &OperationSpec::Restore(spec.clone())).await {
        Err(error) if client::is_unknown_route(&error) => {}
        ended => return Ok(ended?.status.error.is_none()),
    }
    let more = json!({
        "Snapshot": spec.snapshot, "Path": format!("/volumes/{}", spec.source), "Volume": spec.volume, "Replace": spec.replace,
        "Partial": spec.partial,
    });
    let path = format!("/bramble/nodes/{}/backup", spec.node);
    let request = request(settings, "restore", more);
    let restored = restore_at(api_client, &path, &spec.volume, &request).await?;
    Ok(tell_problems(&restored))
}

fn is_lost(copy: &LocalCopy, nodes: &[Node]) -> bool {
    let node = nodes.iter().find(|node| node.id == copy.node);
    copy.is_unavailable() || node.is_none_or(|node| node.status.state == NodeState::Down)
}

/// The backup to restore, and the copy of the local volume that it was made from.
fn choose<'a>(
    arguments: &RestoreVolume,
    all: &'a [Snapshot],
    volume: Option<&'a LocalVolume>,
    nodes: &[Node],
) -> anyhow::Result<(&'a Snapshot, Option<&'a LocalCopy>)> {
    let name = arguments.volume.as_deref().unwrap_or_default();
    let primary = volume.and_then(LocalVolume::primary);
    let copies = primary
        .into_iter()
        .chain(volume.iter().flat_map(|volume| &volume.copies));
    let mut copies = copies.filter(|copy| copy.has_data());
    if let Some(id) = &arguments.snapshot {
        let snapshot = choice::by_id(all, name, id)?;
        return Ok((
            snapshot,
            copies.find(|copy| copy.board == snapshot.host).or(primary),
        ));
    }
    // Without other options, the user is restoring for a service that waits for a lost copy, which may be a twin.
    let is_awaited =
        |copy: &&LocalCopy| is_lost(copy, nodes) && (!copy.users.is_empty() || primary == Some(copy));
    let is_plain = !arguments.replace && arguments.new_name.is_none() && arguments.file.is_none();
    let copy = copies.find(is_awaited).filter(|_| is_plain).or(primary);
    let snapshot = choice::last(all, name, volume.zip(copy))?;
    if let Some((volume, copy)) = volume.zip(copy) {
        choice::check_certain(snapshot, all, volume, copy)?;
    }
    Ok((snapshot, copy))
}

/// Refuses to restore a replicated volume on a board that does not have it open: that board would get a local volume of the same name.
/// `asked`: the board that the user named.
fn check_open(volume: &Volume, replace: bool, asked: Option<&str>) -> anyhow::Result<()> {
    let (name, status) = (&volume.name, volume.status.as_ref());
    let board = status.map_or("", |status| status.board.as_str());
    if volume.driver != REPLICATED {
        return Ok(());
    }
    if !replace {
        bail!(
            "volume {name} already exists: restore the backup under another name (--as NAME), or in its \
             place (--replace)"
        );
    }
    if board.is_empty() {
        bail!(
            "{name} is a replicated volume, which is closed while no container uses it. Create a container \
             (docker create --name hold -v {name}:/data busybox), try again, and then remove the container \
             (docker rm hold)"
        );
    }
    if asked.is_some_and(|asked| asked != board) {
        bail!("{name} is a replicated volume and is open on {board}: omit --board");
    }
    Ok(())
}

/// The board for the restored volume. `home`: the board that has or had the volume.
async fn board<'a>(
    api_client: &ApiClient,
    arguments: &RestoreVolume,
    name: &str,
    home: &str,
    nodes: &'a [Node],
) -> anyhow::Result<&'a Node> {
    let replicated = restore_lost::known(api_client).await.unwrap_or_default();
    let volume = match replicated.iter().any(|known| known.volume.spec.name == name) {
        true => show(api_client, name).await?,
        false => None,
    };
    if let Some(volume) = &volume {
        check_open(volume, arguments.replace, arguments.board.as_deref())?;
    }
    let writer = volume.and_then(|volume| volume.status).map(|status| status.board);
    if let Some(board) = writer.as_ref().or(arguments.board.as_ref()) {
        return Node::named(nodes, board).with_context(|| format!("the cluster has no board {board}"));
    }
    let info: Value = api_client.get("/info").await?;
    let here = info["Name"].as_str().unwrap_or_default();
    let board = Node::named(nodes, home).or_else(|| Node::named(nodes, here));
    let board = board.context("this board is not in a cluster")?;
    check_answers(board).map(|()| board)
}

/// Refuses a default board that is down: if the board is lost, waiting for it is pointless.
fn check_answers(board: &Node) -> anyhow::Result<()> {
    let name = &board.description.hostname;
    if board.status.state == NodeState::Down {
        bail!(
            "the volume would be restored on {name}, which does not answer: try again when that board is up. \
             If it is lost, choose another board with --board BOARD"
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
    let file = File::create_new(&part).map_err(|error| match error.kind() {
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
    use clap::{Arg, Command};
    use model::VolumeStatus;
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
            refused.to_string().contains("app.conf.part already exists"),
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
