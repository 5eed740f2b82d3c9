//! Facts that we count on in containerd, asked of a real one.

use crate::choice::{Choice, has_containers, machines, save};
use crate::client::dial_later;
use crate::testing::Containerd;
use crate::{Config, connect, lease, status_error};
use containerd_client::services::v1::container::Runtime;
use containerd_client::services::v1::{
    Container as Record, CreateContainerRequest, CreateRequest, ListRequest,
};
use exec::Error;
use futures::TryStreamExt as _;
use std::future::pending;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};
use tonic::Status;

#[test]
fn a_connection_that_breaks_is_no_refusal() {
    let mut status = Status::internal("h2 protocol error");
    assert!(!status_error("a container")(status.clone()).is_temporary());
    status.set_source(Arc::new(std::io::Error::other("broken pipe")));
    assert!(status_error("a container")(status).is_temporary());
}

/// All records together are larger than any answer.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn containers_are_listed_however_many_there_are() {
    let engine = Containerd::start().await.unwrap();
    assert_eq!(has_containers(&engine.client).await, Some(false));
    for number in 0..90 {
        let record = Record {
            id: format!("c{number}"),
            runtime: Some(Runtime {
                name: "io.containerd.runc.v2".to_owned(),
                options: None,
            }),
            spec: Some(prost_types::Any {
                type_url: "types.containerd.io/opencontainers/runtime-spec/1/Spec".to_owned(),
                value: vec![b' '; 200_000],
            }),
            ..Record::default()
        };
        let request = CreateContainerRequest {
            container: Some(record),
        };
        engine.client.containers().create(request).await.unwrap();
    }
    assert_eq!(has_containers(&engine.client).await, Some(true));
    let records: Vec<Record> = engine
        .client
        .records()
        .await
        .unwrap()
        .try_collect()
        .await
        .unwrap();
    assert_eq!(records.len(), 90);
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_board_stays_with_the_containerd_that_it_uses() {
    let engine = Containerd::start().await.unwrap();
    let folder = tempfile::tempdir().unwrap();
    let config = Config {
        socket: engine.socket.clone(),
        root: folder.path().join("containerd"),
        record: folder.path().join("containerd.json"),
        ..Config::default()
    };
    let uses_machines = async || machines(&config).await.unwrap().is_some();
    assert!(uses_machines().await);
    // It has no containers yet, but images.
    std::fs::create_dir(&config.root).unwrap();
    assert!(uses_machines().await);
    // State of an earlier release.
    std::fs::remove_file(&config.record).unwrap();
    assert!(!uses_machines().await);
    save(&config, Choice::Own).await;
    std::fs::remove_dir(&config.root).unwrap();
    assert!(!uses_machines().await);
}

/// As from a card that has become read-only.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_board_with_images_goes_on_if_its_own_containerd_does_not_start() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("file");
    std::fs::write(&file, "").unwrap();
    let config = |root| Config {
        socket: folder.path().join("machines.sock"),
        own: folder.path().join("run"),
        root,
        search_path: Some(crate::testing::search_path()),
        record: folder.path().join("containerd.json"),
        ..Config::default()
    };
    let new = connect(&config(file.join("root"))).await;
    assert!(new.is_err_and(|error| error.contains("not a directory")));
    let service = connect(&config(file)).await.unwrap();
    assert!(service.client().check().await.unwrap_err().is_temporary());
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_containerd_that_starts_late_is_used_from_then_on() {
    let folder = tempfile::tempdir().unwrap();
    let socket = folder.path().join("containerd.sock");
    let client = dial_later(&socket);
    assert!(client.check().await.unwrap_err().is_temporary());
    assert!(client.records().await.is_err_and(|error| error.is_temporary()));
    let engine = Containerd::start().await.unwrap();
    std::os::unix::fs::symlink(&engine.socket, socket).unwrap();
    assert_eq!(client.check().await, Ok(()));
}

/// As when somebody hangs up in the midst of `docker load`.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_lease_does_not_outlive_work_that_is_broken_off() {
    let engine = Containerd::start().await.unwrap();
    let (begin, begun) = oneshot::channel();
    let work = lease::with(&engine.client, async |_| {
        begin.send(()).unwrap();
        pending::<Result<(), Error>>().await
    });
    tokio::select! {
        _ = work => {}
        _ = begun => {}
    }
    let deleted = async {
        let list = async || engine.client.leases().list(ListRequest::default()).await;
        while !list().await.unwrap().into_inner().leases.is_empty() {
            tokio::task::yield_now().await;
        }
    };
    timeout(Duration::from_secs(60), deleted).await.unwrap();
}

/// The clock of a board without a battery may jump by months in the midst of a pull.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn leases_last_for_a_day_whatever_the_clock_says() {
    let engine = Containerd::start().await.unwrap();
    let client = &engine.client;
    let of_daemon_before = CreateRequest {
        id: "before".to_owned(),
        ..CreateRequest::default()
    };
    client.leases().create(of_daemon_before).await.unwrap();
    lease::create(client, "pull").await.unwrap();
    let now = Instant::now();
    let list = async || client.leases().list(ListRequest::default()).await;
    lease::delete_old(client, now).await.unwrap();
    let left = list().await.unwrap().into_inner().leases;
    assert_eq!(left.len(), 1);
    // By a label, containerd would end it at a time of day.
    assert!(left[0].id == "pull" && left[0].labels.is_empty());
    lease::delete_old(client, now + lease::MAX_AGE).await.unwrap();
    assert!(list().await.unwrap().into_inner().leases.is_empty());
}
