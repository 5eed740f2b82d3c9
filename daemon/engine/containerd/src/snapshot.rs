//! Snapshots: unpacked layers of images, and the root file systems of containers on top of them.

use crate::{Client, SNAPSHOTTER, ignore_not_found, status_error};
use containerd_client::services::v1::snapshots::{
    Info, MountsRequest, RemoveSnapshotRequest, StatSnapshotRequest, UpdateSnapshotRequest,
    ViewSnapshotRequest,
};
use containerd_client::types::Mount;
use exec::Error;
use std::collections::HashMap;

/// The snapshot that another one is on top of, empty for the lowest; none if there is no such snapshot.
///
/// # Errors
/// If containerd can't be asked.
pub async fn parent_of(client: &Client, key: &str) -> Result<Option<String>, Error> {
    Ok(info(client, key).await?.map(|info| info.parent))
}

/// A snapshot's labels; empty if there is no such snapshot.
///
/// # Errors
/// If containerd can't be asked.
pub async fn labels(client: &Client, key: &str) -> Result<HashMap<String, String>, Error> {
    Ok(info(client, key).await?.unwrap_or_default().labels)
}

/// Adds labels to a snapshot.
///
/// # Errors
/// If there is no such snapshot, or containerd can't be asked.
pub async fn label(client: &Client, key: &str, labels: HashMap<String, String>) -> Result<(), Error> {
    let paths = labels.keys().map(|label| format!("labels.{label}")).collect();
    let request = UpdateSnapshotRequest {
        snapshotter: SNAPSHOTTER.to_owned(),
        update_mask: Some(prost_types::FieldMask { paths }),
        info: Some(Info {
            name: key.to_owned(),
            labels,
            ..Info::default()
        }),
    };
    client
        .snapshots()
        .update(request)
        .await
        .map(drop)
        .map_err(status_error("snapshot"))
}

async fn info(client: &Client, key: &str) -> Result<Option<Info>, Error> {
    let request = StatSnapshotRequest {
        snapshotter: SNAPSHOTTER.to_owned(),
        key: key.to_owned(),
    };
    let found = ignore_not_found(client.snapshots().stat(request).await).map_err(status_error("snapshot"))?;
    Ok(found.map(|answer| answer.into_inner().info.unwrap_or_default()))
}

/// Holds a snapshot by the client's lease; false if there is no such snapshot.
///
/// # Errors
/// If containerd can't be asked.
pub async fn hold(client: &Client, key: &str) -> Result<bool, Error> {
    if parent_of(client, key).await?.is_none() {
        return Ok(false);
    }
    client.hold(&format!("snapshots/{SNAPSHOTTER}"), key).await?;
    // It may have been collected just before.
    Ok(parent_of(client, key).await?.is_some())
}

/// Mounts that make up a container's root file system.
///
/// # Errors
/// If there is no such snapshot, or containerd can't be asked.
pub async fn mounts(client: &Client, key: &str) -> Result<Vec<Mount>, Error> {
    let request = MountsRequest {
        snapshotter: SNAPSHOTTER.to_owned(),
        key: key.to_owned(),
    };
    let answer = client.snapshots().mounts(request).await;
    let answer = answer.map_err(status_error("root file system"))?;
    Ok(answer.into_inner().mounts)
}

/// Mounts that show a layer and all below it, until the view is removed.
///
/// # Errors
/// If there is no such layer, or containerd can't be asked.
pub async fn view(client: &Client, key: &str, parent: &str) -> Result<Vec<Mount>, Error> {
    let request = ViewSnapshotRequest {
        snapshotter: SNAPSHOTTER.to_owned(),
        key: key.to_owned(),
        parent: parent.to_owned(),
        labels: HashMap::new(),
    };
    let viewed = client.snapshots().view(request).await;
    Ok(viewed.map_err(status_error("snapshot"))?.into_inner().mounts)
}

/// Removes a view, or a snapshot that was not committed. It may be gone already.
pub async fn remove(client: &Client, key: String) {
    let _ = try_remove(client, key).await;
}

/// Removes a snapshot, if it exists.
pub async fn try_remove(client: &Client, key: String) -> Result<(), tonic::Status> {
    let request = RemoveSnapshotRequest {
        snapshotter: SNAPSHOTTER.to_owned(),
        key,
    };
    ignore_not_found(client.snapshots().remove(request).await).map(drop)
}
