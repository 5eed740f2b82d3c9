//! Laws that hold whatever happens to networks.

use super::simulated::SimulatedNetworks;
use model::*;
use std::collections::BTreeMap;
use std::net::Ipv6Addr;

impl SimulatedNetworks {
    /// Boards reach their LANs.
    pub fn check_lans(&self) {
        let lans = self
            .view
            .nodes()
            .flat_map(|node| node.description.lan.iter().flatten());
        let lans: Vec<Subnet> = lans.map(|lan| lan.parse().unwrap()).collect();
        for subnet in self.view.networks().filter_map(|network| network.subnet()) {
            assert!(!lans.iter().any(|lan| lan.overlaps(subnet)), "{subnet}");
        }
    }

    /// A service whose task is in a network has its virtual address there.
    fn check_reach(&self, task: &Task, network: &Network) {
        let service = self.view.service(&task.service_id);
        let with_address = |service: &&std::sync::Arc<Service>| {
            service.spec.endpoint_mode() == EndpointMode::Vip && !network.is_ingress()
        };
        if let Some(service) = service.filter(with_address) {
            assert!(virtual_address(service, &network.id).is_some(), "{task:#?}");
        }
    }

    /// No two have one address, all addresses are in their subnets, no two subnets overlap, and each board and each service has
    /// an address wherever its tasks are.
    pub fn check(&self) {
        let mut owners: BTreeMap<(NetworkId, String), String> = BTreeMap::new();
        let mut own = |network: &NetworkId, address: String, who: String| {
            let other = owners.insert((network.clone(), address.clone()), who.clone());
            assert_eq!(other, None, "{who} and another have {address}");
        };
        for service in self.view.services() {
            for given in service.endpoint.virtual_ips.iter().flatten() {
                let addr = given.addr.clone().unwrap();
                own(
                    given.network_id.as_ref().unwrap(),
                    addr.split_once('/').unwrap().0.into(),
                    service.id.to_string(),
                );
            }
        }
        let mut networks: BTreeMap<&NetworkId, &Network> = self
            .view
            .networks()
            .map(|network| (&network.id, &**network))
            .collect();
        for task in self.view.tasks() {
            for held in task.held() {
                let address = held.address().unwrap();
                assert!(held.network.subnet().unwrap().contains(address));
                own(&held.network.id, address.to_string(), task.id.to_string());
                self.check_reach(task, &held.network);
                let ipv6 = held.addresses.iter().flatten().nth(1);
                assert_eq!(ipv6.is_some(), held.network.has_ipv6());
                if let Some(ipv6) = ipv6 {
                    let (address, prefix) = ipv6.split_once('/').unwrap();
                    let subnet = held.network.dual_stack().unwrap().subnet();
                    assert!(subnet.contains(&address.parse::<Ipv6Addr>().unwrap()));
                    assert_eq!(prefix, subnet.prefix_len().to_string());
                    own(&held.network.id, address.to_owned(), task.id.to_string());
                }
                networks.entry(&held.network.id).or_insert(&held.network);
                // On the LAN boards have addresses by themselves.
                if task.status.state >= TaskState::Assigned && held.network.lan().is_none() {
                    let node = self.view.node(task.node_id.as_ref().unwrap()).unwrap();
                    assert!(node.places.contains_key(&held.network.id), "{task:#?}");
                }
            }
        }
        for node in self.view.nodes() {
            for (network, address) in &node.places {
                own(network, address.to_string(), node.id.to_string());
            }
        }
        let ipv6: Vec<_> = networks
            .values()
            .filter_map(|network| network.dual_stack())
            .collect();
        for (at, one) in ipv6.iter().enumerate() {
            let same = |other: &DualStack| other.subnet() == one.subnet();
            assert!(!ipv6[..at].iter().any(same), "{one:?}");
        }
        let given: Vec<_> = networks
            .values()
            .filter_map(|network| Some((network.subnet()?, network.vni()?)))
            .collect();
        for (at, (subnet, vni)) in given.iter().enumerate() {
            for (other, other_vni) in &given[..at] {
                assert!(!subnet.overlaps(*other) && vni != other_vni, "{subnet} {other}");
            }
        }
    }
}

/// The address of a service in a network.
pub fn virtual_address(service: &Service, network: &NetworkId) -> Option<String> {
    let mut given = service.endpoint.virtual_ips.iter().flatten();
    let given = given.find(|given| given.network_id.as_ref() == Some(network));
    given.and_then(|given| given.addr.clone())
}
