//! A cluster of two boards for tests. It notes what is asked of it.

use crate::volumes::{NewVolume, ReplicatedVolumeState};
use crate::{Board, BoardContainer, BoardImage, Boards, Cluster, ClusterContainer, Containers, Error};
use async_trait::async_trait;
use controlapi::services::ServiceRequest;
use controlapi::{ClusterView, ContainerChange, PublicView, Request};
use model::{
    Hidden, LocalState, Node, NodeState, Platform, ServiceId, ServiceSpec, Standalone, Task, Volume,
    VolumeDriver,
};
use state::{Transaction, View};
use std::sync::{Arc, Mutex};
use tokio::sync::watch;

/// The cluster. Its containers are on board-2: `web`, as many others as a test wants, and `api.1.t1` of a service.
pub struct Fake {
    /// Requests in their order: `kill`, `remove` …
    pub calls: Mutex<Vec<String>>,
    /// The number of containers beside `web`.
    pub others: usize,
    /// The task that all containers have, but for their names.
    pub task: Mutex<Task>,
    /// Transactions that go through before the leader is lost.
    pub commits: Mutex<usize>,
    /// The state of the containers' processes.
    pub state: Mutex<LocalState>,
    /// True if they are started while their boards count what they have written.
    pub starts: bool,
    /// The state of its node.
    pub node: NodeState,
    /// The last change of the container, as managers know it, and as its board has taken it.
    pub changes: (Mutex<u64>, watch::Sender<u64>),
    /// The spec of the container that was created last, and the node that it is bound to.
    pub created: Mutex<Option<(ServiceSpec, Option<String>)>>,
    /// True if the next container is refused for its name.
    pub refuses_name: Mutex<bool>,
    /// Replicated volumes.
    pub replicated: Mutex<Vec<ReplicatedVolumeState>>,
}

impl Default for Fake {
    fn default() -> Self {
        Self {
            calls: Mutex::default(),
            others: 0,
            task: Mutex::default(),
            commits: Mutex::new(usize::MAX),
            state: Mutex::new(LocalState::Running),
            starts: false,
            node: NodeState::Ready,
            changes: (Mutex::default(), watch::channel(0).0),
            created: Mutex::default(),
            refuses_name: Mutex::default(),
            replicated: Mutex::default(),
        }
    }
}

impl Fake {
    pub fn containers(self: &Arc<Self>) -> Containers {
        Containers::new(self.clone(), Arc::new(FakeBoards(self.clone())))
    }

    fn note(&self, call: &str) {
        self.calls.lock().unwrap().push(call.to_owned());
    }

    fn nodes(&self) -> [Node; 2] {
        ["board-1", "board-2"].map(|name| {
            let mut node = Node {
                id: name.into(),
                ..Node::default()
            };
            node.description.hostname = name.to_owned();
            node.status.state = self.node;
            node
        })
    }
}

#[async_trait]
impl Cluster for Fake {
    async fn view(&self) -> Result<PublicView, Error> {
        let mut task = Task {
            id: "t1".into(),
            slot: Some(1),
            node_id: Some("board-2".into()),
            ..Task::default()
        };
        task.origin.service_name = "api".to_owned();
        let view = View::default().apply(1, Transaction::new().create(task)).unwrap();
        Ok(ClusterView {
            view,
            ..ClusterView::default()
        }
        .public())
    }
    async fn submit(&self, request: Request) -> Result<(), Error> {
        match request {
            Request::CreateVolume(id, spec) | Request::UpdateVolume(id, spec) => {
                let mut state = ReplicatedVolumeState::default();
                (state.volume.id, state.volume.spec) = (id, spec);
                *self.replicated.lock().unwrap() = vec![state];
            }
            Request::RemoveContainer { .. } => self.note("remove"),
            Request::RemoveContainers(services) => {
                let mut commits = self.commits.lock().unwrap();
                let left = commits.checked_sub(1);
                *commits = left.ok_or_else(|| Error::Unavailable("no leader".to_owned()))?;
                self.note(&format!("remove {}", services.len()));
            }
            Request::ChangeContainer(_, ContainerChange::Name(name)) => {
                self.note(&format!("rename to {name}"));
                *self.changes.0.lock().unwrap() += 1;
            }
            Request::ChangeContainer(..) => *self.changes.0.lock().unwrap() += 1,
            other => panic!("unexpected request: {other:?}"),
        }
        Ok(())
    }
    async fn standalone_containers(&self, _: Option<&str>) -> Option<Vec<ClusterContainer>> {
        let standalone = Standalone {
            edition: *self.changes.0.lock().unwrap(),
            ..Standalone::default()
        };
        let [_, node] = self.nodes().map(Arc::new);
        let one = |(id, name): (String, String)| {
            let mut task = self.task.lock().unwrap().clone();
            task.origin.service_name = name;
            task.origin.standalone = Some(standalone.clone());
            ClusterContainer {
                id,
                task,
                standalone: standalone.clone(),
                node: node.clone(),
                here: false,
                start_refusal: None,
            }
        };
        let others = (0..self.others).map(|number| (format!("def{number}"), format!("other-{number}")));
        let all = std::iter::once(("abc1".to_owned(), "web".to_owned())).chain(others);
        Some(all.map(one).collect())
    }
    fn asks_leader(&self) -> bool {
        false
    }
    async fn wait_for_container(&self, _: &str) {}
    async fn members(&self) -> Result<Vec<Node>, Error> {
        Ok(self.nodes().into())
    }
    fn is_me(&self, node: &Node) -> bool {
        node.id.as_str() == "board-1"
    }
    async fn replicated_volumes(&self) -> Vec<ReplicatedVolumeState> {
        self.replicated.lock().unwrap().clone()
    }
    async fn local_volumes(&self) -> Vec<model::LocalVolume> {
        Vec::new()
    }
    async fn usual_volume_driver(&self) -> VolumeDriver {
        VolumeDriver::Local
    }
    async fn create_container(&self, container: ServiceRequest) -> Result<Task, Error> {
        if let Some(service) = container.id {
            self.note(&format!("create {service}"));
        }
        if std::mem::take(&mut *self.refuses_name.lock().unwrap()) {
            return Err(Error::Conflict("the name is taken".to_owned()));
        }
        *self.created.lock().unwrap() = Some((container.spec, container.node.map(|node| node.to_string())));
        Ok(Task::default())
    }
    async fn discard_containers(&self, services: &[ServiceId]) -> Result<(), Error> {
        let ids: Vec<&str> = services.iter().map(ServiceId::as_str).collect();
        self.note(&format!("discard {}", ids.join(" ")));
        Ok(())
    }
}

struct FakeBoards(Arc<Fake>);

struct FakeBoard {
    cluster: Arc<Fake>,
    name: String,
}

#[async_trait]
impl Boards for FakeBoards {
    fn own(&self) -> Arc<dyn Board> {
        let [own, _] = self.0.nodes();
        self.of(&own)
    }
    fn of(&self, node: &Node) -> Arc<dyn Board> {
        Arc::new(FakeBoard {
            cluster: self.0.clone(),
            name: node.id.to_string(),
        })
    }
    async fn cgroup_version(&self) -> String {
        "2".to_owned()
    }
    async fn registry_platforms(&self, _: &str, _: Option<Hidden<String>>) -> Result<Vec<Platform>, Error> {
        Err(Error::NotFound("no registry".to_owned()))
    }
}

#[async_trait]
impl Board for FakeBoard {
    async fn container(&self, _: &str, edition: u64) -> Result<BoardContainer, Error> {
        let mut taken = self.cluster.changes.1.subscribe();
        let edition = *taken.wait_for(|taken| *taken >= edition).await.unwrap();
        Ok(BoardContainer {
            state: *self.cluster.state.lock().unwrap(),
            edition,
            refused_limits: None,
            mounts: Vec::new(),
        })
    }
    async fn written_bytes(&self, _: &str) -> Result<u64, Error> {
        if self.cluster.starts {
            *self.cluster.state.lock().unwrap() = LocalState::Running;
        }
        Ok(5)
    }
    async fn kill(&self, _: &str) -> Result<(), Error> {
        self.cluster.note("kill");
        Ok(())
    }
    async fn wait_removed(&self, _: &str) -> Result<(), Error> {
        self.cluster.note("wait");
        Ok(())
    }
    async fn image(&self, name: &str) -> Result<BoardImage, Error> {
        match (self.name.as_str(), name) {
            ("board-2", "mine" | "slow") => Ok(BoardImage::default()),
            // The leader's containerd hangs.
            ("board-1", "slow") => std::future::pending().await,
            _ => Err(Error::NotFound(format!("No such image: {name}"))),
        }
    }
    async fn volumes(&self) -> Result<Vec<Volume>, Error> {
        let files = Volume {
            name: "files".to_owned(),
            ..Volume::default()
        };
        Ok((self.name == "board-2").then_some(files).into_iter().collect())
    }
    async fn create_volume(&self, volume: NewVolume) -> Result<Volume, Error> {
        Ok(Volume {
            name: volume.name,
            ..Volume::default()
        })
    }
    async fn remove_volume(&self, _: &str, _: bool) -> Result<(), Error> {
        Ok(())
    }
}
