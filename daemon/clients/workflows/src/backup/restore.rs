//! Plans the restore of a volume: which backup, on which board, and in place of which copy.

use super::{Settings, Snapshot, choice, snapshots};
use crate::volume;
use anyhow::{Context as _, bail, ensure};
use client::ApiClient;
use management::api;
use management::{AppStatus, Restore, RestoreApp};
use model::{
    AppSnapshot, BackupPlace, LocalCopy, LocalVolume, Node, NodeState, REPLICATED, SnapshotTag, Volume,
};
use serde_json::Value;

/// A restore as the user asks for it.
#[derive(Default)]
pub struct Wanted<'a> {
    /// The volume that was backed up.
    pub volume: &'a str,
    /// The beginning of a snapshot's ID; by default the last complete backup.
    pub snapshot: Option<&'a str>,
    /// The name of the restored volume, if it is not the original name.
    pub new_name: Option<&'a str>,
    /// True if the restore replaces an existing volume.
    pub replace: bool,
    /// True if even a damaged backup may replace the volume.
    pub partial: bool,
    /// The board to restore on; by default the board that has or had the volume.
    pub board: Option<&'a str>,
    /// True if only a file is read from the backup.
    pub is_for_file: bool,
    /// The place that has the backup.
    pub place: BackupPlace,
}

impl Wanted<'_> {
    /// The name of the restored volume.
    pub fn name(&self) -> &str {
        self.new_name.unwrap_or(self.volume)
    }
}

/// The operation that performs a restore: [`choose`] and [`locate`] with the cluster's current state.
///
/// # Errors
/// If there is no such snapshot, or no board to restore it on.
pub async fn plan(api_client: &ApiClient, wanted: &Wanted<'_>) -> anyhow::Result<Restore> {
    let listing = snapshots::list(api_client, &Settings::of(api_client, wanted.place).await?).await?;
    let nodes: Vec<Node> = api_client.get("/nodes").await?;
    let volumes: Vec<LocalVolume> = api_client.call(api::local_volumes()).await?;
    let local = volumes.iter().find(|local| local.name == wanted.volume);
    let chosen = choose(wanted, &listing.snapshots, local, &nodes)?;
    Ok(locate(api_client, wanted, chosen, &volumes, &nodes).await?.0)
}

/// The backup to restore, and the copy of the local volume that it was made from.
///
/// # Errors
/// If the volume has no such backup, or its last backup may be a twin's.
pub fn choose<'a>(
    wanted: &Wanted<'_>,
    all: &'a [Snapshot],
    volume: Option<&'a LocalVolume>,
    nodes: &[Node],
) -> anyhow::Result<(&'a Snapshot, Option<&'a LocalCopy>)> {
    let name = wanted.volume;
    let primary = volume.and_then(LocalVolume::primary);
    let copies = primary
        .into_iter()
        .chain(volume.iter().flat_map(|volume| &volume.copies));
    let mut copies = copies.filter(|copy| copy.has_data());
    if let Some(id) = wanted.snapshot {
        let snapshot = choice::by_id(all, name, id)?;
        return Ok((
            snapshot,
            copies.find(|copy| copy.board == snapshot.host).or(primary),
        ));
    }
    // Without other options, the user is restoring for a service that waits for a lost copy, which may be a twin.
    let is_awaited =
        |copy: &&LocalCopy| is_lost(copy, nodes) && (!copy.users.is_empty() || primary == Some(copy));
    let is_plain = !wanted.replace && wanted.new_name.is_none() && !wanted.is_for_file;
    let copy = copies.find(is_awaited).filter(|_| is_plain).or(primary);
    let snapshot = choice::last(all, name, volume.zip(copy))?;
    if let Some((volume, copy)) = volume.zip(copy) {
        choice::check_certain(snapshot, all, volume, copy)?;
    }
    Ok((snapshot, copy))
}

/// The restore of the chosen backup, and its board.
///
/// # Errors
/// If no board can take the volume, or the volume exists and `replace` is not set.
pub async fn locate<'a>(
    api_client: &ApiClient,
    wanted: &Wanted<'_>,
    (snapshot, copy): (&Snapshot, Option<&LocalCopy>),
    volumes: &[LocalVolume],
    nodes: &'a [Node],
) -> anyhow::Result<(Restore, &'a Node)> {
    let source = wanted.volume;
    let name = wanted.name();
    let local = |name: &str| volumes.iter().find(|volume| volume.name == name);
    let replaced = match name == source {
        true => copy,
        false => local(name).and_then(LocalVolume::primary),
    };
    let home = replaced.or(copy).map_or(&snapshot.host, |copy| &copy.board);
    let node = board(api_client, wanted, name, home, nodes).await?;
    if let Some(copy) =
        replaced.filter(|copy| !wanted.replace && copy.node != node.id && !is_lost(copy, nodes))
    {
        // The store may still list a volume that was just removed.
        ensure!(
            volume::find(api_client, name).await?.is_none(),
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
        replace: wanted.replace,
        partial: wanted.partial,
        place: wanted.place,
    };
    Ok((spec, node))
}

/// The restore of all volumes of an app to one moment: that of the snapshot with this ID, or else that of its unfinished
/// restore, or else the last complete one. Returns one of the snapshots too.
///
/// # Errors
/// If the app has no such backup, or has lost a board.
pub async fn plan_app(
    api_client: &ApiClient,
    name: &str,
    snapshot: Option<&str>,
    place: BackupPlace,
) -> anyhow::Result<(RestoreApp, Snapshot)> {
    let apps: Vec<AppStatus> = api_client.call(api::apps(None)).await?;
    let app = apps
        .iter()
        .find(|status| status.app.name == name)
        .with_context(|| format!("app {name} not found: see bramble app ls"))?;
    ensure!(
        app.lost_boards.is_empty(),
        "{name} has lost a board: bramble app continue {name} BOARD restores it on another"
    );
    let members = [app.services.as_slice(), app.container_services.as_slice()].concat();
    let service = members
        .first()
        .cloned()
        .with_context(|| format!("{name} was removed: deploy it first"))?;
    // Asking for the second place is a choice of another backup, unless the restore was from there.
    if let Some(unfinished) = &app.app.unfinished_restore
        && snapshot.is_none()
        && (place.is_first() || place == unfinished.place)
    {
        let mut spec = unfinished.clone();
        // The app may have been deployed anew.
        if !members.contains(&spec.service) {
            spec.service = service;
        }
        let saved = Box::pin(first_snapshot(api_client, &spec)).await?;
        return Ok((spec, saved));
    }
    let listing = snapshots::list(api_client, &Settings::of(api_client, place).await?).await?;
    let all = snapshot.map_or_else(|| listing.candidates(), |_| listing.snapshots.clone());
    let mut usable: Vec<&Snapshot> = all.iter().collect();
    if let Some(id) = snapshot {
        let chosen = all
            .iter()
            .find(|one| one.id.starts_with(id))
            .with_context(|| format!("no backup has the id {id}: see bramble backup ls"))?;
        usable.retain(|one| one.tag(SnapshotTag::Moment) == chosen.tag(SnapshotTag::Moment));
    }
    // A volume that was added after the backup stays as it is.
    let saved = app
        .volumes
        .iter()
        .filter(|volume| usable.iter().any(|one| one.volume() == Some(&volume.name)));
    let volumes: Vec<String> = saved.clone().map(|volume| volume.name.clone()).collect();
    let found = model::last_moment(&usable, &volumes).with_context(|| {
        format!("{name} has no such complete backup of one moment: see bramble backup ls, and restore single volumes with --volume")
    })?;
    let nodes: Vec<Node> = api_client.get("/nodes").await?;
    let on_board = |(volume, snapshot): (&management::AppVolume, &&Snapshot)| AppSnapshot {
        volume: volume.name.clone(),
        node: volume
            .boards
            .first()
            .and_then(|board| Node::named(&nodes, board))
            .map(|node| node.id.clone())
            .unwrap_or_default(),
        snapshot: snapshot.id.clone(),
        time: snapshot.timestamp(),
    };
    let spec = RestoreApp {
        service,
        digest: String::new(),
        snapshots: saved.zip(&found).map(on_board).collect(),
        volumes,
        place,
    };
    Ok((spec, found.first().map(|one| (*one).clone()).unwrap_or_default()))
}

async fn first_snapshot(api_client: &ApiClient, spec: &RestoreApp) -> anyhow::Result<Snapshot> {
    let listing = snapshots::list(api_client, &Settings::of(api_client, spec.place).await?).await?;
    let find = |wanted: &AppSnapshot| {
        listing
            .snapshots
            .iter()
            .find(|one| one.id.starts_with(&wanted.snapshot))
            .cloned()
    };
    spec.snapshots.first().and_then(find).context(
        "the backup of the unfinished restore is gone: see bramble backup ls, and choose another with --snapshot ID",
    )
}

/// The restore of a replicated volume whose copies are all lost.
///
/// # Errors
/// If there is no such volume.
pub async fn plan_lost(
    api_client: &ApiClient,
    name: &str,
    snapshot: &str,
) -> anyhow::Result<management::RestoreLost> {
    let known = volume::replicated(api_client)
        .await?
        .into_iter()
        .find(|known| known.volume.spec.name == name);
    Ok(management::RestoreLost {
        volume: name.to_owned(),
        lost: known
            .with_context(|| format!("{name} is no replicated volume"))?
            .volume
            .id,
        snapshot: snapshot.to_owned(),
        ..management::RestoreLost::default()
    })
}

fn is_lost(copy: &LocalCopy, nodes: &[Node]) -> bool {
    let node = nodes.iter().find(|node| node.id == copy.node);
    copy.is_unavailable() || node.is_none_or(|node| node.status.state == NodeState::Down)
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
    wanted: &Wanted<'_>,
    name: &str,
    home: &str,
    nodes: &'a [Node],
) -> anyhow::Result<&'a Node> {
    let replicated = volume::replicated(api_client).await.unwrap_or_default();
    let volume = match replicated.iter().any(|known| known.volume.spec.name == name) {
        true => volume::find(api_client, name).await?,
        false => None,
    };
    if let Some(volume) = &volume {
        check_open(volume, wanted.replace, wanted.board)?;
    }
    let writer = volume.and_then(|volume| volume.status).map(|status| status.board);
    if let Some(board) = writer.as_deref().or(wanted.board) {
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

#[cfg(test)]
mod tests {
    use super::*;
    use model::VolumeStatus;

    #[test]
    fn a_default_board_that_is_down_is_refused() {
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
