//! The owners of addresses, network by network.

use crate::draft::Draft;
use crate::ipam::Pool;
use model::{Network, NetworkId};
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
    /// The ledger of these networks.
    pub(super) fn of(draft: &Draft<'_>, networks: BTreeSet<NetworkId>) -> Self {
        let entry = |id: NetworkId| {
            let (network, holders) = (draft.network(&id)?.clone(), draft.holders(&id));
            let mut pool = Pool::of(&network)?;
            let held = holders.into_iter().flat_map(|holders| holders.addresses());
            held.for_each(|address| pool.claim(address));
            let entry = Entry {
                pool,
                // On the LAN boards have their own.
                boards_without: match network.lan() {
                    Some(_) => 0,
                    None => draft.nodes().len() - holders.map_or(0, |holders| holders.nodes),
                },
                coming: holders.map_or(0, |holders| holders.unplaced_tasks),
                network,
            };
            Some((id, entry))
        };
        Self {
            networks: networks.into_iter().filter_map(entry).collect(),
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
