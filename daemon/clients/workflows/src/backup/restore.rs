//! Plans the restore of a volume: which backup, on which board, and in place of which copy.

use super::places::{self, Found};
use super::snapshots::Listing;
use super::{Snapshot, choice, held, passed_over, second_attempt};
use crate::volume;
use anyhow::{Context as _, bail, ensure};
use client::ApiClient;
use management::Restore;
use management::api;
use model::{AppSnapshot, BackupPlace, LocalCopy, LocalVolume, Node, NodeState, REPLICATED, Volume};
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
    /// The place that is asked first.
    pub place: BackupPlace,
}

impl Wanted<'_> {
    /// The name of the restored volume.
    pub fn name(&self) -> &str {
        self.new_name.unwrap_or(self.volume)
    }
}

/// A volume's backup.
pub struct Chosen {
    /// The snapshot.
    pub snapshot: Snapshot,
    /// The copy of the local volume that it was made from.
    copy: Option<LocalCopy>,
    /// The newer backups that are incomplete, unless the user has chosen the snapshot.
    passed_over: Vec<AppSnapshot>,
}

/// The operation that performs a restore: [`find`] and [`locate`].
///
/// # Errors
/// If there is no such snapshot, or no board to restore it on.
pub async fn plan(api_client: &ApiClient, wanted: &Wanted<'_>) -> anyhow::Result<Restore> {
    let found = Box::pin(find(api_client, wanted)).await?;
    Ok(Box::pin(locate(api_client, wanted, &found)).await?.0)
}

/// The backup to restore. Its notices name its defects, and later backups that are passed over.
///
/// # Errors
/// If the volume has no such backup, or its last backup may be a twin's.
pub async fn find(api_client: &ApiClient, wanted: &Wanted<'_>) -> anyhow::Result<Found<Chosen>> {
    let nodes: Vec<Node> = api_client.get("/nodes").await?;
    let volumes: Vec<LocalVolume> = api_client.call(api::local_volumes()).await?;
    let local = volumes.iter().find(|local| local.name == wanted.volume);
    let pick = |listing: &Listing| {
        let all = wanted
            .snapshot
            .map_or_else(|| listing.candidates(), |_| listing.snapshots.clone());
        let (snapshot, copy) = choose(wanted, &all, local, &nodes)?;
        let chosen = Chosen {
            snapshot: snapshot.clone(),
            copy: copy.cloned(),
            passed_over: match wanted.snapshot {
                None => passed_over::incomplete_after(snapshot, &all),
                Some(_) => Vec::new(),
            },
        };
        Ok((chosen, defects(snapshot, &all)))
    };
    let mut found = Box::pin(places::search(api_client, wanted.place, pick)).await?;
    let (backup, defects) = found.backup;
    if wanted.snapshot.is_none() && found.settings.place.is_first() {
        found
            .notices
            .extend(Box::pin(places::newer_at_second(api_client, &backup.snapshot)).await);
    }
    if wanted.replace && wanted.snapshot.is_none() {
        second_attempt::check(api_client, &backup.snapshot).await?;
    }
    let losses = held::loss_notices(api_client, std::slice::from_ref(&backup.snapshot)).await;
    Ok(Found {
        settings: found.settings,
        backup,
        notices: [found.notices, defects, losses].concat(),
    })
}

/// The defects of the chosen backup, and of later backups.
fn defects(snapshot: &Snapshot, all: &[Snapshot]) -> Vec<String> {
    let of_volume = all
        .iter()
        .filter(|one| one.path == snapshot.path && one.host == snapshot.host);
    let warning = |one: &Snapshot| {
        let (defect, id, time) = (one.defect()?, one.short_id(), &one.time);
        Some(match one.id == snapshot.id {
            true => format!("The backup from {time} is {defect}. See bramble backup ls for other backups"),
            false => {
                format!("A later backup, from {time}, is {defect}. To use it anyway, pass --snapshot {id}")
            }
        })
    };
    of_volume
        .skip_while(|one| one.id != snapshot.id)
        .filter_map(warning)
        .collect()
}

fn choose<'a>(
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
pub async fn locate(
    api_client: &ApiClient,
    wanted: &Wanted<'_>,
    found: &Found<Chosen>,
) -> anyhow::Result<(Restore, Node)> {
    let nodes: &[Node] = &api_client.get::<Vec<Node>>("/nodes").await?;
    let volumes: Vec<LocalVolume> = api_client.call(api::local_volumes()).await?;
    let (snapshot, copy) = (&found.backup.snapshot, found.backup.copy.as_ref());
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
            !name.starts_with('/') && volume::find(api_client, name).await?.is_none(),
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
        place: found.settings.place,
        mounted: None,
        passed_over: match name == source {
            true => found.backup.passed_over.clone(),
            false => Vec::new(),
        },
    };
    Ok((spec, node.clone()))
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
    let newer = |listing: &Listing| {
        let all = &listing.snapshots;
        choice::by_id(all, name, snapshot).map(|chosen| passed_over::incomplete_after(chosen, all))
    };
    let found = Box::pin(places::search(api_client, BackupPlace::First, newer)).await?;
    Ok(management::RestoreLost {
        place: found.settings.place,
        volume: name.to_owned(),
        lost: known
            .with_context(|| format!("{name} is no replicated volume"))?
            .volume
            .id,
        snapshot: snapshot.to_owned(),
        passed_over: found.backup,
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
