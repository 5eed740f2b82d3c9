//! The WireGuard device around the tunnels of encrypted networks, one a board. Pure.
//!
//! ```text
//!   bramblex-001001 ──VXLAN── bramble-wg fd62:…:1 ──WireGuard, UDP 4790── the other boards' bramble-wg
//! ```
//! A board's address in there follows from its public key, so nobody has to give any out, and none can be had by who has not
//! the key. The device lets in from a peer only what comes from that peer's address, and a tunnel is bound to the device: what
//! it can't send encrypted it does not send.

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
};

use model::WireguardKey;
use model::network_map::{NetworkMap, Overlay, WIREGUARD_PORT};

/// The device's name.
pub const DEVICE: &str = "bramble-wg";
/// Length of the prefix that all boards' addresses share, in bits.
pub const PREFIX: u8 = 48;

/// A unique local prefix (RFC 4193) that spells "bramb".
const BOARDS: [u8; 6] = [0xfd, b'b', b'r', b'a', b'm', b'b'];
/// The size of WireGuard's header and the IPv4 headers around it, in bytes.
const OVERHEAD: u32 = 60;
/// The size of a VXLAN header and the IPv6 headers around it, in bytes.
const TUNNEL_OVERHEAD: u32 = 70;
/// Ethernet's largest packet, in bytes.
pub const ETHERNET: u32 = 1500;
/// IPv6 needs links that carry so much (RFC 8200); WireGuard's own packets may be cut into pieces on the way.
const MIN_MTU: u32 = 1280;

/// A board's address on the device.
pub fn address(key: &WireguardKey) -> Ipv6Addr {
    let mut octets = [0; 16];
    let (boards, own) = octets.split_at_mut(BOARDS.len());
    boards.copy_from_slice(&BOARDS);
    for (octet, of_key) in own.iter_mut().zip(key.0) {
        *octet = of_key;
    }
    octets.into()
}

/// The device's largest packet, in bytes, on a LAN whose own is `underlay`.
pub fn mtu(underlay: Option<u32>) -> u32 {
    underlay.unwrap_or(ETHERNET).saturating_sub(OVERHEAD).max(MIN_MTU)
}

/// The largest packet of a network whose tunnel goes through a device with such a one.
pub fn tunnel_mtu(device: u32) -> u32 {
    device - TUNNEL_OVERHEAD
}

/// Other boards, by their keys, and where each is reached.
pub type Peers = BTreeMap<WireguardKey, SocketAddr>;

/// The boards that this one is to reach; none if there is nothing to encrypt.
pub fn peers(network_map: &NetworkMap) -> Option<Peers> {
    let mut encrypted = network_map
        .networks
        .iter()
        .filter(|network| network.encrypted)
        .peekable();
    encrypted.peek()?;
    let reached = encrypted.flat_map(|network| &network.peers);
    let reached = reached.filter_map(|peer| Some((peer.key?, (peer.underlay, WIREGUARD_PORT).into())));
    Some(reached.collect())
}

/// The address at which the tunnel of a network meets each of its other boards: no board of an encrypted network is met in the clear.
pub fn ends(overlay: &Overlay) -> impl Iterator<Item = (&model::NodeId, std::net::IpAddr)> {
    overlay.peers.iter().filter_map(|peer| {
        let end = if overlay.encrypted {
            address(&peer.key?).into()
        } else {
            peer.underlay.into()
        };
        Some((&peer.node, end))
    })
}

/// The boards from which the tunnels of networks in the clear come in.
pub fn clear_ends(overlays: &[Overlay]) -> impl Iterator<Item = Ipv4Addr> {
    let clear = overlays.iter().filter(|overlay| !overlay.encrypted);
    clear.flat_map(|overlay| &overlay.peers).map(|peer| peer.underlay)
}

/// A peer as the kernel has it, or is to have it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Found {
    /// The address at which it is reached; the kernel follows it when it moves.
    pub endpoint: Option<SocketAddr>,
    /// From where it may send.
    pub allowed: Vec<(std::net::IpAddr, u8)>,
}

/// One thing to do to the kernel's peers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PeerChange {
    /// The peer goes, and with it all that it shares with this board.
    Remove(WireguardKey),
    /// The peer is there with these settings.
    Set(WireguardKey, Found),
}

/// The settings of boards: each is at its end, and sends from its own address only.
pub fn settings(boards: &Peers) -> BTreeMap<WireguardKey, Found> {
    let of_board = |(key, end): (&WireguardKey, &SocketAddr)| {
        let (endpoint, allowed) = (Some(*end), vec![(address(key).into(), 128)]);
        (*key, Found { endpoint, allowed })
    };
    boards.iter().map(of_board).collect()
}

/// The changes that make the kernel's peers the desired ones. Those that are right keep their sessions. A desired peer without an endpoint
/// may be anywhere.
pub fn difference(
    found: &BTreeMap<WireguardKey, Found>,
    desired: &BTreeMap<WireguardKey, Found>,
) -> Vec<PeerChange> {
    let stray = found.keys().filter(|key| !desired.contains_key(key));
    let is_right = |key: &WireguardKey, wanted: &Found| {
        found.get(key).is_some_and(|found| {
            found.allowed == wanted.allowed && wanted.endpoint.is_none_or(|end| found.endpoint == Some(end))
        })
    };
    let wrong = desired.iter().filter(|(key, wanted)| !is_right(key, wanted));
    let removed = stray.map(|key| PeerChange::Remove(*key));
    removed
        .chain(wrong.map(|(key, wanted)| PeerChange::Set(*key, wanted.clone())))
        .collect()
}

#[cfg(test)]
mod tests;
