//! A repository's snapshots, and the files in them.

use super::{Settings, job};
use anyhow::Context as _;
use client::ApiClient;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::time::Duration;

/// Timeout for listing the backups, which is the first read: a hung disk never responds.
const LIST_TIMEOUT: Duration = Duration::from_secs(600);

/// A snapshot of a volume.
#[derive(Clone, Debug, Default, Deserialize, Serialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Snapshot {
    /// Its ID.
    pub id: String,
    /// Its time, as in RFC 3339.
    pub time: String,
    /// The board that made it.
    pub host: String,
    /// `/cluster`, or `/volumes/NAME`.
    pub path: String,
    /// The size of its files, in bytes.
    pub size: u64,
    /// True if files could not be read, or changed during the backup.
    pub incomplete: bool,
    /// True if the repository has lost some of its files.
    pub damaged: bool,
    /// True if another board had the volume's primary copy.
    pub twin: bool,
    /// True if nothing but its ID is known.
    pub unreadable: bool,
}

impl Snapshot {
    /// What the backup lacks, if anything.
    pub fn defect(&self) -> Option<&'static str> {
        let damaged = self.damaged.then_some("damaged: some files are lost");
        damaged.or(self
            .incomplete
            .then_some("incomplete: some files could not be read, or changed during the backup"))
    }

    /// The volume's name, or a placeholder for the cluster itself.
    pub fn volume(&self) -> &str {
        self.path.strip_prefix("/volumes/").unwrap_or("(cluster)")
    }
}

/// The contents of a repository.
pub struct Listing {
    /// The snapshots of the cluster and its volumes, the oldest first.
    pub snapshots: Vec<Snapshot>,
    /// The IDs of snapshots that cannot be read.
    pub unreadable: Vec<String>,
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
    snapshots.retain(|one| one.path == "/cluster" || one.path.starts_with("/volumes/"));
    Ok(Listing {
        snapshots,
        unreadable,
    })
}

/// The `Entries` of a folder in a volume's snapshot, and the number of `More` that are left out. `path` is relative to the volume.
///
/// # Errors
/// If the snapshot has no such folder.
pub async fn folder(api_client: &ApiClient, snapshot: (&str, &str), path: &str) -> anyhow::Result<Value> {
    let settings = Settings::read(api_client).await?;
    job(api_client, &read_request(&settings, "folder", snapshot, path)).await
}

/// The body of a request that reads a `file` or a `folder` of a volume's snapshot. `path` is relative to the volume.
pub fn read_request(
    settings: &Settings,
    action: &str,
    (snapshot, volume): (&str, &str),
    path: &str,
) -> Value {
    let path = format!("/volumes/{volume}/_data/{}", path.trim_start_matches('/'));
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
