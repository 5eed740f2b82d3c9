//! The addresses that tasks, services and nodes hold, network by network.

use super::task_index::Counts;
use model::{Network, NetworkId, Node, Service, Task, TaskState};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// The holders of addresses in each network. Methods count an object in, or out again.
#[derive(Default)]
pub(super) struct AddressIndex(BTreeMap<NetworkId, Holders>);

/// The holders of addresses in one network.
#[derive(Default)]
pub struct Holders {
    addresses: Counts<Ipv4Addr>,
    /// The number of nodes with an address.
    pub nodes: usize,
    /// The number of tasks with an address and no node yet.
    pub unplaced_tasks: usize,
    /// The network as tasks have it, each variant with the number of its tasks. Tasks outlast a network's removal and its renumbering.
    copies: Vec<(Network, usize)>,
}

impl Holders {
    /// The addresses that are held.
    pub fn addresses(&self) -> impl Iterator<Item = Ipv4Addr> {
        self.addresses.keys().copied()
    }

    fn count_copy(&mut self, network: &Network, is_added: bool) {
        match self.copies.iter_mut().find(|(copy, _)| is_alike(copy, network)) {
            Some((_, tasks)) => step(tasks, is_added),
            None => self.copies.push((network.clone(), 1)),
        }
        self.copies.retain(|(_, tasks)| *tasks > 0);
    }
}

/// True if two moments of a network differ only in the address that is allocated next.
pub(super) fn is_alike(one: &Network, other: &Network) -> bool {
    (&one.spec, &one.driver_state, &one.ipam_options, &one.left)
        == (&other.spec, &other.driver_state, &other.ipam_options, &other.left)
}

fn step(count: &mut usize, is_added: bool) {
    *count = if is_added {
        *count + 1
    } else {
        count.saturating_sub(1)
    };
}

impl AddressIndex {
    pub fn of(&self, network: &NetworkId) -> Option<&Holders> {
        self.0.get(network)
    }

    /// The networks as tasks have them.
    pub fn networks_of_tasks(&self) -> impl Iterator<Item = &Network> {
        let copies = self.0.values().flat_map(|holders| &holders.copies);
        copies.map(|(network, _)| network)
    }

    pub fn count_task(&mut self, task: &Task, is_added: bool) {
        for held in task.held() {
            self.count(&held.network.id, held.address(), is_added, |holders| {
                holders.count_copy(&held.network, is_added);
                if task.status.state < TaskState::Assigned {
                    step(&mut holders.unplaced_tasks, is_added);
                }
            });
        }
    }

    pub fn count_service(&mut self, service: &Service, is_added: bool) {
        for given in service.endpoint.virtual_ips.iter().flatten() {
            if let Some(network) = &given.network_id {
                self.count(network, given.address(), is_added, |_| {});
            }
        }
    }

    pub fn count_node(&mut self, node: &Node, is_added: bool) {
        for (network, address) in &node.places {
            self.count(network, Some(*address), is_added, |holders| {
                step(&mut holders.nodes, is_added)
            });
        }
    }

    fn count(
        &mut self,
        network: &NetworkId,
        address: Option<Ipv4Addr>,
        is_added: bool,
        also: impl FnOnce(&mut Holders),
    ) {
        let holders = self.0.entry(network.clone()).or_default();
        if let Some(address) = address {
            holders.addresses.count(address, is_added);
        }
        also(holders);
        if holders.copies.is_empty() && holders.addresses().next().is_none() {
            self.0.remove(network);
        }
    }
}
