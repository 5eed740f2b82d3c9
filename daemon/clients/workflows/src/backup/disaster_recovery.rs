//! The restore of a whole cluster: which of its saved states, from where, and on which boards.

use super::{Settings, Snapshot};
use anyhow::{Context as _, bail, ensure};
use client::ApiClient;
use management::api;
use management::{AppStatus, RestoreClusterRequest};
use model::{
    CLUSTER_PATH, ClusterMark, DiskAction, DiskList, DiskState, Hidden, Node, NodeState, OperationId,
    SnapshotTag, cluster_marks, cluster_of, first_names,
};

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
    let is_on_board = !["rest:", "s3:", "sftp:"]
        .iter()
        .any(|scheme| location.starts_with(scheme));
    let Some(name) = model::disk_of_path(location).filter(|_| is_on_board) else {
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

/// What a user has chosen.
pub struct Choice<'a> {
    /// The state.
    pub state: &'a Snapshot,
    /// True if the user has left the choice to [`choose`].
    pub is_default: bool,
    /// The volumes to skip.
    pub without: &'a [String],
}

/// Makes the client's board the manager of the saved cluster, and has the other boards join it. The board's daemon restarts, and then
/// runs the operation whose ID this returns. `current`: the cluster that the boards are in now.
///
/// # Errors
/// If the state can't be restored on these boards. Nothing is changed then.
pub async fn begin(
    api_client: &ApiClient,
    settings: &Settings,
    choice: Choice<'_>,
    current: Option<&ClusterMark>,
) -> anyhow::Result<OperationId> {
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
    let request = RestoreClusterRequest {
        repository: settings.repository.clone(),
        key: Hidden::new(settings.key.clone()),
        access: Hidden::new(settings.access.clone()),
        snapshot: choice.state.id.clone(),
        or_earlier: choice.is_default,
        without: choice.without.to_vec(),
        others: nodes.into_iter().map(|node| node.id).collect(),
        disks: disks.filter_map(|disk| disk.name).collect(),
    };
    api_client.work(api::restore_cluster(&request)).await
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
