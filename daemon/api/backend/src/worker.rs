//! A worker's way to the cluster: what a manager's own store tells, the leader tells a worker, if the cluster trusts it. Managers
//! decide that (`manager::api_proxy`); nothing here has to be believed.

use super::Backend;
use super::peers::{LEADER, NOT_A_MANAGER, Unready};
use bytes::Bytes;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use model::errdefs::REASON_HEADER;
use model::{AccessRole, Cluster};
use node::LocalNodeState;
use node::candidates;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use server::backend::{Facts, Peers as _};
use server::http::body::whole;
use server::{Error, Place};
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;
use tonic::transport::Channel;

/// The time that a worker waits for managers to elect a leader.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(5);
/// Between two rounds of questions.
const RETRY_INTERVAL: Duration = Duration::from_millis(200);
/// The manager that led last is asked alone for so long.
const HEAD_START: Duration = Duration::from_millis(500);
/// For the leader to say what `docker info` shows. The docker command asks for it before everything else.
const INFO_TIMEOUT: Duration = Duration::from_secs(1);
/// The age up to which that is good.
const MAX_AGE: Duration = Duration::from_secs(5);
/// Largest answer that is read whole, in bytes.
const MAX_ANSWER: usize = 64 << 20;

/// The part of the leader's `docker info` that is about the cluster.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ClusterInfo {
    nodes: usize,
    managers: usize,
    cluster: Option<Cluster>,
}

/// The leader's last answer about the cluster, and its time; nothing for a worker that is not trusted.
#[derive(Default)]
pub struct CachedClusterInfo(Mutex<Option<(Instant, Option<ClusterInfo>)>>);

impl Backend {
    /// True of a member that has no store and is to have none.
    pub(super) fn is_worker(&self) -> bool {
        *self.node.state.borrow() == LocalNodeState::Active
            && self.node.manager.borrow().is_none()
            && !self.node.membership.borrow().is_manager()
    }

    /// A connection to the manager that leads.
    pub(super) async fn leader_for_worker(&self) -> Result<Channel, Unready> {
        let mut managers = candidates::managers_by_id(&self.node).into_iter();
        let mut refusal = None;
        let Some(last) = managers.next() else {
            return Err(Unready::Silent(Error::Unavailable(
                "no manager of the swarm is known to this worker: is the network up?".to_owned(),
            )));
        };
        let mut asked = FuturesUnordered::new();
        let ask = |manager: String| async move { self.ready(LEADER, &manager).await };
        asked.push(ask(last));
        let mut alone = true;
        loop {
            let answer = tokio::select! {
                answer = asked.next() => answer,
                () = tokio::time::sleep(HEAD_START), if alone => None,
            };
            match answer {
                Some(Ok(channel)) => return Ok(channel),
                // Every manager of this release says the same of this worker.
                Some(Err(Unready::Refused)) => return Err(Unready::Refused),
                Some(Err(silent)) => drop(refusal.get_or_insert(silent)),
                None => {}
            }
            if std::mem::take(&mut alone) {
                asked.extend(managers.by_ref().map(ask));
            }
            if asked.is_empty() {
                return Err(refusal.unwrap_or(Unready::Refused));
            }
        }
    }

    /// Finds the manager that answers a worker. While managers elect a leader, this waits for it a moment.
    pub(super) async fn place_of_worker(&self) -> Place {
        let until = Instant::now() + ELECTION_TIMEOUT;
        loop {
            match self.leader_for_worker().await {
                Ok(_) => return Place::Elsewhere,
                Err(Unready::Refused) => return Place::Nobody(Error::Unavailable(NOT_A_MANAGER.to_owned())),
                Err(Unready::Silent(error)) if Instant::now() >= until => return Place::Nobody(error),
                Err(Unready::Silent(_)) => tokio::time::sleep(RETRY_INTERVAL).await,
            }
        }
    }

    /// Asks the leader a question without a body, and reads its answer.
    pub(super) async fn get_from_leader<T: DeserializeOwned>(&self, path: &str) -> Result<T, Error> {
        let internal = |error: &dyn std::fmt::Display| Error::Internal(format!("{path}: {error}"));
        let request = http::Request::builder()
            .uri(path)
            .header(server::roles::HEADER, AccessRole::Admin.as_str())
            .body(Bytes::new())
            .map_err(|error| internal(&error))?;
        let answer = self.ask_leader(request).await.map_err(|failed| failed.error)?;
        let reason = answer.headers().get(REASON_HEADER).cloned();
        let status = answer.status();
        let content = whole(answer.into_body(), MAX_ANSWER).await?;
        if !status.is_success() {
            return Err(Error::from_answer(
                status.as_u16(),
                reason.as_ref().map(AsRef::as_ref),
                &content,
            ));
        }
        serde_json::from_slice(&content).map_err(|error| internal(&error))
    }

    /// Adds what the leader shows of the cluster. A worker that it answers controls the cluster as a manager does, and says so:
    /// `docker stack deploy` asks for nothing else.
    pub(super) async fn add_cluster(&self, facts: &mut Facts) {
        let mut last = self.cluster_info.0.lock().await;
        let fresh = |(at, _): &(Instant, _)| at.elapsed() < MAX_AGE;
        if !last.as_ref().is_some_and(fresh) {
            let asked = tokio::time::timeout(INFO_TIMEOUT, self.ask_for_cluster()).await;
            let before = last.take().and_then(|(_, cluster_info)| cluster_info);
            // Who was trusted is so while nobody answers.
            *last = Some((Instant::now(), asked.unwrap_or(Err(())).unwrap_or(before)));
        }
        if let Some((_, Some(cluster_info))) = &*last {
            facts.control = true;
            facts.counts = (cluster_info.nodes, cluster_info.managers);
            facts.cluster.clone_from(&cluster_info.cluster);
        }
    }

    /// Asks the leader about the cluster; nothing if it refuses, an error if nobody answers.
    async fn ask_for_cluster(&self) -> Result<Option<ClusterInfo>, ()> {
        #[derive(Deserialize)]
        #[serde(rename_all = "PascalCase")]
        struct Info {
            swarm: ClusterInfo,
        }
        match self.leader_for_worker().await {
            Ok(_) => {}
            Err(Unready::Refused) => return Ok(None),
            Err(Unready::Silent(_)) => return Err(()),
        }
        let info: Info = self.get_from_leader("/info").await.map_err(|error| {
            tracing::debug!(%error, "asking the leader about the cluster failed");
        })?;
        Ok(Some(info.swarm))
    }
}
