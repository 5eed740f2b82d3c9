//! The restore of a whole cluster: which of its saved states, from where, and on which boards.

use super::{Settings, Snapshot};
use anyhow::{Context as _, bail, ensure};
use client::ApiClient;
use futures::future::join_all;
use http::Method;
use management::api;
use management::{AppStatus, RestoreClusterPlan, RestoreClusterRequest};
use model::errdefs::Reason;
use model::{
    CLUSTER_PATH, ClusterMark, DiskAction, DiskList, DiskState, Hidden, Node, NodeState, OperationId,
    SnapshotTag, cluster_marks, cluster_of, first_names, percent_encoded,
};
use std::time::Duration;

/// For a board to look for a repository: a disk may have to be mounted, or spin up.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(30);

/// The saved states of all clusters in a repository, the newest first.
pub fn states(all: &[Snapshot]) -> Vec<&Snapshot> {
    all.iter()
        .rev()
        .filter(|one| one.path == CLUSTER_PATH && one.is_whole())
        .collect()
}

/// What a saved state has, as a phrase: `saved by home-1, 12 services`.
pub fn describe(state: &Snapshot) -> String {
    let services = state
        .tag(SnapshotTag::Services)
        .map(|count| format!(", {count} {}", if count == "1" { "service" } else { "services" }));
    format!("saved by {}{}", state.host, services.unwrap_or_default())
}

/// The state whose ID has this prefix, or else the last one of the only cluster that ever had services. New boards may have saved their
/// empty cluster before the owner found the restore.
///
/// # Errors
/// If there is no such state, or several clusters had services.
pub fn choose<'a>(all: &'a [Snapshot], id: Option<&str>) -> anyhow::Result<&'a Snapshot> {
    let (states, marks) = (states(all), cluster_marks(all));
    if let Some(id) = id {
        let mut fitting = states.into_iter().filter(|one| one.id.starts_with(id));
        let found = fitting
            .next()
            .with_context(|| format!("no complete backup of a cluster has the id {id}"))?;
        ensure!(fitting.next().is_none(), "the id {id} matches several backups");
        return Ok(found);
    }
    let newest = *states
        .first()
        .context("the repository has no backup of a cluster itself: see bramble restore --volume")?;
    let mut used = states
        .iter()
        .filter(|one| one.tag(SnapshotTag::Services) != Some("0"))
        .map(|one| cluster_of(&marks, one));
    let Some(cluster) = used.next() else {
        return Ok(newest);
    };
    ensure!(
        used.all(|other| other == cluster),
        "the repository has backups of several clusters: choose one with --snapshot ID"
    );
    Ok(states
        .iter()
        .find(|one| cluster_of(&marks, one) == cluster)
        .unwrap_or(&newest))
}

/// The location of a repository on a data disk, which may be on any of the new boards. The disk is adopted, as the boards can't read it
/// otherwise. Other locations are returned as they are.
///
/// # Errors
/// If no board has that disk.
pub async fn locate(api_client: &ApiClient, location: &str) -> anyhow::Result<String> {
    let Some(name) = model::disk_of_path(location).filter(|_| board_and_folder(location).is_some()) else {
        return Ok(location.to_owned());
    };
    let find = async || {
        let list: DiskList = api_client.call(api::disks()).await?;
        let found = list
            .disks
            .into_iter()
            .find(|disk| disk.is_called(name) && disk.device.is_some());
        found.with_context(|| format!("no board has the disk {name}: plug it in, and see bramble disk ls"))
    };
    let mut disk = find().await?;
    if disk.state == DiskState::OtherCluster {
        api_client
            .call(api::change_node_disk(&disk.node_id, name, &DiskAction::Adopt))
            .await?;
        disk = find().await?;
    }
    let path = disk
        .path
        .with_context(|| format!("the disk {name} is {}: see bramble disk ls", disk.state.as_str()))?;
    Ok(format!(
        "{}:{path}{}",
        disk.board,
        location.split_once(name).map_or("", |(_, folder)| folder)
    ))
}

/// The board that a location names, if any, and its folder; none of a server.
fn board_and_folder(location: &str) -> Option<(Option<&str>, &str)> {
    let location = location.trim();
    if location.starts_with('/') {
        return Some((None, location));
    }
    let (board, folder) = location.split_once(':')?;
    let is_server = ["rest", "s3", "sftp"].contains(&board) || folder.starts_with("//");
    (folder.starts_with('/') && !is_server).then_some((Some(board), folder))
}

/// The location of an existing repository. A folder may be on any of the new boards, whichever board the location names.
///
/// # Errors
/// If no board has that folder or disk.
pub async fn find(api_client: &ApiClient, location: &str) -> anyhow::Result<String> {
    let location = locate(api_client, location).await?;
    let Some((named, folder)) = board_and_folder(&location) else {
        return Ok(location);
    };
    let has_repository = async |route: &str| {
        let path = format!("/bramble/{route}/repository/{}/config", percent_encoded(folder));
        let answer = tokio::time::timeout(SEARCH_TIMEOUT, api_client.ask(Method::GET, &path, None)).await;
        matches!(answer, Ok(Ok(_)))
    };
    let is_here = has_repository("board").await;
    if is_here && named.is_none() {
        return Ok(location);
    }
    // A board whose cluster has no leader knows no other boards.
    let mut nodes: Vec<Node> = api_client.get("/nodes").await.unwrap_or_default();
    nodes.retain(|node| node.status.state == NodeState::Ready);
    let routes = Vec::from_iter(nodes.iter().map(|node| format!("nodes/{}", node.id)));
    let answers = join_all(routes.iter().map(|route| has_repository(route))).await;
    let boards = Vec::from_iter(nodes.iter().map(|node| node.description.hostname.clone()));
    let found = boards.iter().zip(answers).filter(|(_, has_it)| *has_it);
    let found = Vec::from_iter(found.map(|(board, _)| board.clone()));
    let is_named = |board: &&String| named == Some(board.as_str());
    match (found.iter().find(is_named), found.as_slice()) {
        (None, _) if is_here => Ok(folder.to_owned()),
        (Some(board), _) | (None, [board]) => Ok(format!("{board}:{folder}")),
        (None, []) => bail!(
            "no board has backups in {folder} (asked: {}): plug in the disk, and wait until its board is in docker node ls",
            if boards.is_empty() {
                "this board".to_owned()
            } else {
                first_names(&boards)
            }
        ),
        (None, [board, ..]) => bail!(
            "several boards have backups in {folder} ({}): name one, as in {board}:{folder}",
            first_names(&found)
        ),
    }
}

/// What a user has chosen.
pub struct Choice<'a> {
    /// The state.
    pub state: &'a Snapshot,
    /// True if the user has left the choice to [`choose`].
    pub is_default: bool,
    /// The volumes to skip.
    pub without: &'a [String],
    /// As in [`RestoreClusterRequest::start_over`].
    pub start_over: bool,
}

/// Asks the client's board what [`begin`] would do.
///
/// # Errors
/// If the state can't be restored on these boards.
pub async fn plan(
    api_client: &ApiClient,
    request: &RestoreClusterRequest,
) -> anyhow::Result<RestoreClusterPlan> {
    match api_client.call(api::plan_cluster_restore(request)).await {
        // A board of an earlier release always replaces its store.
        Err(error) if error.is(Reason::UnknownRoute) => Ok(RestoreClusterPlan {
            replaces_store: true,
            needs_consent: true,
            notes: Vec::new(),
        }),
        planned => Ok(planned?),
    }
}

/// Makes the client's board the manager of the saved cluster, and has the other boards join it. The board's daemon restarts, and then
/// runs the operation whose ID this returns. If the saved cluster is running, the operation only brings back what it lacks.
///
/// # Errors
/// If the state can't be restored on these boards. Nothing is changed then.
pub async fn begin(api_client: &ApiClient, request: &RestoreClusterRequest) -> anyhow::Result<OperationId> {
    api_client.work(api::restore_cluster(request)).await
}

/// The request for [`plan`] and [`begin`]. `current`: the cluster that the boards are in now.
///
/// # Errors
/// If the restore would end apps of these boards.
pub async fn request(
    api_client: &ApiClient,
    settings: &Settings,
    choice: Choice<'_>,
    current: Option<&ClusterMark>,
) -> anyhow::Result<RestoreClusterRequest> {
    let mut nodes: Vec<Node> = api_client.get("/nodes").await.unwrap_or_default();
    // The boards of the saved cluster itself find their restored manager.
    let is_other = current.is_some_and(|cluster| !cluster.made(choice.state));
    nodes.retain(|node| is_other && node.status.state == NodeState::Ready);
    if nodes.len() > 1 {
        let apps: Vec<AppStatus> = api_client.call(api::apps(None)).await?;
        let running = apps
            .into_iter()
            .filter(|app| !(app.services.is_empty() && app.containers.is_empty()));
        let names: Vec<String> = running.map(|status| status.app.name).collect();
        if !names.is_empty() {
            bail!(
                "these boards have apps of their own, which the restore would end: {}. Remove them first; nothing was changed",
                first_names(&names)
            );
        }
    }
    let disks: DiskList = api_client.call(api::disks()).await.unwrap_or_default();
    let disks = disks
        .disks
        .into_iter()
        .filter(|disk| matches!(disk.state, DiskState::InUse | DiskState::OtherCluster));
    Ok(RestoreClusterRequest {
        repository: settings.repository.clone(),
        key: Hidden::new(settings.key.clone()),
        access: Hidden::new(settings.access.clone()),
        snapshot: choice.state.id.clone(),
        or_earlier: choice.is_default,
        without: choice.without.to_vec(),
        others: nodes.into_iter().map(|node| node.id).collect(),
        disks: disks.filter_map(|disk| disk.name).collect(),
        start_over: choice.start_over,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn state(id: &str, day: u8, cluster: Option<(&str, u8)>, services: u8) -> Snapshot {
        let time = |day: u8| format!("2026-12-{day:02}T03:00:00Z");
        let tags = cluster.iter().flat_map(|(name, founded)| {
            [
                SnapshotTag::Cluster.with(name),
                SnapshotTag::Founded.with(time(*founded)),
                SnapshotTag::Services.with(services),
            ]
        });
        Snapshot {
            id: id.to_owned(),
            time: time(day),
            path: CLUSTER_PATH.to_owned(),
            tags: tags.collect(),
            ..Snapshot::default()
        }
    }

    #[test]
    fn only_folders_are_looked_for_on_the_boards() {
        assert_eq!(board_and_folder("/mnt/a:b"), Some((None, "/mnt/a:b")));
        assert_eq!(
            board_and_folder("home-3:/mnt/usb"),
            Some((Some("home-3"), "/mnt/usb"))
        );
        for other in [
            "sftp:nas:/b",
            "sftp://nas//b",
            "rest:http://nas/",
            "https://nas/",
            "backups",
        ] {
            assert_eq!(board_and_folder(other), None, "{other}");
        }
    }

    #[test]
    fn an_empty_cluster_does_not_hide_the_one_that_burnt() {
        let (old, new) = (Some(("old", 1)), Some(("new", 10)));
        let mut all = vec![
            state("a", 2, None, 0),
            state("b", 3, old, 5),
            state("c", 11, new, 0),
        ];
        assert_eq!(choose(&all, None).unwrap().id, "b");
        assert_eq!(choose(&all, Some("a")).unwrap().id, "a");
        all.remove(1);
        assert_eq!(choose(&all, None).unwrap().id, "a", "saved by an earlier release");
        all.push(state("d", 12, new, 1));
        assert!(
            choose(&all, None)
                .unwrap_err()
                .to_string()
                .contains("several clusters")
        );
    }
}
