//! The links that overlay networks consist of on this board: bridges, tunnels, and the WireGuard device around encrypted ones.

use std::collections::{BTreeMap, BTreeSet, HashSet};

use exec::NetworkFailure;
use model::network_map::Overlay;
use netstate::{
    desired::Attachment,
    overlay::{OVERHEAD, USUAL_MTU, bridge_name, endpoint_of_link, network_of, tunnel_name},
    wireguard,
};

use super::board_network::BoardNetwork;
use crate::{
    Error,
    kernel::{
        Link, UnderlyingDevice,
        links::Addresses,
        overlay::{self, Plan},
    },
};

/// The device that encrypted networks go through.
#[derive(Clone)]
struct Device {
    within: UnderlyingDevice,
    /// Its largest packet, in bytes.
    mtu: u32,
}

/// The desired links of a network.
fn plan(one: &Overlay, underlay: Option<u32>, device: Option<&Device>, links: &[Link]) -> Plan {
    let (most, unknown) = match device {
        None => (underlay.map(|mtu| mtu.saturating_sub(OVERHEAD)), USUAL_MTU),
        Some(device) => {
            let inner = wireguard::tunnel_mtu(device.mtu);
            (underlay.map(|_| inner), inner)
        }
    };
    let before = || {
        let bridge = links.iter().find(|link| link.name == bridge_name(one.vni));
        bridge.map(|link| link.mtu)
    };
    let mtu = one.mtu.map(u32::from).or(most).or_else(before).unwrap_or(unknown);
    let is_widened = one.full_packets && most.unwrap_or(unknown) < wireguard::ETHERNET;
    let mtu = if is_widened { wireguard::ETHERNET } else { mtu };
    Plan {
        vni: one.vni,
        address: one.board,
        prefix: one.prefix,
        routed: true,
        dual_stack: one.dual_stack,
        // The kernel refuses a tunnel that its device can't carry.
        mtu: device.map_or(mtu, |device| mtu.min(wireguard::tunnel_mtu(device.mtu))),
        fragments: is_widened && !one.peers.is_empty(),
        from_loopback: one.ingress,
        within: device.map(|device| device.within),
    }
}

impl BoardNetwork {
    /// Makes the bridges and tunnels of all networks, and notes which the board can't have. True if links were touched.
    pub(super) async fn ensure_overlays(
        &mut self,
        links: &[Link],
        addresses: &Addresses,
        failures: &mut Vec<NetworkFailure>,
    ) -> bool {
        if let Err(error) = self.ensure_paths(links).await {
            // The next check of the LAN retries, and reports the error.
            tracing::debug!(%error, "limiting the MTU of paths failed");
        }
        // A network's MTU follows the links and not the paths: it must be the same on all boards, and IPv6 needs 1280 bytes.
        let underlay = self.paths.link_mtu;
        let device = self.encrypt(underlay).await;
        self.desired.ingress_path_mtu = self.desired.ingress().and_then(|ingress| {
            let unfragmented = self.paths.mtu()?.saturating_sub(OVERHEAD);
            Some(
                ingress
                    .mtu
                    .map_or(unfragmented, |mtu| unfragmented.min(mtu.into())),
            )
        });
        let (mut overlays_on_board, mut touched) = (BTreeMap::new(), false);
        let mut fail = |one: &Overlay, error: Error| {
            failures.push(NetworkFailure {
                network: Some(one.id.clone()),
                reason: error.to_string(),
            });
        };
        for one in &self.desired.network_map().networks {
            let plan = match (one.encrypted, &device) {
                (false, _) => plan(one, underlay, None, links),
                (true, Ok(Some(device))) => plan(one, underlay, Some(device), links),
                (true, failed) => {
                    if let Err(error) = self.close_clear(one, links).await {
                        fail(one, error);
                    }
                    let none = || Error::NoWireguard(one.name.clone());
                    fail(one, failed.clone().err().unwrap_or_else(none));
                    continue;
                }
            };
            let plan = Plan {
                routed: self.desired.is_routed(one),
                ..plan
            };
            let before = self.overlays_on_board.get(&one.vni);
            if let Some(overlay_links) = before.filter(|it| overlay::stands(&plan, it, links, addresses)) {
                overlays_on_board.insert(one.vni, overlay_links.clone());
                continue;
            }
            touched = true;
            match overlay::ensure(&self.links, &plan, links).await {
                Ok((overlay_links, changed)) => {
                    if changed {
                        // Whoever is in it has lost something by it.
                        self.applied_task_rules.retain(|id, _| {
                            !self.desired.attachments().get(id).is_some_and(|attachment| {
                                attachment
                                    .local_endpoints
                                    .iter()
                                    .any(|local_endpoint| local_endpoint.vni == one.vni)
                            })
                        });
                    }
                    overlays_on_board.insert(one.vni, overlay_links);
                }
                Err(error) => fail(one, error),
            }
        }
        self.overlays_on_board = overlays_on_board;
        if self.ensure_twins().await {
            // Running tasks get their twins with the repair of their links.
            self.applied_task_rules.clear();
        }
        touched
    }

    /// Makes the links of those of these networks that the board lacks. They must need no paths but the routing mesh's.
    pub(super) async fn add_overlays(&mut self, networks: &BTreeSet<u32>) -> Result<(), Error> {
        let mut new = networks.clone();
        new.retain(|vni| !self.overlays_on_board.contains_key(vni));
        if !new.is_empty() {
            self.set_unrouted().await;
        }
        for one in new.into_iter().filter_map(|vni| self.desired.overlay(vni)) {
            let plan = Plan {
                routed: self.desired.is_routed(one),
                ..plan(one, self.paths.link_mtu, None, &[])
            };
            let (overlay_links, _) = overlay::ensure(&self.links, &plan, &[]).await?;
            self.overlays_on_board.insert(one.vni, overlay_links);
        }
        Ok(())
    }

    /// Removes the tunnel of a network that must not go in the clear, if it does. One that is bound to WireGuard may stay.
    async fn close_clear(&self, network: &Overlay, links: &[Link]) -> Result<(), Error> {
        let name = tunnel_name(network.vni);
        let before = links.iter().find(|link| link.name == name);
        let bound = before
            .and_then(|link| link.tunnel)
            .is_some_and(|tunnel| tunnel.within.is_some());
        if bound {
            Ok(())
        } else {
            self.links.remove(&name).await
        }
    }

    /// The device that encrypted networks go through; none if there are none, or the kernel has no WireGuard.
    async fn encrypt(&self, underlay: Option<u32>) -> Result<Option<Device>, Error> {
        let desired = wireguard::peers(self.desired.network_map());
        let (Some(peers), Some(kernel)) = (desired, &self.wireguard) else {
            return Ok(None);
        };
        let pair = self.keys.pair().await?;
        let mtu = wireguard::mtu(underlay);
        let index = kernel.ensure(&self.links, &pair, mtu, &peers).await?;
        let within = UnderlyingDevice {
            device: index,
            address: wireguard::address(&pair.public),
        };
        Ok(Some(Device { within, mtu }))
    }

    /// Removes the links of networks that are no more, and of endpoints that are nobody's.
    pub(super) async fn remove_stray_links(&self, links: &[Link]) -> Result<(), Error> {
        let endpoint_links: HashSet<String> = self
            .desired
            .attachments()
            .values()
            .flat_map(Attachment::endpoint_links)
            .collect();
        let mut networks = self.desired.networks_in_use();
        networks.extend(self.desired.network_map().networks.iter().map(|one| one.vni));
        let encrypts = self
            .desired
            .network_map()
            .networks
            .iter()
            .any(|one| one.encrypted);
        let stray = |name: &&String| {
            name.as_str() == wireguard::DEVICE && !encrypts
                || network_of(name).is_some_and(|vni| !networks.contains(&vni))
                || endpoint_of_link(name).is_some() && !endpoint_links.contains(*name)
        };
        let names = links.iter().map(|link| &link.name).filter(stray);
        self.links.remove_all(&names.cloned().collect()).await
    }
}
