//! One overlay network as this board's kernel is to have it. Pure.
//!
//! ```text
//!   task's namespace                    board's namespace
//!   eth0 10.0.1.7 ──veth── b0010010a000107 ┐
//!                                          ├─ bramble-001001 10.0.1.2
//!                         bramblex-001001 ┘   VXLAN 0x1001 ── UDP 4789 ── the other boards
//! ```
//! Nothing is learnt and nothing is flooded to other boards: hardware addresses follow from addresses ([`Mac::of`]), so
//! the managers' list of who is where is all that is needed. A board that asks for an address by ARP is answered by its
//! own bridge, and so is one that asks for an IPv6 address: it has the hardware address of the IPv4 one that it stands beside.

use std::{
    collections::{BTreeMap, HashMap},
    net::{IpAddr, Ipv4Addr},
};

use model::DualStack;
use model::network_map::Overlay;

use crate::{Mac, mesh_ipv6::twin, wireguard};

/// The size of a VXLAN header and the headers around it, in bytes.
pub const OVERHEAD: u32 = 50;
/// The largest packet of an overlay where the LAN's is not known: Ethernet's, less the overhead.
pub const USUAL_MTU: u32 = wireguard::ETHERNET - OVERHEAD;

/// The name of a network's bridge.
pub fn bridge_name(vni: u32) -> String {
    format!("bramble-{vni:06x}")
}

/// The name of a network's tunnel to the other boards.
pub fn tunnel_name(vni: u32) -> String {
    format!("bramblex-{vni:06x}")
}

/// The name of the board's end of an endpoint's veth pair.
pub fn endpoint_link_name(vni: u32, address: Ipv4Addr) -> String {
    format!("b{vni:06x}{:08x}", u32::from(address))
}

/// The name of the link between a network's bridge and a tunnel that fragments. It has the form of an endpoint's, so that a daemon of an
/// earlier release removes the link and gets the tunnel back.
pub fn fragmenting_port_name(vni: u32) -> String {
    endpoint_link_name(vni, Ipv4Addr::UNSPECIFIED)
}

/// The network that a name made by [`bridge_name`] or [`tunnel_name`] stands for.
pub fn network_of(name: &str) -> Option<u32> {
    let hex = name
        .strip_prefix("bramble-")
        .or_else(|| name.strip_prefix("bramblex-"))?;
    number(hex, 6)
}

/// The network and address that a name made by [`endpoint_link_name`] stands for.
pub fn endpoint_of_link(name: &str) -> Option<(u32, Ipv4Addr)> {
    let (vni, address) = name.strip_prefix('b')?.split_at_checked(6)?;
    let address = number(address, 8).filter(|address| *address != 0)?;
    Some((number(vni, 6)?, address.into()))
}

fn number(hex: &str, length: usize) -> Option<u32> {
    let digits = hex.len() == length && hex.bytes().all(|c| matches!(c, b'0'..=b'9' | b'a'..=b'f'));
    digits.then(|| u32::from_str_radix(hex, 16).ok()).flatten()
}

/// The numbers of the links that a network consists of on this board.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OverlayLinks {
    /// Its bridge.
    pub bridge: u32,
    /// Its tunnel.
    pub tunnel: u32,
    /// The bridge's port that leads to the other boards: the tunnel itself, or a link on top of it.
    pub port: u32,
    /// Its largest packet, in bytes.
    pub mtu: u32,
    /// The IPv6 addresses of its tasks, if it carries IPv6.
    pub dual_stack: Option<DualStack>,
    /// True for an ingress network whose addresses have [twins](crate::mesh_ipv6).
    pub has_twins: bool,
}

/// The key of an entry of the kernel's tables.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Key {
    /// A neighbour of a bridge, by address.
    Neighbour(u32, IpAddr),
    /// A hardware address behind a bridge.
    BridgePort(u32, Mac),
    /// A hardware address at the other end of a tunnel.
    TunnelEnd(u32, Mac),
}

/// The value of such an entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Value {
    /// Of a [neighbour](Key::Neighbour): its hardware address.
    HardwareAddress(Mac),
    /// Of one [behind](Key::BridgePort) a bridge: by which port.
    Port(u32),
    /// Of one at the [other end](Key::TunnelEnd): the board that it is on, by its address on the LAN or within WireGuard.
    Node(IpAddr),
}

/// Entries of the kernel's tables.
pub type Entries = BTreeMap<Key, Value>;

/// The entries that a network is to have. `local_endpoints` has the addresses of the endpoints on this board, and their ports.
pub fn entries(
    overlay: &Overlay,
    overlay_links: &OverlayLinks,
    local_endpoints: &BTreeMap<Ipv4Addr, u32>,
) -> Entries {
    let boards: HashMap<_, _> = wireguard::ends(overlay).collect();
    let endpoints = overlay.endpoints.iter().map(|one| (&one.node, one.address));
    let bridges = overlay.peers.iter().map(|peer| (&peer.node, peer.address));
    let mut entries = Entries::new();
    for (node, address) in endpoints.chain(bridges) {
        let mac = Mac::of(address);
        entries.insert(
            Key::Neighbour(overlay_links.bridge, address.into()),
            Value::HardwareAddress(mac),
        );
        // Of an unknown board, or of this one but not attached yet: nothing leads there.
        if let Some(end) = boards.get(node) {
            entries.insert(
                Key::BridgePort(overlay_links.bridge, mac),
                Value::Port(overlay_links.port),
            );
            entries.insert(Key::TunnelEnd(overlay_links.tunnel, mac), Value::Node(*end));
        }
    }
    // Endpoints on this board are here, whatever the map says of their addresses.
    for (address, port) in local_endpoints {
        let mac = Mac::of(*address);
        entries.insert(
            Key::Neighbour(overlay_links.bridge, (*address).into()),
            Value::HardwareAddress(mac),
        );
        entries.insert(Key::BridgePort(overlay_links.bridge, mac), Value::Port(*port));
        entries.remove(&Key::TunnelEnd(overlay_links.tunnel, mac));
    }
    if overlay_links.has_twins {
        let endpoints = overlay.endpoints.iter().map(|one| one.address);
        let bridges = overlay.peers.iter().map(|peer| peer.address);
        for address in endpoints.chain(bridges).chain(local_endpoints.keys().copied()) {
            let neighbour = Key::Neighbour(overlay_links.bridge, twin(address).into());
            entries.insert(neighbour, Value::HardwareAddress(Mac::of(address)));
        }
    }
    // Tasks only: boards have no IPv6 address in a network.
    if let Some(both) = overlay.dual_stack {
        let addresses = overlay.endpoints.iter().map(|one| one.address);
        for address in addresses.chain(local_endpoints.keys().copied()) {
            let beside = Key::Neighbour(overlay_links.bridge, both.ipv6_of(address).into());
            entries.insert(beside, Value::HardwareAddress(Mac::of(address)));
        }
    }
    entries
}

/// The entries to remove, and those to set, for the kernel's to be the desired ones.
pub fn difference(found: &Entries, desired: &Entries) -> (Entries, Entries) {
    let only = |one: &Entries, keep: &dyn Fn(&Key, &Value) -> bool| {
        one.iter()
            .filter(|(key, value)| keep(key, value))
            .map(|(key, value)| (*key, *value))
            .collect()
    };
    (
        only(found, &|key, _| !desired.contains_key(key)),
        only(desired, &|key, value| found.get(key) != Some(value)),
    )
}

#[cfg(test)]
mod tests;
