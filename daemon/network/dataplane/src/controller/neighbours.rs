//! The kernel's tables of who is where in overlay networks.
//!
//! The kernel lists these tables for all networks at once. So they are read only when everything is reconciled, and otherwise changed by
//! the difference from what was set last.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
};

use netstate::{
    desired::LocalEndpoint,
    overlay::{Entries, OverlayLinks, Value, difference, endpoint_link_name, endpoint_of_link, entries},
};

use super::board_network::BoardNetwork;
use crate::{
    Error,
    kernel::{Link, neighbours},
};

/// The entries in force, by the numbers of their networks.
pub(super) type Neighbours = BTreeMap<u32, NetworkEntries>;

/// The entries in force of one network.
#[derive(Default)]
pub(super) struct NetworkEntries {
    /// The indexes of the links of this board's endpoints.
    ports: BTreeMap<Ipv4Addr, u32>,
    entries: Entries,
}

impl BoardNetwork {
    /// Reads the kernel's entries of all networks, and corrects them. `links` are the board's links as of now.
    pub(super) async fn set_neighbours(&mut self, links: &[Link]) -> Result<(), Error> {
        self.neighbours = None;
        let mut all = Neighbours::new();
        for link in links {
            if let Some((vni, address)) = endpoint_of_link(&link.name) {
                all.entry(vni).or_default().ports.insert(address, link.index);
            }
        }
        let mut overlays: Vec<OverlayLinks> = Vec::new();
        for overlay in &self.desired.network_map().networks {
            if let Some(overlay_links) = self.overlays_on_board.get(&overlay.vni) {
                let network = all.entry(overlay.vni).or_default();
                network.entries = entries(overlay, overlay_links, &network.ports);
                overlays.push(overlay_links.clone());
            }
        }
        if !overlays.is_empty() {
            let desired = all.values().flat_map(|network| network.entries.clone()).collect();
            let found = neighbours::found(&self.links, &overlays).await?;
            self.change_neighbours(&found, &desired).await?;
        }
        self.neighbours = Some(all);
        Ok(())
    }

    /// Updates the entries of some networks, and of those in which the links of `relinked` were made or removed. Falls back to reading all
    /// entries if the kernel refuses the difference.
    pub(super) async fn update_neighbours(
        &mut self,
        networks: &BTreeSet<u32>,
        relinked: &[LocalEndpoint],
    ) -> Result<(), Error> {
        if let Some(all) = self.neighbours.take()
            && let Ok(all) = self.updated(all, networks.clone(), relinked).await
        {
            self.neighbours = Some(all);
            return Ok(());
        }
        let links = self.links.all().await?;
        self.set_neighbours(&links).await
    }

    async fn updated(
        &self,
        mut all: Neighbours,
        mut networks: BTreeSet<u32>,
        relinked: &[LocalEndpoint],
    ) -> Result<Neighbours, Error> {
        for &LocalEndpoint { vni, address, .. } in relinked {
            let link = self.links.find(&endpoint_link_name(vni, address)).await?;
            let (network, port) = (all.entry(vni).or_default(), link.map(|link| link.index));
            if let Some(gone) = network.ports.remove(&address).filter(|old| Some(*old) != port) {
                // The kernel has removed a port's entries with the port.
                network.entries.retain(|_, value| *value != Value::Port(gone));
            }
            network.ports.extend(port.map(|port| (address, port)));
            networks.insert(vni);
        }
        for vni in networks {
            let on_board = self.desired.overlay(vni).zip(self.overlays_on_board.get(&vni));
            if let Some((overlay, overlay_links)) = on_board {
                let network = all.entry(vni).or_default();
                let desired = entries(overlay, overlay_links, &network.ports);
                self.change_neighbours(&network.entries, &desired).await?;
                network.entries = desired;
            }
        }
        Ok(all)
    }

    async fn change_neighbours(&self, in_force: &Entries, desired: &Entries) -> Result<(), Error> {
        let (removed, set) = difference(in_force, desired);
        Error::all(neighbours::change(&self.links, removed, set).await)
    }
}
