//! The cluster's state from the Engine API, cached for all browsers.

use crate::conditions;
use crate::names::Names;
use client::ApiClient;
use futures::future::join_all;
use management::Operation;
use management::api;
use management::diagnosis::readable;
use model::errdefs::Error;
use model::https::HttpsStatus;
use model::{
    AccessRole, BoardReport, Condition, FloatingStatus, Labels, Node, NodeId, NodeState, Service, Task,
    Timestamp,
};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// How long the state is cached.
const MAX_AGE: Duration = Duration::from_millis(1500);
/// How long the boards' reports are cached: each needs a call to its board, and readings change slowly.
const REPORTS_MAX_AGE: Duration = Duration::from_secs(6);
/// Request timeout. Without a leader, requests would take longer than a browser waits.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(4);
/// Timeout for the list of containers. The Engine API waits five seconds for an unresponsive board, and then lists its containers as dead.
const CONTAINERS_TIMEOUT: Duration = Duration::from_secs(6);
/// Standalone containers of the whole cluster: `filters={"is-task":["false"]}`.
const CONTAINERS: &str = "/containers/json?all=1&filters=%7B%22is-task%22%3A%5B%22false%22%5D%7D";

/// The cluster at one moment.
#[derive(Clone, Debug, Default)]
pub(crate) struct ClusterState {
    /// This board's report.
    pub own: BoardReport,
    /// The API's error, if the state is incomplete.
    pub silence: Option<String>,
    /// What is wrong, the most serious first.
    pub conditions: Vec<Condition>,
    /// Its nodes.
    pub nodes: Vec<Node>,
    /// Reports of those that answered.
    pub reports: BTreeMap<NodeId, BoardReport>,
    /// Its services, with their counts.
    pub services: Vec<Service>,
    /// Their tasks.
    pub tasks: Vec<Task>,
    /// Operations that are under way or have ended lately.
    pub operations: Vec<Operation>,
    /// Standalone containers.
    pub containers: Vec<Container>,
    /// The floating address, as this board sees it; none without an answer.
    pub floating: Option<FloatingStatus>,
    /// Routes and their certificates; none without an answer.
    pub https: Option<HttpsStatus>,
    /// The owner's names for its apps.
    pub names: Names,
}

/// A line of `docker ps`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct Container {
    pub id: String,
    /// `/web`, and `/board-2/web` for the board that it is on.
    pub names: Vec<String>,
    pub image: String,
    pub state: String,
    #[serde(rename = "BrambleState")]
    pub details: StateDetails,
    pub ports: Vec<ContainerPort>,
    pub labels: Option<Labels>,
    pub mounts: Option<Vec<ContainerMount>>,
}

impl Container {
    /// Its name, without its board's.
    pub fn name(&self) -> &str {
        let mut names = self.names.iter().map(|name| name.trim_start_matches('/'));
        names.find(|name| !name.contains('/')).unwrap_or_default()
    }
}

/// A volume or folder of a container.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct ContainerMount {
    /// Absent for a folder.
    pub name: Option<String>,
    pub source: String,
    pub destination: String,
}

/// Details of a container's state.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct StateDetails {
    pub started_at: Option<Timestamp>,
    pub finished_at: Option<Timestamp>,
    pub exit_code: i64,
    /// `starting`, `healthy` or `unhealthy`, if it has a health check.
    pub health: Option<String>,
}

/// A port of a container.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct ContainerPort {
    /// The one address at which it is published; `0.0.0.0` for all of them.
    #[serde(rename = "IP")]
    pub ip: String,
    pub private_port: u16,
    pub public_port: Option<u16>,
    #[serde(rename = "Type")]
    pub protocol: String,
}

impl ContainerPort {
    /// The same as a service has it.
    pub fn config(&self) -> model::PortConfig {
        model::PortConfig {
            protocol: model::PortProtocol::parse(&self.protocol),
            target_port: self.private_port,
            published_port: self.public_port,
            host_ip: self.ip.parse().ok(),
            ..model::PortConfig::default()
        }
    }
}

impl ClusterState {
    /// True if any board runs Bramble's image, which can be updated.
    pub fn has_images(&self) -> bool {
        self.nodes.iter().any(Node::runs_image)
    }
}

/// Fetches and caches the cluster's state.
pub(crate) struct Observer {
    engine: ApiClient,
    last: Mutex<Option<Look>>,
    names: parking_lot::Mutex<Names>,
    /// The number of changes that were made by the page itself.
    changes: AtomicUsize,
}

/// The cached state.
struct Look {
    at: Instant,
    /// The time at which the boards were asked for their reports.
    reported: Instant,
    /// The value of `changes` when the state was fetched.
    changes: usize,
    state: Arc<ClusterState>,
}

impl Observer {
    pub fn new(engine: &ApiClient) -> Self {
        Self {
            engine: engine.with_role(AccessRole::View),
            last: Mutex::default(),
            names: parking_lot::Mutex::default(),
            changes: AtomicUsize::default(),
        }
    }

    /// Invalidates the cache after a change made through the page.
    pub fn note_change(&self) {
        self.changes.fetch_add(1, Relaxed);
    }

    /// The number of changes made through the page.
    pub fn changes(&self) -> usize {
        self.changes.load(Relaxed)
    }

    /// The names at the last look, without waiting for the next.
    pub fn names(&self) -> Names {
        self.names.lock().clone()
    }

    /// The cluster now, or a moment ago.
    pub async fn state(&self) -> Arc<ClusterState> {
        let mut last = self.last.lock().await;
        let changes = self.changes();
        let (reported, reports) = match &*last {
            Some(look) if look.changes == changes && look.at.elapsed() < MAX_AGE => {
                return look.state.clone();
            }
            Some(look) if look.reported.elapsed() < REPORTS_MAX_AGE => {
                (look.reported, look.state.reports.clone())
            }
            _ => (Instant::now(), BTreeMap::new()),
        };
        let known = last.as_ref().map(|look| &look.state.containers[..]);
        let mut state = self.look(&reports, known.unwrap_or_default()).await;
        state.names = self.names().updated(&self.engine, &state).await;
        self.names.lock().clone_from(&state.names);
        let state = Arc::new(state);
        *last = Some(Look {
            at: Instant::now(),
            reported,
            changes,
            state: state.clone(),
        });
        state
    }

    /// Fetches everything except the given reports. `known`: the previous list of containers.
    async fn look(&self, reports: &BTreeMap<NodeId, BoardReport>, known: &[Container]) -> ClusterState {
        let (own, floating, conditions, containers, nodes) = futures::join!(
            self.ask(api::board()),
            self.ask(api::floating_address()),
            self.ask(api::conditions()),
            within(CONTAINERS_TIMEOUT, self.engine.list(CONTAINERS)),
            self.list::<Node>("/nodes")
        );
        let state = ClusterState {
            own: own.unwrap_or_default(),
            floating: floating.ok(),
            conditions: conditions.unwrap_or_else(|error| vec![conditions::unknown(&error.to_string())]),
            // A timeout does not mean that there are no containers.
            containers: containers.unwrap_or_else(|_| known.to_vec()),
            ..ClusterState::default()
        };
        let nodes = match nodes {
            Ok(nodes) => nodes,
            Err(error) => {
                return ClusterState {
                    silence: Some(readable(error.to_string(), error.reason())),
                    ..state
                };
            }
        };
        let (reports, operations, https, services, tasks) = futures::join!(
            join_all(nodes.iter().map(|node| self.report(node, reports.get(&node.id)))),
            self.ask(api::operations()),
            self.ask(api::https()),
            self.list::<Service>("/services?status=true"),
            self.list::<Task>("/tasks")
        );
        let reports = reports.into_iter().flatten().collect();
        let state = ClusterState {
            conditions: conditions::with_reports(state.conditions, &nodes, &reports),
            operations: operations.unwrap_or_default(),
            https: https.ok(),
            reports,
            nodes,
            ..state
        };
        match (services, tasks) {
            (Ok(services), Ok(tasks)) => ClusterState {
                services,
                tasks,
                ..state
            },
            // Otherwise the page would look as if nothing were running.
            (Err(error), _) | (_, Err(error)) => ClusterState {
                silence: Some(readable(error.to_string(), error.reason())),
                ..state
            },
        }
    }

    async fn ask<T: DeserializeOwned>(&self, call: api::Call<T>) -> Result<T, Error> {
        within(ANSWER_TIMEOUT, self.engine.call(call)).await
    }

    async fn list<T: DeserializeOwned>(&self, path: &str) -> Result<Vec<T>, Error> {
        within(ANSWER_TIMEOUT, self.engine.list(path)).await
    }

    async fn report(&self, node: &Node, known: Option<&BoardReport>) -> Option<(NodeId, BoardReport)> {
        if node.status.state != NodeState::Ready {
            return None;
        }
        let report = match known {
            Some(report) => report.clone(),
            None => self.ask(api::node_board(node.id.as_str())).await.ok()?,
        };
        Some((node.id.clone(), report))
    }
}

async fn within<T>(limit: Duration, answer: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
    let answer = tokio::time::timeout(limit, answer).await;
    answer.unwrap_or_else(|_| Err(Error::Unavailable("The request timed out.".to_owned())))
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::routing::get;
    use axum::{Json, Router};
    use serde_json::{Value, json};
    use std::future::ready;

    #[tokio::test]
    async fn a_cluster_that_does_not_tell_its_services_is_not_empty() {
        let router = Router::new().route("/nodes", get(async || Json(json!([{ "ID": "n1" }]))));
        let observer = Observer::new(&ApiClient::in_process(router, AccessRole::View, "a test"));
        let state = observer.state().await;
        assert!(state.silence.is_some() && state.nodes.len() == 1);
    }

    /// A hung board delays the list by five seconds. If this board hangs, there is no list.
    #[tokio::test(start_paused = true)]
    async fn containers_are_not_gone_while_a_containerd_hangs() {
        let asked = Arc::new(AtomicUsize::new(0));
        let containers = get(move || {
            let is_first = asked.fetch_add(1, Relaxed) == 0;
            async move {
                tokio::time::sleep(Duration::from_secs(5)).await;
                if !is_first {
                    std::future::pending::<()>().await;
                }
                Json(json!([{ "Id": "c1" }]))
            }
        });
        let router = Router::new().route("/containers/json", containers);
        let observer = Observer::new(&ApiClient::in_process(router, AccessRole::View, "a test"));
        for _look in 0..2 {
            assert_eq!(observer.state().await.containers.len(), 1);
            tokio::time::advance(MAX_AGE).await;
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_change_by_the_page_is_seen_at_once() {
        let asked = Arc::new(AtomicUsize::new(0));
        let count = asked.clone();
        let nodes = get(move || {
            count.fetch_add(1, Relaxed);
            ready(Json(json!([])))
        });
        let router = Router::new().route("/nodes", nodes);
        let observer = Observer::new(&ApiClient::in_process(router, AccessRole::View, "a test"));
        for looks in 1..3 {
            observer.note_change();
            for _window in 0..3 {
                observer.state().await;
            }
            assert_eq!(asked.load(Relaxed), looks);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn many_windows_cost_one_look() {
        let asked = [Arc::new(AtomicUsize::new(0)), Arc::new(AtomicUsize::new(0))];
        let counted = |count: &Arc<AtomicUsize>, answer: Value| {
            let count = count.clone();
            get(move || {
                count.fetch_add(1, Relaxed);
                ready(Json(answer.clone()))
            })
        };
        let nodes = json!([{ "ID": "n1", "Status": { "State": "ready" } }]);
        let router = Router::new().route("/nodes", counted(&asked[0], nodes)).route(
            "/bramble/nodes/n1/board",
            counted(&asked[1], json!({ "Name": "kitchen" })),
        );
        let observer = Observer::new(&ApiClient::in_process(router, AccessRole::View, "a test"));
        for (pause, counts) in [(0, [1, 1]), (2, [2, 1]), (2, [3, 1]), (3, [4, 2])] {
            tokio::time::advance(Duration::from_secs(pause)).await;
            for _window in 0..3 {
                assert_eq!(observer.state().await.reports.len(), 1);
            }
            assert_eq!([0, 1].map(|of| asked[of].load(Relaxed)), counts);
        }
    }
}
