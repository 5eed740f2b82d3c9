//! A mock runtime with one container and one image.

use super::mock_backend::standalone;
use crate::Error;
use async_trait::async_trait;
use bytes::Bytes;
use exec::local::{
    Action, Commit, ContainerFiles, ContainerList, ContainerProcesses, Execs, LocalEvents, LocalImages,
    LocalRuntime, Session, Stream,
};
use futures::future::BoxFuture;
use model::*;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};

/// The one container.
fn container() -> LocalContainer {
    let mut container = LocalContainer {
        id: "c1234".into(),
        state: LocalState::Running,
        pid: 7,
        ..LocalContainer::default()
    };
    container.task.id = "t1234".into();
    container.task.slot = Some(1);
    container.task.origin.service_name = "web".into();
    container
}

#[derive(Default)]
pub(crate) struct MockRuntime {
    /// The image names in the store.
    pub image_names: Mutex<ImageNames>,
    /// True if those names can't be changed.
    pub lacks_quorum: AtomicBool,
    /// True of a board whose containerd does not answer.
    pub containerd_hangs: AtomicBool,
    /// True if the container's process has ended, and its state does not show that yet.
    pub has_just_ended: AtomicBool,
    /// Counts the restarts of the container. Each restart changes its PID.
    pub restarts: AtomicU32,
    /// The restarts that containerd has seen. It lags one call behind.
    pub noticed_restarts: AtomicU32,
    /// Counts the calls that list all containers.
    pub listed: AtomicUsize,
    /// The last standalone container that was made.
    pub made: Mutex<Option<(ServiceSpec, Standalone)>>,
}

impl MockRuntime {
    /// Waits for containerd's answer.
    async fn containerd(&self) {
        if self.containerd_hangs.load(Ordering::Relaxed) {
            std::future::pending::<()>().await;
        }
    }
}

impl LocalRuntime for MockRuntime {}

#[async_trait]
impl ContainerList for MockRuntime {
    async fn containers(&self) -> Result<Vec<LocalContainer>, Error> {
        self.listed.fetch_add(1, Ordering::Relaxed);
        self.containerd().await;
        let made = self.made.lock().unwrap().clone();
        Ok(made.map(standalone).into_iter().chain([container()]).collect())
    }
    async fn container(&self, id: &str) -> Result<Option<LocalContainer>, Error> {
        let mut container = container();
        let restarts = self.restarts.load(Ordering::Relaxed);
        container.pid += self.noticed_restarts.swap(restarts, Ordering::Relaxed);
        Ok(Some(container).filter(|container| container.id == id))
    }
    async fn container_since(&self, id: &str, _: u64) -> Result<Option<LocalContainer>, Error> {
        self.container(id).await
    }
    async fn layers(&self, _: &str) -> Result<LocalLayers, Error> {
        Ok(LocalLayers::default())
    }
    async fn sizes(&self, containers: &[&LocalContainer]) -> Result<Vec<(u64, u64)>, Error> {
        Ok(vec![(1, 2); containers.len()])
    }
}

#[async_trait]
impl ContainerProcesses for MockRuntime {
    async fn act(&self, container: &LocalContainer, act: Action) -> Result<(), Error> {
        // As the runtime, which does not check the container.
        match act {
            _ if self.has_just_ended.load(Ordering::Relaxed) => Err(Error::Conflict(format!(
                "container {} is not running",
                container.id
            ))),
            Action::Unpause if container.state != LocalState::Paused => Err(Error::Conflict(format!(
                "container {} is not paused",
                container.id
            ))),
            _ => Ok(()),
        }
    }
    async fn wait_for_exit(&self, _: &LocalContainer, _: WaitCondition) -> Result<i64, Error> {
        Ok(3)
    }
    fn lines(&self, _: &LocalContainer, _: LogOptions) -> Result<Stream<LogLine>, Error> {
        let line = LogLine {
            node: NodeId::default(),
            service: ServiceId::default(),
            task: "t1234".into(),
            source: log::Source::Stderr,
            at: Timestamp::UNIX_EPOCH,
            data: Bytes::from_static(b"hi\n"),
        };
        Ok(Box::pin(futures::stream::iter([Ok(line)])))
    }
    fn attach(&self, _: &LocalContainer, _: bool) -> Session {
        let output = futures::stream::iter([Ok((log::Source::Stderr, Bytes::from_static(b"hi\n")))]);
        Session {
            input: None,
            output: Box::pin(output),
        }
    }
    async fn processes(&self, _: &LocalContainer, _: &str) -> Result<LocalProcesses, Error> {
        Ok(LocalProcesses::default())
    }
    async fn sample(&self, asked: &LocalContainer) -> Result<LocalSample, Error> {
        let runs = asked.pid == container().pid + self.restarts.load(Ordering::Relaxed);
        let interface = runs.then(|| ("eth0".to_owned(), [0; 8]));
        Ok(LocalSample {
            pids: (3, None),
            networks: interface.into_iter().collect(),
            ..LocalSample::default()
        })
    }
}

#[async_trait]
impl ContainerFiles for MockRuntime {
    async fn stat_path(&self, _: &LocalContainer, path: &str) -> Result<LocalPath, Error> {
        Ok(LocalPath {
            name: path.to_owned(),
            ..LocalPath::default()
        })
    }
    async fn read(&self, _: &LocalContainer, _: &str) -> Result<(LocalPath, Stream<Bytes>), Error> {
        Ok((
            LocalPath::default(),
            Box::pin(futures::stream::iter([Ok(Bytes::from_static(b"tar"))])),
        ))
    }
    async fn write(
        &self,
        _: &LocalContainer,
        _: &str,
        _: LocalUnpack,
        _: Stream<Bytes>,
    ) -> Result<(), Error> {
        Ok(())
    }
    async fn export(&self, _: &LocalContainer) -> Result<Stream<Bytes>, Error> {
        Ok(Box::pin(futures::stream::iter([Ok(Bytes::from_static(b"tar"))])))
    }
    async fn changes(&self, _: &LocalContainer) -> Result<Vec<LocalChange>, Error> {
        Ok(vec![LocalChange {
            path: "/a".into(),
            kind: 1,
        }])
    }
}

#[async_trait]
impl Execs for MockRuntime {
    async fn create_exec(&self, _: &LocalContainer, exec: LocalExec) -> Result<String, Error> {
        let id = exec.console_size.map_or("e1234", |_| "sized");
        Ok(id.into())
    }
    async fn start_exec(&self, id: &str, size: Option<(u32, u32)>) -> Result<Session, Error> {
        if id == "patient" {
            HEAD_READ.notified().await;
        }
        let text = size.map_or("out".to_owned(), |(rows, columns)| format!("{rows}x{columns}"));
        let piece = (log::Source::Stdout, Bytes::from(text));
        let output: Stream<(log::Source, Bytes)> = Box::pin(futures::stream::iter([Ok(piece)]));
        Ok(Session { input: None, output })
    }
    async fn resize_exec(&self, _: &str, _: u32, _: u32) -> Result<(), Error> {
        Ok(())
    }
    fn exec(&self, id: &str) -> Result<LocalExecState, Error> {
        let exec = LocalExec {
            stdout: true,
            console_size: (id == "sized").then_some((24, 80)),
            ..LocalExec::default()
        };
        Ok(LocalExecState {
            id: id.to_owned(),
            exec,
            ..LocalExecState::default()
        })
    }
}

#[async_trait]
impl LocalImages for MockRuntime {
    async fn images(&self) -> Result<Vec<LocalImage>, Error> {
        self.containerd().await;
        Ok(vec![LocalImage {
            id: "sha256:aabb".into(),
            tags: vec!["nginx:1.10".into()],
            ..LocalImage::default()
        }])
    }
    async fn image_names(&self) -> Arc<ImageNames> {
        Arc::new(self.image_names.lock().unwrap().clone())
    }
    async fn remove_image_names(&self, names: Vec<String>) -> Result<(), Error> {
        if self.lacks_quorum.load(Ordering::Relaxed) {
            return Err(Error::Unavailable("no quorum".into()));
        }
        self.image_names
            .lock()
            .unwrap()
            .names
            .retain(|name, _| !names.contains(name));
        Ok(())
    }
    async fn tag(&self, _: &LocalImage, _: &str) -> Result<(), Error> {
        Ok(())
    }
    async fn untag(&self, _: &LocalImage, _: &str) -> Result<(), Error> {
        Ok(())
    }
    async fn pull(
        &self,
        name: &str,
        platform: Option<Platform>,
        _: Option<Hidden<String>>,
    ) -> Result<(String, BoxFuture<'static, Result<bool, Error>>), Error> {
        if name.starts_with("nosuch") {
            return Err(Error::NotFound(format!("manifest for {name} not found")));
        }
        if let Some(transfer) = Endless::of(platform.as_ref()) {
            return Ok((
                "sha256:cc".into(),
                Box::pin(transfer.run::<Result<bool, Error>>()),
            ));
        }
        let new = platform.is_none_or(|platform| platform.to_string() == "linux/arm/v7");
        Ok(("sha256:cc".into(), Box::pin(async move { Ok(new) })))
    }
    async fn push(
        &self,
        image: &LocalImage,
        name: &str,
        platform: Option<Platform>,
        _: Option<Hidden<String>>,
    ) -> Result<Stream<PushStep>, Error> {
        if name.starts_with("nginx") {
            let denied = Err("denied: requested access to the resource is denied".to_owned());
            return Ok(Box::pin(futures::stream::iter([denied])));
        }
        let reference = |digest: &str| ManifestRef {
            media_type: "m".into(),
            digest: digest.into(),
            size: 7,
        };
        let layer = |state| Ok(PushStep::Layer("sha256:0123456789abcdef".into(), state));
        let done = PushStep::Done(PushedImage {
            manifest: reference(&format!("{} as {name}", image.id)),
            instead_of: Some(reference("sha256:index")),
        });
        if let Some(transfer) = Endless::of(platform.as_ref()) {
            let first = futures::stream::iter([layer(LayerPush::Sending(1, 2))]);
            let rest = futures::stream::once(transfer.run::<Result<PushStep, String>>());
            return Ok(Box::pin(futures::StreamExt::chain(first, rest)));
        }
        let steps = [layer(LayerPush::Sending(1, 2)), layer(LayerPush::Sent), Ok(done)];
        Ok(Box::pin(futures::stream::iter(steps)))
    }
    fn pulled_bytes(&self, _: &str) -> Option<(u64, u64)> {
        Some((1, 2))
    }
    async fn load(&self, mut archive: Stream<Bytes>) -> Result<Vec<(String, Vec<String>)>, Error> {
        use futures::StreamExt as _;
        if let Some(Ok(piece)) = archive.next().await
            && piece == "no archive"
        {
            return Err(Error::Invalid("the archive can't be read".into()));
        }
        Ok(vec![("sha256:aabb".into(), vec!["nginx:1.10".into()])])
    }
    async fn import(
        &self,
        _: Stream<Bytes>,
        _: serde_json::Value,
        _: Vec<String>,
        platform: Option<Platform>,
    ) -> Result<String, Error> {
        Ok(format!("sha256:dd {platform:?}"))
    }
    async fn commit(&self, _: &LocalContainer, commit: Commit) -> Result<String, Error> {
        let mut config = serde_json::json!({ "Cmd": ["a"] });
        (commit.change)(&mut config);
        Ok(format!("{:?} by {}: {config}", commit.name, commit.author))
    }
    async fn copy_image(&self, _: &str, id: &str) -> Result<(), Error> {
        match id {
            "sha256:ff" => Ok(()),
            _ => Err(Error::NotFound(format!("No such image: {id}"))),
        }
    }
    async fn save(&self, _: Vec<(String, Vec<String>)>) -> Result<Stream<Bytes>, Error> {
        Ok(Box::pin(futures::stream::iter([Ok(Bytes::from_static(b"tar"))])))
    }
    async fn image_ids(&self, _: Vec<String>) -> Result<Vec<String>, Error> {
        Ok(Vec::new())
    }
    async fn log_in(&self, _: &str, _: Hidden<String>) -> Result<(), Error> {
        Ok(())
    }
}

impl LocalEvents for MockRuntime {
    fn publish_pruned(&self, _: &'static str, _: u64) {}
    fn publish_event(&self, _: &LocalContainer, _: &str, _: &[(&str, String)]) {}
    fn events_since(&self, since: Option<Timestamp>) -> (Vec<Event>, Stream<Event>) {
        let event = Event {
            kind: "container",
            action: "exec_create: sh".to_owned(),
            id: "c1234".to_owned(),
            attributes: [("name".to_owned(), "web.1.t1234".to_owned())].into(),
            at: Timestamp::from_second(250).unwrap(),
            only_here: false,
        };
        let past = since.is_some_and(|since| event.at >= since).then_some(event);
        (past.into_iter().collect(), Box::pin(futures::stream::empty()))
    }
}

/// A pull or a push that has no end. The mock has one for the platform linux/s390x.
struct Endless;

impl Endless {
    fn of(platform: Option<&Platform>) -> Option<Self> {
        platform
            .filter(|platform| platform.to_string() == "linux/s390x")
            .map(|_| Self)
    }

    async fn run<T>(self) -> T {
        std::future::pending().await
    }
}

impl Drop for Endless {
    fn drop(&mut self) {
        TRANSFER_DROPPED.notify_one();
    }
}

/// Notified when an endless transfer is given up.
pub(super) static TRANSFER_DROPPED: tokio::sync::Notify = tokio::sync::Notify::const_new();

/// The command `patient` starts once this is notified.
pub(super) static HEAD_READ: tokio::sync::Notify = tokio::sync::Notify::const_new();
