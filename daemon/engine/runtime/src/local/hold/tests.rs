//! Containers of services in a real containerd: after a hold, and when they have to be killed.

use super::*;
use crate::standalone::Process;
use crate::{Config, Runtime};
use async_trait::async_trait;
use containerd::Client;
use containerd::testing::Containerd;
use containerd_client::services::v1::{Container as Record, CreateTaskRequest, UpdateContainerRequest};
use exec::local::ContainerList as _;
use exec::{Controller as _, Error, NetworkFailure, Networking, Sandbox, SandboxOptions, VolumeMounts};
use futures::StreamExt as _;
use model::network_map::NetworkMap;
use model::{ContainerSpec, LocalState, Subnet, Task, TaskId, WireguardKey};
use prost_types::{Any, FieldMask};
use serde_json::json;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::timeout;

/// Networks of a busy board: a container gets its own while it is made, but not when it is to be started.
#[derive(Default)]
struct BusyNetworks {
    is_made: AtomicBool,
}

#[async_trait]
impl Networking for BusyNetworks {
    async fn attach(&self, _: &SandboxOptions) -> Result<Sandbox, Error> {
        if self.is_made.fetch_not(Relaxed) {
            return Err(busy());
        }
        Ok(Sandbox {
            namespace: "/proc/self/ns/net".into(),
            address: Ipv4Addr::new(10, 0, 0, 2),
            prefix: 24,
            gateway: Ipv4Addr::new(10, 0, 0, 1),
        })
    }
    async fn detach(&self, _: &TaskId) -> Result<(), Error> {
        Ok(())
    }
    async fn apply(&self, _: Arc<NetworkMap>) -> Result<Vec<NetworkFailure>, Error> {
        Ok(Vec::new())
    }
    async fn tear_down(&self) -> Result<(), Error> {
        Ok(())
    }
    async fn wireguard(&self) -> Result<Option<WireguardKey>, Error> {
        Ok(None)
    }
    async fn lan(&self) -> Vec<Subnet> {
        Vec::new()
    }
    async fn attached(&self) -> Vec<TaskId> {
        Vec::new()
    }
}

fn busy() -> Error {
    Error::Temporary("the board is busy".to_owned())
}

/// Makes a container's process and does not start it, as a daemon that ends in between.
async fn make_process(client: &Client, container: &Container) {
    let spec = json!({
        "ociVersion": "1.0.2",
        "process": { "args": ["/true"], "cwd": "/" },
        "root": { "path": "rootfs" },
        "mounts": [
            { "destination": "/proc", "type": "proc", "source": "proc" },
            { "destination": "/true", "type": "bind", "source": "/usr/bin/true", "options": ["bind"] },
        ],
        "linux": { "namespaces": [{ "type": "mount" }, { "type": "pid" }] },
    });
    // Its own spec names a program that its image does not have.
    let record = Record {
        id: container.id().to_owned(),
        spec: Some(Any {
            type_url: "types.containerd.io/opencontainers/runtime-spec/1/Spec".to_owned(),
            value: spec.to_string().into_bytes(),
        }),
        ..Record::default()
    };
    let request = UpdateContainerRequest {
        container: Some(record),
        update_mask: Some(FieldMask {
            paths: vec!["spec".to_owned()],
        }),
    };
    client.containers().update(request).await.unwrap();
    let request = CreateTaskRequest {
        container_id: container.id().to_owned(),
        rootfs: container.rootfs().await.unwrap(),
        ..CreateTaskRequest::default()
    };
    client.tasks().create(request).await.unwrap();
}

/// A runtime with its files in a folder, and a task whose image it has.
async fn open(containerd: &Containerd, folder: &Path, name: &str) -> (Runtime, Task) {
    let config = Config {
        containerd: containerd.socket.clone(),
        own: folder.join("own"),
        state_dir: folder.join("state"),
        run_dir: folder.join("run"),
        ..Config::default()
    };
    let mounts = watch::channel(VolumeMounts::default()).1;
    let runtime = Runtime::open(config, Arc::new(BusyNetworks::default()), mounts).await;
    let runtime = runtime.unwrap();
    // An archive without files.
    let layer = futures::stream::iter([Ok(vec![0u8; 1024].into())]).boxed();
    let image_config = json!({ "config": { "Cmd": ["true"] } });
    let imported = runtime.images().import(layer, image_config, &[], None).await;
    let mut task = Task {
        // runc keeps all containers of a machine in one folder: what a run that was cut off has left there must not fail the next one.
        id: format!("{name}-{}", std::process::id()).into(),
        ..Task::default()
    };
    task.spec.container_spec = Some(ContainerSpec {
        image: Some(imported.unwrap()),
        ..ContainerSpec::default()
    });
    (runtime, task)
}

#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_task_that_is_shut_down_ends_its_hold() {
    let (containerd, folder) = (Containerd::start().await.unwrap(), tempfile::tempdir().unwrap());
    let (runtime, task) = Box::pin(open(&containerd, folder.path(), "ended")).await;
    let container = Container::new(runtime.engine.clone(), task);
    let noted = runtime.engine.folder(container.id());
    std::fs::create_dir_all(&noted).unwrap();
    holds::note(&noted).unwrap();
    let hold = runtime.engine.holds.begin(container.id());
    container.shutdown().await.unwrap();
    assert!(hold.has_changed().is_err() && !holds::is_noted(&noted));
}

/// If its task ended, managers would start another one anywhere, with an empty volume.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_start_after_a_hold_is_tried_again_also_by_the_next_daemon() {
    let (containerd, folder) = (Containerd::start().await.unwrap(), tempfile::tempdir().unwrap());
    let (runtime, task) = Box::pin(open(&containerd, folder.path(), "held")).await;
    let engine = &runtime.engine;
    let container = Container::new(engine.clone(), task.clone());
    let noted = engine.folder(container.id());
    std::fs::create_dir_all(&noted).unwrap();
    holds::note(&noted).unwrap();
    drop(engine.holds.begin(container.id()));
    let held = Held {
        local: runtime.local(),
        container: LocalContainer {
            id: container.id().to_owned(),
            task,
            ..LocalContainer::default()
        },
        restarting: None,
    };
    held.release(true).await;
    for _ in 0..2 {
        assert_eq!(container.wait().await, Err(busy()));
        assert!(holds::is_noted(&noted));
        // The next daemon knows the note alone.
        engine.holds.forget(container.id());
    }

    make_process(&engine.client, &container).await;
    let waited = timeout(Duration::from_secs(30), container.wait()).await;
    // Nothing of it is left if this fails.
    container.delete_process().await.unwrap();
    assert_eq!(waited, Ok(Err(busy())));
}

/// Docker publishes `stop` for one that ends when it is asked to, and for one that has to be killed.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_container_that_had_to_be_killed_was_stopped() {
    let (containerd, folder) = (Containerd::start().await.unwrap(), tempfile::tempdir().unwrap());
    let (runtime, mut task) = Box::pin(open(&containerd, folder.path(), "killed")).await;
    let spec = task.spec.container_spec.as_mut().unwrap();
    // A signal that ends nothing.
    spec.stop_signal = Some("SIGCONT".to_owned());
    spec.stop_grace_period = Some(0);
    let engine = &runtime.engine;
    let container = Container::new(engine.clone(), task);
    Box::pin(container.make()).await.unwrap();
    make_process(&engine.client, &container).await;
    let ended = timeout(Duration::from_secs(30), container.shutdown()).await;
    // Nothing of it is left if this fails.
    container.delete_process().await.unwrap();
    assert_eq!(ended, Ok(Ok(())));
    let (events, _) = engine.events.subscribe();
    let last: Vec<_> = events.iter().rev().take(2).map(|event| &*event.action).collect();
    assert_eq!(last, ["stop", "die"]);
}

/// Otherwise `docker rm` would refuse to remove it until its volume has moved.
#[tokio::test]
#[ignore = "needs root and containerd"]
async fn a_held_container_that_a_user_stops_is_not_shown_as_restarting() {
    let (containerd, folder) = (Containerd::start().await.unwrap(), tempfile::tempdir().unwrap());
    let (runtime, task) = Box::pin(open(&containerd, folder.path(), "stopped")).await;
    let (engine, local) = (&runtime.engine, runtime.local());
    let container = Container::new(engine.clone(), task.clone());
    Box::pin(container.make()).await.unwrap();
    let process = Process::of(engine.clone(), Arc::new(task));
    let _restarting = process.lock.restart();
    holds::note(&engine.folder(container.id())).unwrap();
    let held = local.container(container.id()).await.unwrap().unwrap();
    assert_eq!(held.state, LocalState::Restarting);
    process.stop_by_user().await.unwrap();
    let stopped = local.container(container.id()).await.unwrap().unwrap();
    assert_ne!(stopped.state, LocalState::Restarting);
}
