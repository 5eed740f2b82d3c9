//! Checks containerd's two databases through its API: `meta.db`, and the snapshotter's `metadata.db`.
//!
//! containerd also answers with one that it could not open, and does not notice that the second is older than the first.

use crate::{Client, SNAPSHOTTER, snapshot, status_error};
use containerd_client::services::v1::snapshots::{
    CommitSnapshotRequest, ListSnapshotsRequest, PrepareSnapshotRequest,
};
use containerd_client::services::v1::{ListContentRequest, ListImagesRequest, PluginsRequest};
use exec::Error;
use futures::TryStreamExt as _;
use std::collections::BTreeSet;

/// The type of the plugin that opens `meta.db`.
const METADATA: &str = "io.containerd.metadata.v1";
/// The name of the snapshot that tests writing.
const PROBE: &str = "bramble-probe";

/// Reads all records. Writes nothing.
///
/// # Errors
/// [`Error::Temporary`] if containerd does not answer; any other says what is wrong with a database.
pub async fn read(client: &Client) -> Result<(), Error> {
    check_opened(client).await?;

    let images = client.images().list(ListImagesRequest::default()).await;
    images.map_err(status_error("listing images"))?;

    let mut needed = needed_snapshots(client).await?;
    let failed = status_error("listing layers");
    let request = ListSnapshotsRequest {
        snapshotter: SNAPSHOTTER.to_owned(),
        filters: Vec::new(),
    };
    let mut listed = client
        .snapshots()
        .list(request)
        .await
        .map_err(&failed)?
        .into_inner();
    while let Some(batch) = listed.message().await.map_err(&failed)? {
        for found in batch.info {
            needed.remove(&found.name);
        }
    }

    for name in needed {
        // Looked up last, as a pull may have just brought it. A removal must not count either, so the name is tested twice.
        if is_taken(client, &name).await?
            && snapshot::parent_of(client, &name).await?.is_none()
            && is_taken(client, &name).await?
        {
            return Err(Error::Fatal("the database of layers has lost entries".to_owned()));
        }
    }
    Ok(())
}

/// Writes to both databases, which finds damage in pages that [`read`] does not reach.
///
/// # Errors
/// As for [`read`].
pub async fn write(client: &Client) -> Result<(), Error> {
    let request = PrepareSnapshotRequest {
        snapshotter: SNAPSHOTTER.to_owned(),
        key: format!("{PROBE}-{}", jiff::Timestamp::now().as_nanosecond()),
        ..PrepareSnapshotRequest::default()
    };
    let key = request.key.clone();
    let prepared = client.snapshots().prepare(request).await;

    snapshot::remove(client, key).await;
    prepared.map(drop).map_err(status_error("creating a layer"))
}

async fn check_opened(client: &Client) -> Result<(), Error> {
    let plugins = client.introspection().plugins(PluginsRequest::default()).await;
    let plugins = plugins
        .map_err(status_error("listing plugins"))?
        .into_inner()
        .plugins;
    let metadata = plugins.into_iter().find(|plugin| plugin.r#type == METADATA);
    match metadata.and_then(|plugin| plugin.init_err) {
        Some(error) => Err(Error::Fatal(format!("opening meta.db: {}", error.message))),
        None => Ok(()),
    }
}

/// The snapshots that containers and images refer to.
async fn needed_snapshots(client: &Client) -> Result<BTreeSet<String>, Error> {
    let mut needed = BTreeSet::new();
    let mut records = client.records().await?;
    while let Some(record) = records.try_next().await? {
        needed.insert(record.snapshot_key);
    }

    let failed = status_error("listing content");
    let label = format!("containerd.io/gc.ref.snapshot.{SNAPSHOTTER}");
    let listed = client.content().list(ListContentRequest::default()).await;
    let mut listed = listed.map_err(&failed)?.into_inner();
    while let Some(batch) = listed.message().await.map_err(&failed)? {
        needed.extend(
            batch
                .info
                .into_iter()
                .filter_map(|mut info| info.labels.remove(&label)),
        );
    }

    needed.remove("");
    Ok(needed)
}

/// True if `meta.db` has a snapshot of this name. Every lookup asks the snapshotter too, but a commit first checks its new name alone.
/// This one always fails, as there is nothing to commit.
async fn is_taken(client: &Client, name: &str) -> Result<bool, Error> {
    let request = CommitSnapshotRequest {
        snapshotter: SNAPSHOTTER.to_owned(),
        name: name.to_owned(),
        key: PROBE.to_owned(),
        ..CommitSnapshotRequest::default()
    };
    match client.snapshots().commit(request).await {
        Err(status) if status.code() == tonic::Code::AlreadyExists => Ok(true),
        Err(status) if status.code() != tonic::Code::NotFound => {
            Err(status_error("looking for a layer")(status))
        }
        _ => Ok(false),
    }
}
