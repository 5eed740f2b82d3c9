//! Tells clients on the LAN from clients on the internet.

use ipnet::IpNet;
use nix::sys::socket::SockaddrStorage;
use parking_lot::Mutex;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;
use tokio::time::Instant;

/// How long the board's subnets are cached, so that a flood of connections does not become a flood of netlink requests.
const CACHED: Duration = Duration::from_secs(1);

/// True for a client with a private address, or in one of the board's subnets.
pub fn is_on_lan(client: IpAddr) -> bool {
    static SUBNETS: Mutex<Option<(Instant, Vec<IpNet>)>> = Mutex::new(None);
    let client = client.to_canonical();
    if is_private(client) {
        return true;
    }
    let mut cache = SUBNETS.lock();
    cache.take_if(|(read, _)| read.elapsed() >= CACHED);
    let (_, subnets) = cache.get_or_insert_with(|| (Instant::now(), subnets()));
    subnets.iter().any(|subnet| subnet.contains(&client))
}

fn is_private(address: IpAddr) -> bool {
    // Tailscale's addresses, of RFC 6598.
    let is_shared = |v4: Ipv4Addr| matches!(v4.octets(), [100, 64..128, ..]);
    match address {
        IpAddr::V4(v4) => v4.is_private() || v4.is_loopback() || v4.is_link_local() || is_shared(v4),
        IpAddr::V6(v6) => v6.is_unique_local() || v6.is_loopback() || v6.is_unicast_link_local(),
    }
}

fn subnets() -> Vec<IpNet> {
    let ip = |address: SockaddrStorage| {
        let v4 = address.as_sockaddr_in().map(|v4| IpAddr::from(v4.ip()));
        v4.or_else(|| address.as_sockaddr_in6().map(|v6| v6.ip().into()))
    };
    let interfaces = nix::ifaddrs::getifaddrs().into_iter().flatten();
    let subnets = interfaces.filter_map(|one| IpNet::with_netmask(ip(one.address?)?, ip(one.netmask?)?).ok());
    // DHCPv6 assigns a /128 out of the LAN's /64.
    let widened = |subnet: IpNet| match subnet {
        IpNet::V6(v6) if v6.prefix_len() > 64 => IpNet::new(subnet.addr(), 64).unwrap_or(subnet),
        _ => subnet,
    };
    subnets.map(widened).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_public_addresses_of_other_networks_are_outside() {
        for client in [
            "10.1.2.3",
            "::ffff:192.168.1.7",
            "100.64.0.7",
            "fe80::7",
            "fd00:7::7",
        ] {
            assert!(is_on_lan(client.parse().unwrap()), "{client}");
        }
        for client in [
            "203.0.113.7",
            "::ffff:203.0.113.7",
            "100.128.0.7",
            "2001:db8:0:1::7",
        ] {
            assert!(!is_on_lan(client.parse().unwrap()), "{client}");
        }
    }
}
