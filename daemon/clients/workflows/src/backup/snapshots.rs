//! A repository's snapshots, and the files in them.

use super::{Settings, job};
use anyhow::Context as _;
use client::ApiClient;
use management::api;
use model::{CLUSTER_PATH, Cluster, ClusterMark, Snapshot};
use serde_json::{Value, json};
use std::time::Duration;

/// Timeout for listing the backups, which is the first read: a hung disk never responds.
const LIST_TIMEOUT: Duration = Duration::from_secs(600);

/// The contents of a repository.
pub struct Listing {
    /// The snapshots of the cluster and its volumes, the oldest first.
    pub snapshots: Vec<Snapshot>,
    /// The IDs of snapshots that cannot be read.
    pub unreadable: Vec<String>,
    /// The cluster that has listed them.
    pub cluster: Option<ClusterMark>,
}

impl Listing {
    /// True unless another cluster made the snapshot.
    pub fn is_own(&self, snapshot: &Snapshot) -> bool {
        self.cluster.as_ref().is_none_or(|cluster| cluster.made(snapshot))
    }

    /// The snapshots that a restore chooses from: another cluster's only of volumes that this cluster has not saved.
    pub fn candidates(&self) -> Vec<Snapshot> {
        let own: std::collections::BTreeSet<&str> = self
            .snapshots
            .iter()
            .filter(|one| self.is_own(one))
            .map(|one| &*one.path)
            .collect();
        self.snapshots
            .iter()
            .filter(|one| self.is_own(one) || !own.contains(&*one.path))
            .cloned()
            .collect()
    }

    /// The last backup of another cluster, if this cluster has never saved itself here.
    pub fn stranger(&self) -> Option<&Snapshot> {
        let states = || self.snapshots.iter().filter(|one| one.path == CLUSTER_PATH);
        states()
            .next_back()
            .filter(|_| !states().any(|one| self.is_own(one)))
    }
}

/// Lists a repository.
///
/// # Errors
/// If the repository cannot be read.
pub async fn list(api_client: &ApiClient, settings: &Settings) -> anyhow::Result<Listing> {
    let request = settings.request("list", json!({}));
    let listed = tokio::time::timeout(LIST_TIMEOUT, job(api_client, &request)).await;
    let mut snapshots: Vec<Snapshot> =
        listed.context("the disk or the server with the backups did not respond within ten minutes")??;
    let unreadable = snapshots.iter().filter(|one| one.unreadable);
    let unreadable = unreadable.map(|one| one.id.clone()).collect();
    // Users may back up other computers to the same repository.
    snapshots.retain(|one| one.path == CLUSTER_PATH || one.volume().or(one.image()).is_some());
    Ok(Listing {
        snapshots,
        unreadable,
        cluster: api_client
            .get::<Cluster>("/swarm")
            .await
            .ok()
            .map(|cluster| ClusterMark::of(&cluster)),
    })
}

/// Removes snapshots, and frees the space that only they took.
///
/// # Errors
/// If the repository is in use, or cannot be written.
pub async fn remove(api_client: &ApiClient, settings: &Settings, ids: &[&str]) -> anyhow::Result<()> {
    let request = settings.request("remove", json!({ "Snapshots": ids, "Queue": true }));
    let answer = api_client.work(api::backup_work(&request)).await?;
    match answer["result"]["LockedBy"].as_str() {
        Some(holder) => {
            anyhow::bail!("the repository is in use by {holder}, so nothing was removed: try again later")
        }
        None => Ok(()),
    }
}

/// The `Kind` of a path in a volume's snapshot; of a folder also the `Entries`, and the number of `More` that are left out. None if the
/// snapshot lacks the path, which is relative to the volume.
///
/// # Errors
/// If the snapshot can't be read.
pub async fn folder(
    api_client: &ApiClient,
    settings: &Settings,
    snapshot: (&str, &str),
    path: &str,
) -> anyhow::Result<Option<Value>> {
    let [request, of_top] = [path, ""].map(|path| read_request(settings, "folder", snapshot, path));
    match job(api_client, &request).await {
        // A failed job has no kind of error. If the volume's top can be read, the path is at fault.
        Err(error) if client::status(&error) == Some(400) && request != of_top => {
            job::<Value>(api_client, &of_top).await.map(|_| None)
        }
        listed => listed.map(Some),
    }
}

/// The body of a request that reads a `file`, a `folder` or an `inventory` of a volume's snapshot. `path` is relative to the volume.
pub fn read_request(
    settings: &Settings,
    action: &str,
    (snapshot, volume): (&str, &str),
    path: &str,
) -> Value {
    let path = format!(
        "{}/_data/{}",
        model::snapshot_path(volume),
        path.trim_start_matches('/')
    );
    settings.request(
        action,
        json!({ "Snapshot": snapshot, "Path": path.trim_end_matches('/') }),
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::UnixListener;

    #[tokio::test(start_paused = true)]
    async fn listing_a_hung_disk_times_out() {
        let folder = tempfile::tempdir().unwrap();
        let socket = folder.path().join("docker.sock");
        // It takes the request, and never answers.
        let _listener = UnixListener::bind(&socket).unwrap();
        let (api_client, settings) = (
            ApiClient::new(socket),
            Settings::new(String::new(), String::new()),
        );
        let listed = tokio::time::timeout(2 * LIST_TIMEOUT, list(&api_client, &settings));
        let error = listed.await.unwrap().err().unwrap().to_string();
        assert!(
            error.contains("the disk or the server with the backups"),
            "{error}"
        );
    }
}
