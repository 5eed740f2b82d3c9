//! Tasks' addresses on the board's bridge, and the board's routes to those on other boards.

use std::{
    collections::{BTreeMap, HashSet},
    net::Ipv4Addr,
};

use exec::SandboxOptions;
use model::network_map::Overlay;
use model::{Subnet, TaskId};

use super::{Attachment, DesiredState};
use crate::{DefaultNetwork, Error};

/// The next hop of a route of the default network.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NextHop {
    /// The board's own bridge.
    Bridge,
    /// Another board.
    Board {
        /// The number of the ingress network.
        vni: u32,
        /// The board's address there.
        address: Ipv4Addr,
    },
}

impl Attachment {
    /// Its addresses on the board's bridge.
    pub fn bridge_addresses(&self) -> impl Iterator<Item = Ipv4Addr> + use<> {
        std::iter::once(self.address).chain(self.second_address)
    }

    /// True if its namespace needs a packet filter: it is in a network of the cluster, or has left all networks.
    pub fn has_own_rules(&self) -> bool {
        !self.local_endpoints.is_empty() || self.internal_only
    }

    /// True if it uses the board's bridge only as its way out, and must not meet other tasks there.
    pub fn is_isolated(&self) -> bool {
        self.has_own_rules() && !self.in_default_network
    }
}

impl DesiredState {
    /// The routing mesh's network.
    pub fn ingress(&self) -> Option<&Overlay> {
        self.network_map.networks.iter().find(|overlay| overlay.ingress)
    }

    /// The blocks of the default network; none while that ends at this board.
    pub fn default_network(&self) -> Option<DefaultNetwork> {
        DefaultNetwork::of(self.subnet.cluster_range()?, self.ingress()?)
    }

    /// The routes to other boards' blocks. A task that got its address before another board got that block keeps a route of its own.
    pub fn default_network_routes(&self) -> BTreeMap<Subnet, NextHop> {
        let is_routed = self.ingress().is_some_and(|ingress| self.is_routed(ingress));
        let Some(DefaultNetwork { others, vni, .. }) = self.default_network().filter(|_| is_routed) else {
            return BTreeMap::new();
        };
        let local = self.attachments.values().flat_map(Attachment::bridge_addresses);
        let local = local.filter(|address| others.keys().any(|block| block.contains(*address)));
        let local = local.map(|address| (Subnet::around(address, 32), NextHop::Bridge));
        let remote = others.iter();
        let remote = remote.map(|(block, &address)| (*block, NextHop::Board { vni, address }));
        remote.chain(local).collect()
    }

    /// Gives a second address to each container of the default network that has none in the board's block. Returns these containers.
    pub fn add_second_addresses(&mut self) -> Vec<TaskId> {
        let Some(network) = self.default_network() else {
            return Vec::new();
        };
        let mut tasks: Vec<TaskId> = self.attachments.keys().cloned().collect();
        tasks.retain(|task| self.add_second_address(&network, task));
        tasks
    }

    /// The same for one task; true if the task got an address.
    pub(super) fn add_second_address(&mut self, network: &DefaultNetwork, task: &TaskId) -> bool {
        let needs_one = self.attachments.get(task).is_some_and(|attachment| {
            let current = attachment.second_address.unwrap_or(attachment.address);
            attachment.in_default_network && !attachment.is_detaching && !network.own.contains(current)
        });
        if !needs_one {
            return false;
        }
        let used = self.used_addresses();
        let free = network.free_address(task, |address| used.contains(&address));
        let Some((attachment, free)) = self.attachments.get_mut(task).zip(free) else {
            return false;
        };
        attachment.second_address = Some(free);
        true
    }

    /// The address of a new task: a local one, unless the task is in the default network and the board's block has room.
    pub(super) fn free_address(&mut self, options: &SandboxOptions) -> Result<Ipv4Addr, Error> {
        let used = self.used_addresses();
        let network = self.default_network().filter(|_| options.in_default_network);
        let is_used = |address| used.contains(&address);
        if let Some(address) = network.and_then(|network| network.free_address(&options.task, is_used)) {
            return Ok(address);
        }
        let capacity = self.subnet.local_capacity();
        for step in 0..capacity {
            let number = (self.cursor % capacity + step) % capacity;
            if !used.contains(&self.subnet.nth(number)) {
                self.cursor = number + 1;
                return Ok(self.subnet.nth(number));
            }
        }
        Err(Error::Full(self.subnet))
    }

    fn used_addresses(&self) -> HashSet<Ipv4Addr> {
        let attachments = self.attachments.values();
        attachments.flat_map(Attachment::bridge_addresses).collect()
    }
}
