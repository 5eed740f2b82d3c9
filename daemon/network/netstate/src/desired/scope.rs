//! The part of a board's network that a new network map concerns.

use std::collections::{BTreeMap, BTreeSet};

use model::network_map::{NetworkMap, Overlay};

/// What has to be reconciled after a new network map.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    /// The tasks, services, boards or published ports in the networks of these numbers, which may be new. No existing link has to change.
    Members(BTreeSet<u32>),
    /// Everything. A map that changes nothing has this scope too: a map is repeated after a failure, and by a new leader.
    Whole,
}

impl Scope {
    /// The scope of the change from one map to another.
    pub(super) fn between(before: &NetworkMap, after: &NetworkMap) -> Self {
        if before.key != after.key {
            return Self::Whole;
        }
        let has_other_ports = before.ports != after.ports
            || before.bound_ports != after.bound_ports
            || before.board_ports != after.board_ports;
        let mut changed = BTreeSet::new();
        let mut left: BTreeMap<u32, &Overlay> = before.networks.iter().map(|old| (old.vni, old)).collect();
        for new in &after.networks {
            let Some(old) = left.remove(&new.vni) else {
                if !uses_mesh_paths(new, after) {
                    return Self::Whole;
                }
                changed.insert(new.vni);
                continue;
            };
            if old == new && !(new.ingress && has_other_ports) {
                continue;
            }
            let has_same_paths =
                old.peers == new.peers || uses_mesh_paths(old, after) && uses_mesh_paths(new, after);
            if !has_same_paths || without_members(old) != without_members(new) {
                return Self::Whole;
            }
            changed.insert(new.vni);
        }
        match changed.is_empty() || !left.is_empty() {
            true => Self::Whole,
            false => Self::Members(changed),
        }
    }
}

/// True if a network's boards need no links, keys or routes beyond those of the routing mesh.
fn uses_mesh_paths(overlay: &Overlay, network_map: &NetworkMap) -> bool {
    let mesh = network_map
        .networks
        .iter()
        .filter(|one| one.ingress && !one.encrypted);
    let known: BTreeSet<_> = mesh
        .flat_map(|mesh| &mesh.peers)
        .map(|peer| peer.underlay)
        .collect();
    let is_plain = !(overlay.ingress || overlay.encrypted || overlay.full_packets);
    is_plain && overlay.peers.iter().all(|peer| known.contains(&peer.underlay))
}

fn without_members(overlay: &Overlay) -> Overlay {
    Overlay {
        peers: Vec::new(),
        endpoints: Vec::new(),
        services: Vec::new(),
        ..overlay.clone()
    }
}

#[cfg(test)]
mod tests {
    use model::network_map::{NetworkService, Peer};

    use super::*;

    #[test]
    fn only_members_change_without_links() {
        let network = |vni| Overlay {
            vni,
            ingress: vni == 1,
            ..Overlay::default()
        };
        let before = NetworkMap {
            networks: (1..=50).map(network).collect(),
            ..NetworkMap::default()
        };
        let scope = |change: &dyn Fn(&mut NetworkMap)| {
            let mut after = before.clone();
            change(&mut after);
            Scope::between(&before, &after)
        };
        let service = NetworkService {
            service: "web".into(),
            name: "web".to_owned(),
            aliases: Vec::new(),
            address: None,
        };
        let peer = Peer {
            node: "b".into(),
            address: [10, 0, 0, 2].into(),
            underlay: [192, 0, 2, 2].into(),
            key: None,
            mesh_ipv6: true,
        };
        let port = serde_json::json!({ "protocol": "tcp", "published": 80, "target": 80, "service": "web" });
        assert_eq!(
            scope(&|map| map.networks[6].services.push(service.clone())),
            Scope::Members([7].into())
        );
        assert_eq!(
            scope(&|map| map.ports.push(serde_json::from_value(port.clone()).unwrap())),
            Scope::Members([1].into())
        );
        assert_eq!(
            scope(&|map| map.networks[6].peers.push(peer.clone())),
            Scope::Whole
        );
        assert_eq!(scope(&|map| map.networks[6].encrypted = true), Scope::Whole);
        assert_eq!(
            scope(&|map| map.networks.insert(3, network(51))),
            Scope::Members([51].into())
        );
        assert_eq!(scope(&|map| map.networks[6].vni = 51), Scope::Whole);
        assert_eq!(scope(&|map| drop(map.networks.pop())), Scope::Whole);
        assert_eq!(scope(&|map| map.number += 1), Scope::Whole);

        let mut known = before.clone();
        known.networks[0].peers.push(peer.clone());
        assert_eq!(Scope::between(&before, &known), Scope::Whole);
        let mut joined = known.clone();
        joined.networks[6].peers.push(peer);
        assert_eq!(Scope::between(&known, &joined), Scope::Members([7].into()));
        (known.networks[6].encrypted, joined.networks[6].encrypted) = (true, true);
        assert_eq!(Scope::between(&known, &joined), Scope::Whole);
    }
}
