//! The node's part of the cluster's networks: applies the latest network map, and retries until it succeeds. A part that keeps failing
//! only blocks the tasks in that network.

use exec::{NetworkFailure, Networking};
use model::network_map::NetworkMap;
use model::{Backoff, NetworkId, NodeId, Task};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Pauses between tries.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(8));

/// The networks that the node is to have, and those that it has.
pub(crate) struct NetworkState {
    target: watch::Sender<Target>,
    applied: watch::Sender<Applied>,
}

/// The networks that the node is to have.
#[derive(Clone, Debug, Default)]
pub(crate) struct Target {
    /// The newest map that managers sent.
    received: Option<Arc<NetworkMap>>,
    /// Why a newer map could not be parsed.
    unreadable: Option<String>,
    /// Nodes that are unreachable from here. They get no connections, even before the managers notice.
    unreachable: BTreeSet<NodeId>,
}

impl Target {
    /// The newest map that managers sent.
    pub fn received(&self) -> Option<&Arc<NetworkMap>> {
        self.received.as_ref()
    }

    /// True if managers have sent a newer one, which can't be read.
    pub fn is_outdated(&self) -> bool {
        self.unreadable.is_some()
    }

    /// The map to apply: without tasks on nodes that can't be reached.
    fn network_map(&self) -> Option<Arc<NetworkMap>> {
        let received = self.received.as_ref()?;
        if self.unreachable.is_empty() {
            return Some(received.clone());
        }
        let mut network_map = (**received).clone();
        for network in &mut network_map.networks {
            network
                .endpoints
                .retain(|one| !self.unreachable.contains(&one.node));
        }
        Some(Arc::new(network_map))
    }

    /// True if managers know that a node takes no connections.
    fn is_without(&self, node: &NodeId) -> bool {
        let networks = self.received.iter().flat_map(|network_map| &network_map.networks);
        let mut endpoints = networks.flat_map(|network| &network.endpoints);
        !endpoints.any(|one| one.node == *node)
    }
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
        let target = Target {
            received: network_map,
            ..Target::default()
        };
        Self {
            target: watch::Sender::new(target),
            applied: watch::Sender::default(),
        }
    }

    /// Takes a newer map.
    pub fn receive(&self, network_map: Arc<NetworkMap>) {
        self.target
            .send_modify(|target| (target.received, target.unreadable) = (Some(network_map), None));
    }

    /// Notes why a newer map can't be read. The node goes on with the one that it has.
    pub fn reject(&self, reason: String) {
        self.target.send_modify(|target| target.unreadable = Some(reason));
    }

    /// The networks that the node is to have, and their changes.
    pub fn target(&self) -> watch::Receiver<Target> {
        self.target.subscribe()
    }

    /// Stops routing new connections to a node; false if it was already marked.
    pub fn mark_unreachable(&self, node: &NodeId) -> bool {
        self.target
            .send_if_modified(|target| target.unreachable.insert(node.clone()))
    }

    /// Lets connections go to a node again, if managers say so.
    pub fn mark_reachable(&self, node: &NodeId) {
        self.target
            .send_if_modified(|target| target.unreachable.remove(node));
    }

    /// Ends when managers know that a node takes no connections.
    pub async fn is_without(&self, node: &NodeId) {
        let mut target = self.target.subscribe();
        // It can't close: the sender is here.
        let _ = target.wait_for(|target| target.is_without(node)).await;
    }

    /// The address of a node on the LAN, by the newest map.
    pub fn underlay(&self, node: &NodeId) -> Option<Ipv4Addr> {
        let target = self.target.borrow();
        let networks = target
            .received
            .iter()
            .flat_map(|network_map| &network_map.networks);
        let mut peers = networks.flat_map(|network| &network.peers);
        peers.find(|peer| peer.node == *node).map(|peer| peer.underlay)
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

#[cfg(test)]
mod tests {
    use super::*;
    use model::network_map::{Endpoint, Overlay};

    fn received(nodes: &[&str]) -> Arc<NetworkMap> {
        let endpoint = |node: &&str| Endpoint {
            task: (*node).into(),
            name: String::new(),
            hostname: None,
            service: "web".into(),
            node: (*node).into(),
            address: Ipv4Addr::new(10, 0, 1, 3),
            accepts_connections: true,
            targets: Vec::new(),
        };
        let network = Overlay {
            endpoints: nodes.iter().map(endpoint).collect(),
            ..Overlay::default()
        };
        Arc::new(NetworkMap {
            networks: vec![network],
            ..NetworkMap::default()
        })
    }

    #[tokio::test]
    async fn an_unreachable_node_gets_no_connections_until_managers_know() {
        let state = NetworkState::new(None);
        state.receive(received(&["a", "b"]));
        let connected = || {
            let network_map = state.target.borrow().network_map().unwrap();
            let endpoints = network_map.networks[0].endpoints.iter();
            endpoints.map(|one| one.node.to_string()).collect::<Vec<_>>()
        };
        let gone = NodeId::from("a");
        assert!(state.mark_unreachable(&gone));
        assert!(!state.mark_unreachable(&gone), "it is known");
        assert_eq!(connected(), ["b"]);
        // A leader that does not know yet has it in its map still.
        state.receive(received(&["a", "b", "c"]));
        assert_eq!(connected(), ["b", "c"]);
        assert!(!state.target.borrow().is_without(&gone));
        state.receive(received(&["b", "c"]));
        state.is_without(&gone).await;
        state.mark_reachable(&gone);
        state.receive(received(&["a", "b"]));
        assert_eq!(connected(), ["a", "b"]);
    }
}
