//! The part of a board's network that a new network map concerns.

use std::collections::BTreeSet;

use model::network_map::{NetworkMap, Overlay};

/// What has to be reconciled after a new network map.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    /// The tasks, services or published ports in the networks of these numbers. No link has to change.
    Members(BTreeSet<u32>),
    /// Everything. A map that changes nothing has this scope too: a map is repeated after a failure, and by a new leader.
    Whole,
}

impl Scope {
    /// The scope of the change from one map to another.
    pub(super) fn between(before: &NetworkMap, after: &NetworkMap) -> Self {
        if before.key != after.key || before.networks.len() != after.networks.len() {
            return Self::Whole;
        }
        let has_other_ports = before.ports != after.ports || before.bound_ports != after.bound_ports;
        let mut changed = BTreeSet::new();
        for (old, new) in before.networks.iter().zip(&after.networks) {
            if old == new && !(new.ingress && has_other_ports) {
                continue;
            }
            if without_members(old) != without_members(new) {
                return Self::Whole;
            }
            changed.insert(new.vni);
        }
        match changed.is_empty() {
            true => Self::Whole,
            false => Self::Members(changed),
        }
    }
}

fn without_members(overlay: &Overlay) -> Overlay {
    Overlay {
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
        assert_eq!(scope(&|map| map.networks.push(network(51))), Scope::Whole);
        assert_eq!(scope(&|map| map.number += 1), Scope::Whole);
    }
}
