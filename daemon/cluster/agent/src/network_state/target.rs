//! The networks that the node is to have: the managers' map, corrected by the node's own probes. Pure.

use model::network_map::{Endpoint, NetworkMap, Overlay};
use model::{NetworkId, NodeId};
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;

/// The networks that the node is to have.
#[derive(Clone, Debug, Default)]
pub(crate) struct Target {
    /// The newest map that managers sent.
    pub(super) received: Option<Arc<NetworkMap>>,
    /// Why a newer map could not be parsed.
    pub(super) unreadable: Option<String>,
    /// True if the map came in the current session.
    pub(super) is_led: bool,
    /// Nodes that are unreachable from here, and their ports. They get no connections, even before the managers notice.
    unreachable: BTreeMap<NodeId, u16>,
    /// The last endpoints of peers whose tasks have all stopped taking connections at once, as those of lost boards do.
    dropped: BTreeMap<NodeId, Vec<(NetworkId, Endpoint)>>,
    /// Those of these peers that have answered since the last map.
    returned: BTreeSet<NodeId>,
}

impl Target {
    /// Begins with the map that was received before the daemon started.
    pub(super) fn new(received: Option<Arc<NetworkMap>>) -> Self {
        Self {
            received,
            ..Self::default()
        }
    }

    /// The newest map that managers sent.
    pub fn received(&self) -> Option<&Arc<NetworkMap>> {
        self.received.as_ref()
    }

    /// True if managers have sent a newer one, which can't be read.
    pub fn is_outdated(&self) -> bool {
        self.unreadable.is_some()
    }

    /// Takes a newer map.
    pub(super) fn receive(&mut self, network_map: Arc<NetworkMap>) {
        let serving = endpoints(&network_map).filter(|(_, one)| one.accepts_connections);
        let listed: BTreeSet<&NodeId> = serving.map(|(_, one)| &one.node).collect();
        let before = self.received.iter().flat_map(|before| endpoints(before));
        for (network, one) in before.filter(|(_, one)| one.accepts_connections && !listed.contains(&one.node))
        {
            let dropped = self.dropped.entry(one.node.clone()).or_default();
            dropped.push((network.id.clone(), one.clone()));
        }
        let is_peer = |node: &NodeId| {
            let mut peers = network_map.networks.iter().flat_map(|network| &network.peers);
            peers.any(|peer| peer.node == *node)
        };
        self.dropped
            .retain(|node, _| !listed.contains(node) && is_peer(node));
        // The managers know of the others.
        self.unreachable.retain(|node, _| listed.contains(node));
        self.returned.clear();
        (self.received, self.unreadable, self.is_led) = (Some(network_map), None, true);
    }

    /// Returns true if that is news.
    pub(super) fn mark_unreachable(&mut self, node: &NodeId, port: u16) -> bool {
        self.returned.remove(node);
        self.unreachable.insert(node.clone(), port).is_none()
    }

    /// Returns true if that is news.
    pub(super) fn mark_reachable(&mut self, node: &NodeId) -> bool {
        let returns = !self.is_led && self.dropped.contains_key(node) && self.returned.insert(node.clone());
        self.unreachable.remove(node).is_some() || returns
    }

    /// True if a leader keeps the map up to date, and the node knows no better.
    pub(super) fn is_settled(&self) -> bool {
        self.is_led && self.unreachable.is_empty()
    }

    /// The peers that this node has to probe by itself, with their newest addresses. `port` stands in for those that aren't known.
    pub(super) fn peers_to_probe(&self, port: u16) -> Vec<(NodeId, SocketAddr)> {
        let networks = self.received.iter().flat_map(|network_map| &network_map.networks);
        let peers = networks.flat_map(|network| &network.peers).filter_map(|peer| {
            let port = self
                .unreachable
                .get(&peer.node)
                .copied()
                .or((!self.is_led).then_some(port))?;
            Some((peer.node.clone(), (peer.underlay, port).into()))
        });
        peers.collect::<BTreeMap<_, _>>().into_iter().collect()
    }

    /// The map to apply: tasks on nodes that can't be reached take no new connections, and those of nodes that have returned do.
    pub(super) fn network_map(&self) -> Option<Arc<NetworkMap>> {
        let received = self.received.as_ref()?;
        if self.unreachable.is_empty() && self.returned.is_empty() {
            return Some(received.clone());
        }
        let mut network_map = (**received).clone();
        for network in &mut network_map.networks {
            for one in &mut network.endpoints {
                one.accepts_connections &= !self.unreachable.contains_key(&one.node);
            }
            let is_taken = |dropped: &Endpoint| {
                let mut all = network.endpoints.iter();
                all.any(|one| one.address == dropped.address && one.task != dropped.task)
            };
            let returned = self.returned.iter().filter_map(|node| self.dropped.get(node));
            let restored = returned
                .flatten()
                .filter(|(id, one)| *id == network.id && !is_taken(one) && is_last_resort(network, one));
            let restored: Vec<Endpoint> = restored.map(|(_, one)| one.clone()).collect();
            network
                .endpoints
                .retain(|one| restored.iter().all(|again| again.task != one.task));
            network.endpoints.extend(restored);
        }
        Some(Arc::new(network_map))
    }
}

fn endpoints(network_map: &NetworkMap) -> impl Iterator<Item = (&Overlay, &Endpoint)> {
    let networks = network_map.networks.iter();
    networks.flat_map(|network| network.endpoints.iter().map(move |one| (network, one)))
}

/// True if the endpoint's service has no other task to send connections to. A dropped task may have ended or been replaced since, so it
/// only gets connections that would otherwise be refused.
fn is_last_resort(network: &Overlay, dropped: &Endpoint) -> bool {
    let serves = |one: &Endpoint| one.service == dropped.service && one.accepts_connections;
    network.peers.iter().any(|peer| peer.node == dropped.node) && !network.endpoints.iter().any(serves)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::network_map::Peer;
    use std::net::Ipv4Addr;

    const PORT: u16 = 2377;

    /// A map with the peers `a` and `b`, and tasks of one service: their nodes, and the last bytes of their addresses.
    fn map(tasks: &[(&str, u8)]) -> Arc<NetworkMap> {
        let endpoint = |(node, host): &(&str, u8)| Endpoint {
            task: (*node).into(),
            name: String::new(),
            hostname: None,
            service: "web".into(),
            node: (*node).into(),
            address: Ipv4Addr::new(10, 0, 1, *host),
            accepts_connections: true,
            targets: Vec::new(),
        };
        let peer = |node: &str| Peer {
            node: node.into(),
            address: Ipv4Addr::UNSPECIFIED,
            underlay: Ipv4Addr::LOCALHOST,
            key: None,
            mesh_ipv6: true,
        };
        let network = Overlay {
            peers: ["a", "b"].map(peer).into(),
            endpoints: tasks.iter().map(endpoint).collect(),
            ..Overlay::default()
        };
        Arc::new(NetworkMap {
            networks: vec![network],
            ..NetworkMap::default()
        })
    }

    fn connected(target: &Target) -> String {
        let network_map = target.network_map().unwrap();
        endpoints(&network_map)
            .filter(|(_, one)| one.accepts_connections)
            .map(|(_, one)| one.node.as_str())
            .collect()
    }

    #[test]
    fn an_unreachable_node_gets_no_connections_until_managers_know() {
        let (mut target, gone) = (Target::default(), NodeId::from("a"));
        target.receive(map(&[("a", 1), ("b", 2)]));
        assert!(target.peers_to_probe(PORT).is_empty());
        assert!(target.mark_unreachable(&gone, 7));
        assert_eq!(connected(&target), "b");
        let kept = endpoints(&target.network_map().unwrap()).count();
        assert_eq!(kept, 2, "open connections to a suspected board must stay");
        // A leader that does not know yet has it in its map still.
        target.receive(map(&[("a", 1), ("b", 2), ("c", 3)]));
        assert_eq!(connected(&target), "bc");
        assert_eq!(
            target.peers_to_probe(PORT),
            [(gone, (Ipv4Addr::LOCALHOST, 7).into())]
        );
        target.receive(map(&[("b", 2)]));
        assert!(target.is_settled());
        target.receive(map(&[("a", 1), ("b", 2)]));
        assert_eq!(connected(&target), "ab");
    }

    #[test]
    fn a_task_that_a_lost_leader_suspected_takes_connections_again() {
        let (mut target, mut suspected) = (Target::new(Some(map(&[("a", 1)]))), map(&[("a", 1)]));
        Arc::make_mut(&mut suspected).networks[0].endpoints[0].accepts_connections = false;
        target.receive(suspected);
        target.is_led = false;
        assert!(target.mark_reachable(&"a".into()));
        assert_eq!(target.network_map(), Some(map(&[("a", 1)])));
    }

    #[test]
    fn without_a_leader_a_returning_node_gets_the_connections_that_no_other_takes() {
        let [a, b] = ["a", "b"].map(NodeId::from);
        for (address_of_b, expected) in [(2, "a"), (1, "")] {
            let mut target = Target::new(Some(map(&[("a", 1), ("b", 2)])));
            target.receive(map(&[("b", address_of_b)]));
            assert!(!target.mark_reachable(&a), "the leader decides");
            target.is_led = false;
            assert_eq!(target.peers_to_probe(PORT).len(), 2);
            assert!(target.mark_reachable(&a));
            assert_eq!(connected(&target), "b");
            target.mark_unreachable(&b, PORT);
            assert_eq!(connected(&target), expected);
            target.receive(map(&[]));
            assert_eq!(connected(&target), "");
        }
    }
}
