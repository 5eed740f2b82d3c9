//! The nodes of the routing mesh that every node has to know. Pure.
//!
//! Packets of the mesh go to nodes with its tasks, and between the 128 nodes that have a block of the default network. Other nodes never
//! talk to each other, so they are not told of each other: that would cost the square of the nodes.

use super::entries::Place;
use super::topology::Members;
use imbl::OrdMap;
use model::NodeId;
use netstate::default_network::holders;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The hubs of the routing mesh.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Hubs {
    /// The nodes with tasks in the mesh. They know all nodes, as any node may pass a connection to them.
    pub hosts: BTreeSet<NodeId>,
    /// The hosts, and the nodes with a block.
    pub places: OrdMap<NodeId, Arc<Place>>,
}

impl Hubs {
    /// The hubs of the mesh at a later moment. Their places share what has not changed with these.
    pub fn advanced(&self, mesh: &Members, is_encrypted: bool) -> Self {
        let hosts: BTreeSet<&NodeId> = mesh.endpoints.values().map(|one| &one.endpoint.node).collect();
        let reached = mesh
            .places
            .values()
            .filter(|place| place.underlay(is_encrypted).is_some());
        let holders = holders(&reached.map(|place| place.address).collect());
        let mut places = self.places.clone();
        for node in self.places.keys().filter(|node| !mesh.places.contains_key(*node)) {
            places.remove(node);
        }
        for (node, place) in &mesh.places {
            let is_hub = holders.contains(&place.address) || hosts.contains(node);
            match (is_hub, self.places.get(node)) {
                (true, known) if known != Some(place) => places.insert(node.clone(), place.clone()),
                (false, Some(_)) => places.remove(node),
                _ => None,
            };
        }
        Self {
            hosts: hosts.into_iter().cloned().collect(),
            places,
        }
    }
}
