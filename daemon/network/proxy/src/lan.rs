//! Tells clients on the LAN from clients on the internet.

use ipnet::IpNet;
use nix::sys::socket::SockaddrStorage;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;
use tokio::time::Instant;

/// How long the board's subnets are cached, so that a flood of connections does not become a flood of netlink requests.
const CACHED: Duration = Duration::from_secs(1);

/// The board's subnets, read on demand.
#[derive(Default)]
pub struct Lan {
    subnets: Vec<IpNet>,
    read: Option<Instant>,
}

impl Lan {
    /// True for a client with a private address, or in one of the board's subnets.
    pub fn contains(&mut self, client: IpAddr) -> bool {
        if is_private(client) {
            return true;
        }
        if self.read.is_none_or(|read| read.elapsed() >= CACHED) {
            (self.subnets, self.read) = (subnets(), Some(Instant::now()));
        }
        self.subnets.iter().any(|subnet| subnet.contains(&client))
    }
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
