//! The unit by which connections are counted. Pure.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// A client's address, or its IPv6 network.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Source(IpAddr);

impl Source {
    /// All clients of a Unix socket.
    pub const LOCAL: Self = Self(IpAddr::V4(Ipv4Addr::LOCALHOST));

    /// The source of a client on the internet.
    pub(crate) fn remote(client: IpAddr) -> Self {
        Self::new(client, Ipv6Addr::UNSPECIFIED.into())
    }

    /// The source of a connection from `peer` to the board's address `local`.
    ///
    /// A remote IPv6 host can choose any address of its /64, so that prefix counts. The board's own /64 is shared by the whole LAN, so
    /// there each address counts by itself: otherwise one computer could lock out all others.
    pub fn new(peer: IpAddr, local: IpAddr) -> Self {
        let prefix = |address: Ipv6Addr| Ipv6Addr::from_bits(address.to_bits() >> 64 << 64);
        Self(match (peer.to_canonical(), local) {
            (IpAddr::V6(peer), IpAddr::V6(local)) if prefix(peer) != prefix(local) => prefix(peer).into(),
            (peer, _) => peer,
        })
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remote_ipv6_hosts_count_by_prefix_and_neighbours_by_address() {
        for (peer, local, source) in [
            ("192.0.2.7", "192.0.2.1", "192.0.2.7"),
            ("::ffff:192.0.2.7", "::ffff:192.0.2.1", "192.0.2.7"),
            ("fd00::7", "fd00::1", "fd00::7"),
            ("2001:db8:0:1:2:3:4:5", "fd00::1", "2001:db8:0:1::"),
        ] {
            let found = Source::new(peer.parse().unwrap(), local.parse().unwrap());
            assert_eq!(found.to_string(), source);
        }
    }
}
