//! Tests of containerd's garbage collector: images count on what it keeps.

use crate::content;
use containerd::testing::Containerd;
use containerd::{Client, SNAPSHOTTER, lease, snapshot};
use containerd_client::services::v1::DeleteRequest;
use containerd_client::services::v1::snapshots::PrepareSnapshotRequest;
use registry::digest::digest_of;
use std::collections::HashMap;

/// Deletes a lease; containerd collects what nothing holds then.
async fn delete(client: &Client, lease: &str) {
    let request = DeleteRequest {
        id: lease.to_owned(),
        sync: true,
    };
    client.leases().delete(request).await.unwrap();
}

/// Content that one lease alone holds.
async fn put(client: &Client, lease: &str, text: &'static str) -> String {
    lease::create(client, lease).await.unwrap();
    let digest = digest_of(text.as_bytes());
    let data = futures::stream::iter([Ok(text.into())]);
    let new = content::NewContent {
        digest: &digest,
        size: text.len() as u64,
        ..content::NewContent::default()
    };
    content::write(&client.with_lease(lease), new, data)
        .await
        .unwrap();
    digest
}

/// Two pulls that share parts: what the first one brought stays when that is over.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn content_that_is_found_and_held_stays() {
    let engine = Containerd::start().await.unwrap();
    let client = &engine.client;
    let (shared, other) = (
        put(client, "first", "shared").await,
        put(client, "first", "other").await,
    );
    lease::create(client, "second").await.unwrap();
    let second = client.with_lease("second");
    assert!(content::hold(&second, &shared).await.unwrap());
    assert!(!content::hold(&second, &digest_of(b"none")).await.unwrap());
    assert!(!snapshot::hold(&second, "none").await.unwrap());
    delete(client, "first").await;
    assert!(content::has(client, &shared).await.unwrap());
    assert!(!content::has(client, &other).await.unwrap());
}

/// A container's root holds its image's config until the container is recorded: `runtime` gives it such a label.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_root_holds_the_content_of_its_label() {
    let engine = Containerd::start().await.unwrap();
    let client = &engine.client;
    let (config, other) = (
        put(client, "pull", "config").await,
        put(client, "pull", "other").await,
    );
    let request = PrepareSnapshotRequest {
        snapshotter: SNAPSHOTTER.to_owned(),
        key: "root".to_owned(),
        labels: HashMap::from([
            ("containerd.io/gc.root".to_owned(), "bramble".to_owned()),
            ("containerd.io/gc.ref.content.bramble".to_owned(), config.clone()),
        ]),
        ..PrepareSnapshotRequest::default()
    };
    client.snapshots().prepare(request).await.unwrap();
    delete(client, "pull").await;
    assert!(content::has(client, &config).await.unwrap());
    assert!(!content::has(client, &other).await.unwrap());
}
