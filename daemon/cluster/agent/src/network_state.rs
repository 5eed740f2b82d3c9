//! The node's part of the cluster's networks: applies the latest network map, and retries until it succeeds. A part that keeps failing
//! only blocks the tasks in that network.

mod target;

pub(crate) use target::Target;

use exec::{NetworkFailure, Networking};
use model::network_map::NetworkMap;
use model::{Backoff, NetworkId, NodeId, Task};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Pauses between tries.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(8));
/// No map lists a tunnel whose label has been removed since, or whose leader runs an older release.
const TUNNEL_TIMEOUT: Duration = Duration::from_secs(10);

/// The networks that the node is to have, and those that it has.
pub(crate) struct NetworkState {
    target: watch::Sender<Target>,
    applied: watch::Sender<Applied>,
}

/// The networks that the node has.
#[derive(Clone, Debug, Default)]
pub(crate) struct Applied {
    /// The managers' map that is in effect.
    pub network_map: Option<Arc<NetworkMap>>,
    /// The parts of it that failed.
    pub failures: Vec<NetworkFailure>,
    /// The reason why a newer one is not in effect.
    pub error: Option<String>,
    /// False until the first attempt to apply the saved map has ended, or no map was found.
    is_tried: bool,
}

impl NetworkState {
    /// Begins with the map that was received before the daemon started.
    pub fn new(network_map: Option<Arc<NetworkMap>>) -> Self {
        Self {
            target: watch::Sender::new(Target::new(network_map)),
            applied: watch::Sender::default(),
        }
    }

    /// Takes a newer map.
    pub fn receive(&self, network_map: Arc<NetworkMap>) {
        self.target.send_modify(|target| target.receive(network_map));
    }

    /// Notes why a newer map can't be read. The node goes on with the one that it has.
    pub fn reject(&self, reason: String) {
        self.target.send_modify(|target| target.unreadable = Some(reason));
    }

    /// The networks that the node is to have, and their changes.
    pub fn target(&self) -> watch::Receiver<Target> {
        self.target.subscribe()
    }

    /// Notes that the session has ended: no leader tells of lost and returning boards any more.
    pub fn lose_leader(&self) {
        self.target
            .send_if_modified(|target| std::mem::take(&mut target.is_led));
    }

    /// Stops routing new connections to a node, which listens at `port`.
    pub fn mark_unreachable(&self, node: &NodeId, port: u16) {
        if self
            .target
            .send_if_modified(|target| target.mark_unreachable(node, port))
        {
            tracing::warn!(%node, "a board is unreachable: no longer routing new connections to it");
        }
    }

    /// Lets connections go to a node again.
    pub fn mark_reachable(&self, node: &NodeId) {
        if self.target.send_if_modified(|target| target.mark_reachable(node)) {
            tracing::info!(%node, "routing new connections to the board again");
        }
    }

    /// See [`Target::is_settled`].
    pub fn is_settled(&self) -> bool {
        self.target.borrow().is_settled()
    }

    /// Ends when there may be peers to probe.
    pub async fn unsettled(&self) {
        // It can't close: the sender is here.
        let _ = self.target().wait_for(|target| !target.is_settled()).await;
    }

    /// See [`Target::peers_to_probe`].
    pub fn peers_to_probe(&self, port: u16) -> Vec<(NodeId, SocketAddr)> {
        self.target.borrow().peers_to_probe(port)
    }

    /// The networks that the node has, and their changes.
    pub fn applied(&self) -> watch::Receiver<Applied> {
        self.applied.subscribe()
    }

    /// Records the result of applying a map, and logs new failures.
    fn set_applied(&self, applied: Applied) {
        self.applied.send_if_modified(|before| {
            let error = applied.error.iter().filter(|_| applied.error != before.error);
            let failures = applied.failures.iter();
            let failures = failures.filter(|failure| !before.failures.contains(failure));
            for error in error.chain(failures.map(|failure| &failure.reason)) {
                tracing::warn!(%error, "applying the cluster's networks failed, retrying");
            }
            // Managers wait for the acknowledgement of each map that they send, also of one with the same content.
            let map = |of: &Applied| of.network_map.as_ref().map(Arc::as_ptr);
            let is_news = map(&applied) != map(before)
                || applied.failures != before.failures
                || applied.error != before.error
                || applied.is_tried != before.is_tried;
            *before = applied;
            is_news
        });
    }

    /// True if the last attempt to set up the networks had an error.
    pub fn has_failed(&self) -> bool {
        let applied = self.applied.borrow();
        applied.error.is_some() || !applied.failures.is_empty()
    }

    /// The first of a task's networks that the node lacks, in words, with the reason where there is one.
    pub fn lacking(&self, task: &Task) -> Option<String> {
        lacking(&self.applied.borrow(), task)
    }
}

fn lacking(applied: &Applied, task: &Task) -> Option<String> {
    let known = |id: &NetworkId| {
        let network_map = applied.network_map.as_ref();
        network_map.is_some_and(|network_map| network_map.networks.iter().any(|network| network.id == *id))
    };
    let failure = |id: &NetworkId| {
        let mut failures = applied.failures.iter();
        failures.find(|failure| failure.network.as_ref() == Some(id))
    };
    let mut carried = task.held().iter().filter(|held| held.network.lan().is_none());
    let missing = carried.find(|held| !known(&held.network.id) || failure(&held.network.id).is_some())?;
    let reason = failure(&missing.network.id).map(|failure| &failure.reason);
    let error = reason.or(applied.error.as_ref()).map(|text| format!(": {text}"));
    Some(format!(
        "network {} is not set up on this board yet{}",
        missing.network.spec.name,
        error.unwrap_or_default()
    ))
}

/// Delays a tunnel's task until the board can recognize that task's connections. A task may arrive before the map that lists it.
pub(crate) async fn tunnel_is_known(state: &NetworkState, task: &Task) {
    if !task.began_as_tunnel() {
        return;
    }
    let is_listed = |applied: &Applied| {
        let mut tunnels = applied
            .network_map
            .iter()
            .flat_map(|map| &map.routing.proxies.tasks);
        tunnels.any(|tunnel| tunnel.sandbox == *task.sandbox())
    };
    let mut applied = state.applied();
    let _ = tokio::time::timeout(TUNNEL_TIMEOUT, applied.wait_for(is_listed)).await;
}

/// Ends when the node has all networks of a task.
pub(crate) async fn ready(applied: &mut watch::Receiver<Applied>, task: &Task) {
    // Without the map, a container of the default network would start with a local address.
    let is_early = |applied: &Applied| !applied.is_tried && task.is_in_default_network();
    let has_all = applied.wait_for(|applied| !is_early(applied) && lacking(applied, task).is_none());
    if has_all.await.is_err() {
        // The worker is closing, and cancels this future.
        std::future::pending::<()>().await;
    }
}

/// Applies maps until the worker closes. Maps that arrive during an apply are coalesced: only the latest is applied next.
pub(crate) async fn run(state: &NetworkState, networking: &dyn Networking) {
    let mut target = state.target.subscribe();
    let mut backoff = BACKOFF;
    loop {
        let now = target.borrow_and_update().clone();
        let outcome = match now.network_map() {
            Some(network_map) => networking.apply(network_map).await,
            None => Ok(Vec::new()),
        };
        let is_complete = outcome.as_ref().is_ok_and(Vec::is_empty);
        match outcome {
            // Most failures clear on the second attempt; until then the map does not count as applied.
            Ok(_) if !is_complete && backoff.is_reset() => {}
            Ok(failures) => state.set_applied(Applied {
                network_map: now.received,
                failures,
                error: now.unreadable,
                is_tried: true,
            }),
            Err(error) => {
                let before = state.applied.borrow().clone();
                state.set_applied(Applied {
                    error: Some(error.to_string()),
                    is_tried: true,
                    ..before
                });
            }
        }
        if is_complete {
            backoff.reset();
            if target.changed().await.is_err() {
                return;
            }
            continue;
        }
        tokio::select! {
            changed = target.changed() => if changed.is_err() { return },
            () = tokio::time::sleep(backoff.advance()) => {}
        }
    }
}
