//! The cluster's networks as one node has to know them: its part of the [`Topology`]. Pure.
//!
//! A [`NodeMap`] shares the members of its networks with the topology, and so with all other nodes' maps. Making a map costs as much as the node
//! has networks and tasks, and comparing two maps as much as they differ.

#[cfg(test)]
mod change_tests;
mod entries;
mod hubs;
mod routing;
mod served_apps;
mod topology;

pub(super) use topology::Topology;

use entries::{Attached, Place, Sight};
use imbl::OrdMap;
use model::network_map::{BoardPort, Endpoint, NetworkMap, NetworkMapChange, NetworkService, Overlay, Peer};
use model::route::Routing;
use model::{MTU_OPTION, Network, NetworkId, NodeId, Task, WireguardKey};
use state::View;
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use topology::{Members, Ports};

/// Networks by id: each without its lists, and its members.
type Networks = BTreeMap<NetworkId, (Overlay, Members)>;

/// The network map of a node: the networks that the plan gave it a place in, with all that is in them, and the mesh's ports.
#[derive(Debug, Default)]
pub(super) struct NodeMap {
    node: NodeId,
    key: Option<WireguardKey>,
    networks: Networks,
    lans: Networks,
    ports: Arc<Ports>,
    board_ports: Arc<Vec<BoardPort>>,
    routing: Arc<Routing>,
}

/// The parts in which two maps of a node differ: as they were, and as they are.
pub(super) struct Difference(NetworkMap, NetworkMap);

impl Difference {
    /// The change that leads to the map with this number.
    pub fn change(mut self, number: u64) -> NetworkMapChange {
        self.1.number = number;
        NetworkMapChange::between(&self.0, &self.1)
    }
}

impl NodeMap {
    pub fn of(topology: &Topology, me: &NodeId) -> Self {
        let view = topology.view();
        let own = view.node(me);
        let networks = own
            .iter()
            .flat_map(|node| &node.places)
            .filter_map(|(id, board)| {
                let mut network = overlay(definition(view, me, id)?, *board)?;
                network.ingress &= view.network(id).is_some();
                network.full_packets = network.ingress && network.mtu.is_none();
                Some(network)
            });
        let with_members = |network: Overlay| {
            let members = topology.members_for(me, &network.id);
            (network.id.clone(), (network, members))
        };
        Self {
            node: me.clone(),
            key: own.and_then(|node| node.description.wireguard),
            networks: networks.map(with_members).collect(),
            lans: lans(view, me).map(with_members).collect(),
            ports: topology.ports.clone(),
            board_ports: topology.board_ports.clone(),
            routing: routing::for_node(&topology.routing, view, own.map(|node| &**node)),
        }
    }

    /// The map as it is sent at the beginning of a session.
    pub fn whole(&self, number: u64) -> NetworkMap {
        let networks = self.networks.values();
        NetworkMap {
            number,
            networks: networks.map(|network| self.filled(network)).collect(),
            ports: self.ports.everywhere.clone(),
            lans: self.whole_lans(),
            routing: self.routing.clone(),
            ..self.frame()
        }
    }

    /// The difference from an earlier map of the node, if there is any.
    pub fn since(&self, before: &Self) -> Option<Difference> {
        let (old, new) = (before.unlike(self), self.unlike(before));
        (old != new).then_some(Difference(old, new))
    }

    /// True if the node may send new connections to the task.
    pub fn accepts_connections(&self, task: &Task) -> bool {
        task.held().iter().any(|held| {
            let id = &held.network.id;
            let network = self.networks.get(id).or_else(|| self.lans.get(id));
            let attached = network.and_then(|(_, members)| members.endpoints.get(&task.id));
            let endpoint = attached.and_then(|attached| self.endpoint(attached));
            endpoint.is_some_and(|endpoint| endpoint.accepts_connections)
        })
    }

    /// True if the node answers this HTTP-01 challenge.
    pub fn has_challenge(&self, token: &str) -> bool {
        self.routing.https.challenges.contains_key(token)
    }

    /// The parts that every change repeats.
    fn frame(&self) -> NetworkMap {
        NetworkMap {
            key: self.key,
            bound_ports: self.ports.bound.clone(),
            board_ports: self.board_ports.to_vec(),
            ..NetworkMap::default()
        }
    }

    /// This map without the networks, members and ports that `other` has too.
    fn unlike(&self, other: &Self) -> NetworkMap {
        let mut network_map = self.frame();
        if self.ports != other.ports {
            network_map.ports.clone_from(&self.ports.everywhere);
        }
        if self.routing != other.routing {
            network_map.routing = self.routing.clone();
        }
        if self.lans != other.lans {
            network_map.lans = self.whole_lans();
        }
        for (id, network) in &self.networks {
            network_map.networks.push(match other.networks.get(id) {
                Some(same) if same == network => continue,
                Some((overlay, members)) if *overlay == network.0 => self.without(network, members),
                _ => self.filled(network),
            });
        }
        network_map
    }

    fn whole_lans(&self) -> Vec<Overlay> {
        let mut lans: Vec<Overlay> = self.lans.values().map(|lan| self.filled(lan)).collect();
        // No board answers at a virtual address on the LAN.
        let services = lans.iter_mut().flat_map(|lan| &mut lan.services);
        services.for_each(|service| service.address = None);
        lans
    }

    fn filled(&self, network: &(Overlay, Members)) -> Overlay {
        self.without(network, &Members::default())
    }

    /// A network with those of its members that are not the same in `others`.
    fn without(&self, (network, members): &(Overlay, Members), others: &Members) -> Overlay {
        let peer = |(node, place): (&NodeId, &Place)| {
            Some(Peer {
                node: node.clone(),
                address: place.address,
                underlay: place.underlay(network.encrypted).filter(|_| *node != self.node)?,
                key: place.key,
                mesh_ipv6: network.ingress && place.mesh_ipv6,
            })
        };
        let endpoints = beyond(&members.endpoints, &others.endpoints);
        let endpoints = endpoints.filter_map(|(_, attached)| self.endpoint(attached));
        let services = beyond(&members.services, &others.services);
        Overlay {
            peers: beyond(&members.places, &others.places).filter_map(peer).collect(),
            endpoints: endpoints.cloned().collect(),
            services: services
                .map(|(_, service)| NetworkService::clone(service))
                .collect(),
            ..network.clone()
        }
    }

    fn endpoint<'a>(&self, attached: &'a Attached) -> Option<&'a Endpoint> {
        match &attached.for_others {
            _ if attached.endpoint.node == self.node => Some(&attached.endpoint),
            Sight::AsItIs => Some(&attached.endpoint),
            Sight::Suspected(endpoint) => Some(endpoint),
            Sight::Gone => None,
        }
    }
}

/// The entries of `all` that are not the same in `others`.
fn beyond<'a, K: Ord, V: PartialEq>(
    all: &'a OrdMap<K, Arc<V>>,
    others: &'a OrdMap<K, Arc<V>>,
) -> impl Iterator<Item = (&'a K, &'a V)> {
    state::changed(others, all).filter_map(|(key, _, value)| Some((key, &**value?)))
}

/// The networks on the LAN that a node's tasks are in. The node itself has no address there.
fn lans<'a>(view: &'a View, me: &'a NodeId) -> impl Iterator<Item = Overlay> {
    let held = view.tasks_of_node(me).flat_map(|task| task.held());
    let networks = held.map(|held| &held.network);
    let lans = networks.filter(|network| network.lan().is_some());
    lans.map(|network| Overlay {
        id: network.id.clone(),
        name: network.spec.name.clone(),
        ..Overlay::default()
    })
}

/// The network itself; one that was removed while tasks still end in it is remembered by them.
fn definition<'a>(view: &'a View, me: &NodeId, id: &NetworkId) -> Option<&'a Network> {
    let kept = || {
        view.tasks_of_node(me)
            .flat_map(|task| task.held())
            .map(|held| &held.network)
            .find(|network| network.id == *id)
    };
    view.network(id).map(|network| &**network).or_else(kept)
}

fn overlay(network: &Network, board: Ipv4Addr) -> Option<Overlay> {
    let subnet = network.subnet()?;
    Some(Overlay {
        id: network.id.clone(),
        name: network.spec.name.clone(),
        vni: network.vni()?,
        subnet: subnet.first(),
        prefix: subnet.prefix(),
        dual_stack: network.dual_stack(),
        board,
        internal: network.spec.internal == Some(true),
        ingress: network.is_ingress(),
        encrypted: network.is_encrypted(),
        mtu: network.option(MTU_OPTION).and_then(|mtu| mtu.parse().ok()),
        full_packets: false,
        peers: Vec::new(),
        endpoints: Vec::new(),
        services: Vec::new(),
    })
}

#[cfg(test)]
#[path = "network_map_tests.rs"]
pub(super) mod tests;
