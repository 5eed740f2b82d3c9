//! The owners of addresses, network by network.

use super::memberships::virtual_in;
use crate::draft::Draft;
use crate::ipam::Pool;
use model::{Network, NetworkId, NodeId, TaskState};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

/// The owners of addresses, network by network.
pub(super) struct Ledger {
    pub(super) networks: BTreeMap<NetworkId, Entry>,
}

/// One network's addresses.
pub(super) struct Entry {
    pub(super) network: Arc<Network>,
    pub(super) pool: Pool,
    /// Boards without an address of their own …
    pub(super) boards_without: usize,
    /// … and tasks that may yet bring one of them here: for each, an address is kept back.
    pub(super) coming: usize,
}

impl Ledger {
    pub(super) fn of(draft: &Draft<'_>, boards: &BTreeMap<NodeId, BTreeSet<NetworkId>>) -> Self {
        let mut ledger = Self {
            networks: BTreeMap::new(),
        };
        for network in draft.networks() {
            if let Some(pool) = Pool::of(network) {
                let entry = Entry {
                    network: network.clone(),
                    pool,
                    // On the LAN boards have their own.
                    boards_without: match network.lan() {
                        Some(_) => 0,
                        None => draft.nodes().count(),
                    },
                    coming: 0,
                };
                ledger.networks.insert(network.id.clone(), entry);
            }
        }
        for service in draft.services() {
            let stays = virtual_in(draft, &service);
            for given in service.endpoint.virtual_ips.iter().flatten() {
                if let Some(network) = given.network_id.as_ref().filter(|id| stays.contains(id)) {
                    ledger.claim(network, given.address());
                }
            }
        }
        for task in draft.tasks() {
            for held in task.held() {
                ledger.claim(&held.network.id, held.address());
                if let Some(entry) = ledger
                    .networks
                    .get_mut(&held.network.id)
                    .filter(|_| task.status.state < TaskState::Assigned)
                {
                    entry.coming += 1;
                }
            }
        }
        for node in draft.nodes() {
            let stays = |network: &NetworkId| boards.get(&node.id).is_none_or(|stay| stay.contains(network));
            for (network, address) in node.places.iter().filter(|(network, _)| stays(network)) {
                ledger.claim(network, Some(*address));
                if let Some(entry) = ledger.networks.get_mut(network) {
                    entry.boards_without = entry.boards_without.saturating_sub(1);
                }
            }
        }
        ledger
    }

    pub(super) fn claim(&mut self, network: &NetworkId, address: Option<Ipv4Addr>) {
        if let (Some(entry), Some(address)) = (self.networks.get_mut(network), address) {
            entry.pool.claim(address);
        }
    }

    /// True if there is an address to [`take`](Self::take).
    pub(super) fn has(&self, network: &NetworkId, brings: usize) -> bool {
        self.networks.get(network).is_some_and(|entry| {
            let kept = entry.boards_without.min(entry.coming + brings);
            entry.pool.free() > kept
        })
    }

    /// An address for a service (`brings` 0) or a task, which may bring one more board into the network.
    pub(super) fn take(&mut self, network: &NetworkId, brings: usize) -> Option<(Ipv4Addr, &Entry)> {
        if !self.has(network, brings) {
            return None;
        }
        let entry = self.networks.get_mut(network)?;
        let address = entry.pool.take()?;
        entry.coming += brings;
        Some((address, entry))
    }

    /// An address for a board or a service: not one that people are likely to ask for.
    pub(super) fn take_high(&mut self, network: &NetworkId, seed: &str) -> Option<(Ipv4Addr, &Entry)> {
        let entry = self.networks.get_mut(network)?;
        let chosen_by_user = entry.network.asked().is_some_and(|asked| asked.subnet.is_some());
        let address = match chosen_by_user {
            true => entry.pool.take_high(seed),
            false => entry.pool.take(),
        }?;
        Some((address, entry))
    }

    /// True if a task can have the address that it asks for.
    pub(super) fn can_have(&self, network: &NetworkId, asked: Ipv4Addr) -> bool {
        let entry = self.networks.get(network);
        entry.is_some_and(|entry| entry.pool.can_have(asked))
    }

    /// The address that a task asks for, if nobody has it.
    pub(super) fn take_asked(&mut self, network: &NetworkId, asked: Ipv4Addr) -> Option<Ipv4Addr> {
        let entry = self.networks.get_mut(network)?;
        let free = entry.pool.can_have(asked);
        free.then(|| {
            entry.pool.claim(asked);
            asked
        })
    }

    /// Notes where each network goes on.
    pub(super) fn close(self, draft: &mut Draft<'_>) {
        for (id, entry) in self.networks {
            let next = entry.pool.next();
            if entry.network.next.unwrap_or(Ipv4Addr::UNSPECIFIED) != next {
                draft.edit_network(&id, |network| network.next = Some(next));
            }
        }
    }
}
