//! The servers of all tasks, as the names process has them.

use std::{
    collections::{BTreeMap, HashMap},
    sync::Arc,
    time::Duration,
};

use futures::{StreamExt, future::join_all, stream};
use model::TaskId;
use model::network_map::NetworkMap;
use model::route::RouteNames;
use tokio::{
    sync::{oneshot, watch},
    task::JoinHandle,
    time::timeout,
};

use crate::{
    serve::{self, TaskServer},
    sockets::Sockets,
    state::{State, Task, TaskNamespace},
    zone::TaskDns,
};

/// Time in which questions that others are being asked may still be answered when all ends.
const GRACE: Duration = Duration::from_secs(1);
/// Servers that are made at once: each takes a thread for a moment, and memory is what this process must not take.
const AT_ONCE: usize = 8;

/// One server for each task that is to be answered, all with one network map.
pub struct Servers {
    network_map: watch::Sender<Option<Arc<NetworkMap>>>,
    routes: watch::Sender<Arc<RouteNames>>,
    running: HashMap<TaskId, Server>,
}

/// A server that runs.
struct Server {
    namespace: TaskNamespace,
    dns: watch::Sender<Arc<TaskDns>>,
    /// Told: it ends when nothing is under way any more. Dropped: at once.
    stop: oneshot::Sender<()>,
    running: JoinHandle<()>,
}

impl Servers {
    /// None yet.
    pub fn new() -> Self {
        Servers {
            network_map: watch::Sender::new(None),
            routes: watch::Sender::default(),
            running: HashMap::new(),
        }
    }

    /// True if nobody is answered.
    pub fn is_empty(&self) -> bool {
        self.running.is_empty()
    }

    /// Brings the servers to a state, and goes on after failures. Afterwards there is no socket of a task that is not wanted. Returns the
    /// tasks that are not answered, with the reasons; called again, it tries again.
    pub async fn apply(&mut self, state: &State) -> BTreeMap<TaskId, String> {
        if let Some(network_map) = &state.network_map {
            self.network_map.send_replace(Some(network_map.clone()));
        }
        if let Some(routes) = &state.routes {
            self.routes.send_replace(routes.clone());
        }
        let stays = |id: &TaskId, server: &Server| {
            let wanted = state
                .tasks
                .get(id)
                .is_some_and(|task| task.namespace == server.namespace);
            wanted && !server.running.is_finished()
        };
        let going = self.running.extract_if(|id, server| !stays(id, server));
        join_all(going.map(|(_, server)| server.end())).await;

        let mut missing = Vec::new();
        for (id, task) in &state.tasks {
            match self.running.get(id) {
                Some(server) => drop(server.dns.send_replace(Arc::new(task.dns.clone()))),
                None => missing.push((id, task)),
            }
        }
        let (network_map, routes) = (&self.network_map, &self.routes);
        let made = stream::iter(missing)
            .map(|(id, task)| async move {
                (
                    id.clone(),
                    Server::start(id, task, network_map.subscribe(), routes.subscribe()).await,
                )
            })
            .buffer_unordered(AT_ONCE)
            .collect::<Vec<_>>();
        let mut failed = BTreeMap::new();
        for (id, server) in made.await {
            match server {
                Ok(server) => drop(self.running.insert(id, server)),
                Err(error) => drop(failed.insert(id, error.to_string())),
            }
        }
        failed
    }

    /// Ends all, but not before those who asked have their answers, within reason.
    pub async fn shut_down(self) {
        let ends = self.running.into_values().map(|server| {
            // It may have ended already.
            let _ = server.stop.send(());
            server.running
        });
        let _ = timeout(GRACE, join_all(ends)).await;
    }
}

impl Server {
    async fn start(
        id: &TaskId,
        task: &Task,
        network_map: watch::Receiver<Option<Arc<NetworkMap>>>,
        routes: watch::Receiver<Arc<RouteNames>>,
    ) -> Result<Self, nftables::Error> {
        let namespace = task.namespace.clone();
        let sockets = Sockets::open(id, &namespace.path).await?;
        let dns = watch::Sender::new(Arc::new(task.dns.clone()));
        let (stop, stopped) = oneshot::channel();
        let server = TaskServer::new(network_map, routes, dns.subscribe(), namespace.clone());
        let running = tokio::spawn(serve::serve(sockets, Arc::new(server), stopped));
        Ok(Server {
            namespace,
            dns,
            stop,
            running,
        })
    }

    async fn end(self) {
        drop(self.stop);
        let _ = self.running.await;
    }
}
