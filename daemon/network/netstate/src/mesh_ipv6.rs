//! The routing mesh's IPv6 addresses, and what a board knows about IPv6 on its links.
//!
//! Every address of the ingress network has an IPv6 twin: a fixed unique local prefix, followed by the IPv4 address. So nothing is
//! allocated or stored. The twins never leave the cluster, and tasks have no default route by them.

use std::net::{Ipv4Addr, Ipv6Addr};

use ipnet::Ipv6Net;

use crate::{overlay::network_of, wireguard::DEVICE};

/// The kernel turns IPv6 off on a link with a smaller MTU, in bytes.
pub const MIN_MTU: u32 = 1280;
const PREFIX: Ipv6Addr = Ipv6Addr::new(0xfd62, 0x7261, 0x6d62, 0, 0, 0, 0, 0);
/// The length of [`PREFIX`], in bits.
const PREFIX_LENGTH: u8 = 96;
/// A wider route without a gateway leads into a tunnel to the internet, such as `2000::/3` of a VPN.
const MIN_LAN_PREFIX: u8 = 48;
/// The maximum number of on-link prefixes.
const MAX_PREFIXES: usize = 64;

/// The twin of an address of the ingress network.
pub fn twin(address: Ipv4Addr) -> Ipv6Addr {
    Ipv6Addr::from_bits(PREFIX.to_bits() | u128::from(address.to_bits()))
}

/// The prefix length of a subnet's twin.
pub fn twin_prefix(prefix: u8) -> u8 {
    PREFIX_LENGTH.saturating_add(prefix)
}

/// The IPv4 address of a twin; none for other addresses.
pub fn original(address: Ipv6Addr) -> Option<Ipv4Addr> {
    let rest = u32::try_from(address.to_bits() ^ PREFIX.to_bits());
    rest.ok().map(Ipv4Addr::from_bits)
}

/// The state of IPv6 on a board.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct BoardIpv6 {
    /// True if the ingress network has its twins on this board, so that tasks here can serve IPv6 clients of any board.
    pub has_twins: bool,
    /// The board's on-link prefixes and own addresses. Empty if clients can't reach the board by IPv6.
    pub prefixes: Vec<Ipv6Net>,
    /// True unless the owner turned forwarding on: then the board must forward nothing but the mesh's packets.
    pub forwards_mesh_only: bool,
}

/// The on-link prefixes in a table of the form of `/proc/net/ipv6_route`, without those of the cluster's own links.
pub fn on_link_prefixes(routes: &str) -> Vec<Ipv6Net> {
    const REJECTS: u32 = 0x0200;
    let on_link = |line: &str| {
        let words: Vec<&str> = line.split_whitespace().collect();
        let [to, length, _, _, gateway, _, _, _, flags, link] = words.as_slice() else {
            return None;
        };
        let address = |hex: &str| u128::from_str_radix(hex, 16).ok().map(Ipv6Addr::from_bits);
        let (to, length) = (address(to)?, u8::from_str_radix(length, 16).ok()?);
        let is_direct =
            address(gateway)?.is_unspecified() && u32::from_str_radix(flags, 16).ok()? & REJECTS == 0;
        let is_ours = ["lo", DEVICE].contains(link) || network_of(link).is_some();
        let is_lan = length >= MIN_LAN_PREFIX && !to.is_unicast_link_local() && !to.is_multicast();
        Ipv6Net::new(to, length)
            .ok()
            .filter(|_| is_direct && is_lan && !is_ours)
    };
    let mut prefixes: Vec<Ipv6Net> = routes.lines().filter_map(on_link).collect();
    // A prefix sorts before those within it, such as the board's temporary addresses.
    prefixes.sort_unstable();
    prefixes.dedup_by(|later, earlier| earlier.contains(&*later));
    prefixes.truncate(MAX_PREFIXES);
    prefixes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_twin_ends_with_its_ipv4_address() {
        let address = Ipv4Addr::new(10, 0, 0, 7);
        assert_eq!(twin(address).to_string(), "fd62:7261:6d62::a00:7");
        assert_eq!(original(twin(address)), Some(address));
        assert_eq!(original("fd00::a00:7".parse().unwrap()), None);
    }

    #[test]
    fn only_the_lan_s_prefixes_are_on_link() {
        let line = |(to, gateway, flags, link): (&str, &str, u32, &str)| {
            let (to, gateway): (Ipv6Net, Ipv6Addr) = (to.parse().unwrap(), gateway.parse().unwrap());
            let (first, length, gateway) = (to.addr().to_bits(), to.prefix_len(), gateway.to_bits());
            format!(
                "{first:032x} {length:02x} {:032x} 00 {gateway:032x} 00000100 00000001 00000000 {flags:08x} {link:>8}\n",
                0
            )
        };
        let routes = [
            ("2001:db8:1::7/128", "::", 0x8020_0001, "eth0"),
            ("2001:db8:1::/64", "::", 1, "eth0"),
            ("2001:db8:1::/64", "::", 1, "wlan0"),
            ("2001:db8:2::7/128", "::", 0x8020_0001, "wlan0"),
            ("2001:db8:3::/64", "fe80::1", 3, "eth0"),
            ("2001:db8:4::/64", "::", 0x0201, "eth0"),
            ("::/0", "fe80::1", 3, "eth0"),
            ("2000::/3", "::", 1, "wg0"),
            ("fe80::/64", "::", 1, "eth0"),
            ("ff00::/8", "::", 1, "eth0"),
            ("::1/128", "::", 0x8020_0001, "lo"),
            ("fd62:7261:6d62::a00:0/120", "::", 1, "bramble-001000"),
        ];
        let found = on_link_prefixes(&routes.map(line).concat());
        let found: Vec<String> = found.iter().map(ToString::to_string).collect();
        assert_eq!(found, ["2001:db8:1::/64", "2001:db8:2::7/128"]);
    }
}
