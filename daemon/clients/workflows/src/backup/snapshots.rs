//! A repository's snapshots, and the files in them.

use super::{Settings, job};
use anyhow::Context as _;
use client::ApiClient;
use management::{BackupListing, api};
use model::{Cluster, ClusterMark, Snapshot};
use serde_json::{Value, json};

/// Lists a repository.
///
/// # Errors
/// If the repository cannot be read.
pub async fn list(api_client: &ApiClient, settings: &Settings) -> anyhow::Result<BackupListing> {
    let request = settings.request("list", json!({}));
    let listed = tokio::time::timeout(BackupListing::TIMEOUT, job(api_client, &request)).await;
    let snapshots: Vec<Snapshot> = listed.context(BackupListing::TIMED_OUT)??;

    // A board that is to restore a cluster may be in none.
    let cluster = api_client.get::<Cluster>("/swarm").await.ok();
    Ok(BackupListing::new(
        snapshots,
        cluster.as_ref().map(ClusterMark::of),
    ))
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
        let listed = tokio::time::timeout(2 * BackupListing::TIMEOUT, list(&api_client, &settings));
        let error = listed.await.unwrap().err().unwrap().to_string();
        assert!(
            error.contains("the disk or the server with the backups"),
            "{error}"
        );
    }
}
