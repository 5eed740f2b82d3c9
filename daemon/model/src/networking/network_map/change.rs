//! The difference between two network maps: of fifty networks with twenty services each, a task that comes up changes one endpoint,
//! and that is all that a node has to be sent.
//!
//! The law: a change from one network map to another, applied to the one, gives the other.

use super::{Endpoint, MeshPort, NetworkMap, NetworkService, Overlay, Peer};
use crate::route::Routing;
use crate::{NetworkId, NodeId, ServiceId, TaskId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The difference between two network maps.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NetworkMapChange {
    /// The new one without its ports and networks, also those on the LAN.
    #[serde(rename = "fabric")]
    network_map: NetworkMap,
    /// Its ports, if they differ.
    ports: Option<Vec<MeshPort>>,
    /// Its networks on the LAN, if they differ.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    lans: Option<Vec<Overlay>>,
    /// Its routes and certificates, if they differ.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    routing: Option<Arc<Routing>>,
    /// Networks that are no more in it.
    gone: Vec<NetworkId>,
    /// Networks that differ.
    networks: Vec<Differing>,
}

/// A network that differs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Differing {
    /// The network, and of its lists what is new or another than before.
    overlay: Overlay,
    peers_gone: Vec<NodeId>,
    endpoints_gone: Vec<TaskId>,
    services_gone: Vec<ServiceId>,
}

/// One entry of a list, known by a key.
trait Entry: Clone + PartialEq {
    type Key: Clone + Ord;
    fn key(&self) -> &Self::Key;
}

impl Entry for Peer {
    type Key = NodeId;
    fn key(&self) -> &NodeId {
        &self.node
    }
}

impl Entry for Endpoint {
    type Key = TaskId;
    fn key(&self) -> &TaskId {
        &self.task
    }
}

impl Entry for NetworkService {
    type Key = ServiceId;
    fn key(&self) -> &ServiceId {
        &self.service
    }
}

impl NetworkMapChange {
    /// The change from `before` to `after`.
    pub fn between(before: &NetworkMap, after: &NetworkMap) -> Self {
        let old: BTreeMap<&NetworkId, &Overlay> = by_id(before).collect();
        let new: BTreeMap<&NetworkId, &Overlay> = by_id(after).collect();
        let differs = |(id, overlay): (&&NetworkId, &&Overlay)| match old.get(*id) {
            Some(known) if known == overlay => None,
            known => Some(differing(known.copied(), overlay)),
        };
        Self {
            network_map: NetworkMap {
                networks: Vec::new(),
                ports: Vec::new(),
                lans: Vec::new(),
                routing: Arc::default(),
                ..after.clone()
            },
            ports: (before.ports != after.ports).then(|| after.ports.clone()),
            lans: (before.lans != after.lans).then(|| after.lans.clone()),
            routing: (before.routing != after.routing).then(|| after.routing.clone()),
            gone: old
                .keys()
                .filter(|id| !new.contains_key(*id))
                .map(|id| (*id).clone())
                .collect(),
            networks: new.iter().filter_map(differs).collect(),
        }
    }

    /// Applies it to `before`.
    pub fn apply(self, before: &NetworkMap) -> NetworkMap {
        let mut networks: BTreeMap<NetworkId, Overlay> = by_id(before)
            .filter(|(id, _)| !self.gone.contains(id))
            .map(|(id, overlay)| (id.clone(), overlay.clone()))
            .collect();
        for one in self.networks {
            let mut overlay = one.overlay;
            let known = networks.remove(&overlay.id);
            let (peers, endpoints, services) = match known {
                Some(known) => (known.peers, known.endpoints, known.services),
                None => Default::default(),
            };
            overlay.peers = merged(peers, overlay.peers, one.peers_gone);
            overlay.endpoints = merged(endpoints, overlay.endpoints, one.endpoints_gone);
            overlay.services = merged(services, overlay.services, one.services_gone);
            networks.insert(overlay.id.clone(), overlay);
        }
        NetworkMap {
            networks: networks.into_values().collect(),
            ports: self.ports.unwrap_or_else(|| before.ports.clone()),
            lans: self.lans.unwrap_or_else(|| before.lans.clone()),
            routing: self.routing.unwrap_or_else(|| before.routing.clone()),
            ..self.network_map
        }
    }
}

fn by_id(network_map: &NetworkMap) -> impl Iterator<Item = (&NetworkId, &Overlay)> {
    network_map.networks.iter().map(|overlay| (&overlay.id, overlay))
}

fn differing(before: Option<&Overlay>, after: &Overlay) -> Differing {
    let (peers, peers_gone) = difference(before.map(|one| &*one.peers), &after.peers);
    let (endpoints, endpoints_gone) = difference(before.map(|one| &*one.endpoints), &after.endpoints);
    let (services, services_gone) = difference(before.map(|one| &*one.services), &after.services);
    Differing {
        overlay: Overlay {
            peers,
            endpoints,
            services,
            ..after.clone()
        },
        peers_gone,
        endpoints_gone,
        services_gone,
    }
}

/// Entries that are new or another than before, and keys of those that are gone.
fn difference<E: Entry>(before: Option<&[E]>, after: &[E]) -> (Vec<E>, Vec<E::Key>) {
    let old: BTreeMap<&E::Key, &E> = before.into_iter().flatten().map(|one| (one.key(), one)).collect();
    let new: BTreeSet<&E::Key> = after.iter().map(Entry::key).collect();
    let put = after.iter().filter(|one| old.get(one.key()) != Some(one));
    let gone = old.keys().filter(|key| !new.contains(*key));
    (put.cloned().collect(), gone.map(|key| (*key).clone()).collect())
}

/// A list by its keys, with what is new and without what is gone.
fn merged<E: Entry>(before: Vec<E>, put: Vec<E>, gone: Vec<E::Key>) -> Vec<E> {
    let mut all: BTreeMap<E::Key, E> = before.into_iter().map(|one| (one.key().clone(), one)).collect();
    all.retain(|key, _| !gone.contains(key));
    all.extend(put.into_iter().map(|one| (one.key().clone(), one)));
    all.into_values().collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::PortProtocol;
    use crate::network_map::{BoundPort, Target};
    use crate::route::{Reach, Route};
    use proptest::prelude::*;
    use std::net::Ipv4Addr;

    /// A network with such peers, endpoints and services; the numbers are ids, and versions of the entries.
    fn overlay(id: u8, name: u8, lists: [BTreeMap<u8, u8>; 3]) -> Overlay {
        let address = |one: u8, two: u8| Ipv4Addr::new(10, id, one, two);
        let [peers, endpoints, services] = lists;
        let peers = peers.into_iter().map(|(key, version)| Peer {
            node: format!("n{key}").as_str().into(),
            address: address(1, key),
            underlay: address(2, version),
            key: None,
            mesh_ipv6: true,
        });
        let target = |published: u8| Target {
            protocol: PortProtocol::Udp,
            published: published.into(),
            target: (published > 0).then_some(80),
        };
        let endpoints = endpoints.into_iter().map(|(key, version)| Endpoint {
            task: format!("t{key}").as_str().into(),
            name: String::new(),
            hostname: None,
            service: "s".into(),
            node: "n".into(),
            address: address(3, key),
            accepts_connections: version % 2 == 0,
            targets: (0..version).map(target).collect(),
        });
        let services = services.into_iter().map(|(key, version)| NetworkService {
            service: format!("s{key}").as_str().into(),
            name: format!("name{version}"),
            aliases: Vec::new(),
            address: None,
        });
        Overlay {
            id: format!("o{id}").as_str().into(),
            name: format!("net{name}"),
            vni: 4097 + u32::from(id),
            subnet: address(0, 0),
            prefix: 16,
            dual_stack: None,
            board: address(0, 1),
            internal: false,
            ingress: false,
            encrypted: false,
            mtu: None,
            full_packets: false,
            peers: peers.collect(),
            endpoints: endpoints.collect(),
            services: services.collect(),
        }
    }

    fn mesh_port(published: u16) -> MeshPort {
        MeshPort {
            protocol: PortProtocol::Tcp,
            published,
            target: 80,
            service: "s".into(),
            following: 0,
            reach: Default::default(),
        }
    }

    fn route() -> Route {
        Route {
            sign_in: None,
            lan_is_exempt: false,
            may_sleep: false,
            app: None,
            name: "photos.local".to_owned(),
            service: "s".into(),
            port: 80,
            reach: Reach::Internet,
        }
    }

    fn network_maps() -> impl Strategy<Value = NetworkMap> {
        let list = || proptest::collection::btree_map(0..5_u8, 0..3_u8, 0..5);
        let network = (0..2_u8, [list(), list(), list()]);
        let networks = proptest::collection::btree_map(0..4_u8, network, 0..4);
        (
            0..9_u64,
            networks,
            proptest::collection::btree_set(1..4_u16, 0..3),
        )
            .prop_map(|(number, networks, ports)| NetworkMap {
                number,
                board_ports: Vec::new(),
                bound_ports: vec![BoundPort {
                    address: Ipv4Addr::LOCALHOST,
                    port: mesh_port(u16::try_from(number).unwrap_or(0)),
                }],
                key: None,
                networks: networks
                    .into_iter()
                    .map(|(id, (name, lists))| overlay(id, name, lists))
                    .collect(),
                ports: ports.into_iter().map(mesh_port).collect(),
                lans: (0..number % 3).map(|_| Overlay::default()).collect(),
                routing: Arc::new(Routing {
                    routes: (0..number % 2).map(|_| route()).collect(),
                    ..Routing::default()
                }),
            })
    }

    proptest! {
        #[test]
        fn a_change_applied_to_the_one_gives_the_other(before in network_maps(), after in network_maps()) {
            let change = NetworkMapChange::between(&before, &after);
            let sent = serde_json::to_vec(&change).unwrap();
            let received: NetworkMapChange = serde_json::from_slice(&sent).unwrap();
            prop_assert_eq!(received.apply(&before), after);
        }
    }

    /// Nodes of two releases send each other maps, and read those that the other one has saved.
    #[test]
    fn fields_keep_the_names_that_are_sent_and_stored() {
        let endpoints = BTreeMap::from([(1, 0)]);
        let network = overlay(0, 0, [BTreeMap::new(), endpoints, BTreeMap::new()]);
        let network_map = NetworkMap {
            networks: vec![network],
            ..NetworkMap::default()
        };
        let change = NetworkMapChange::between(&NetworkMap::default(), &network_map);
        let sent = serde_json::to_value(change).unwrap();
        assert_eq!(sent["fabric"]["number"], 0);
        assert_eq!(sent["networks"][0]["overlay"]["endpoints"][0]["takes"], true);
    }

    #[test]
    fn one_endpoint_of_many_is_sent_alone() {
        let all = |version| {
            (0..100)
                .map(|key| (key, if key == 7 { version } else { 0 }))
                .collect()
        };
        let network_map = |version| NetworkMap {
            networks: (0..50)
                .map(|id| {
                    overlay(
                        id,
                        0,
                        [
                            BTreeMap::new(),
                            if id == 3 { all(version) } else { all(0) },
                            BTreeMap::new(),
                        ],
                    )
                })
                .collect(),
            ..NetworkMap::default()
        };
        let change = NetworkMapChange::between(&network_map(0), &network_map(1));
        assert_eq!(change.networks.len(), 1);
        assert_eq!(change.networks[0].overlay.endpoints.len(), 1);
        assert!(serde_json::to_vec(&change).unwrap().len() < 1000);
    }
}
