//! IPv4 subnets of networks.

use ipnet::Ipv4Net;
use serde_with::{DeserializeFromStr, SerializeDisplay};
use std::fmt;
use std::net::Ipv4Addr;
use std::str::FromStr;

/// The subnet of the default network, behind every board's bridge. No overlay network may overlap it.
pub const BOARD_SUBNET: Subnet = Subnet::constant(Ipv4Addr::new(172, 30, 0, 0), 16);

/// The DNS server's address inside the network namespace of each container that has its own.
pub const NAME_SERVER: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 11);

/// An IPv4 subnet. Its host bits are zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, SerializeDisplay, DeserializeFromStr)]
pub struct Subnet(pub(crate) Ipv4Net);

/// The text is not a valid subnet.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid subnet {0}: expected an IPv4 network such as 10.0.1.0/24")]
pub struct SubnetError(String);

impl Subnet {
    /// For constants: a prefix above 32 fails the compilation.
    pub(crate) const fn constant(first: Ipv4Addr, prefix: u8) -> Self {
        Self(Ipv4Net::new_assert(first, prefix))
    }

    /// The subnet with `prefix` bits (at most 32) that contains an address.
    pub fn around(address: Ipv4Addr, prefix: u8) -> Self {
        Self(Ipv4Net::new(address, prefix.min(32)).unwrap_or_default().trunc())
    }

    /// The network address.
    pub fn first(self) -> Ipv4Addr {
        self.0.network()
    }

    /// The broadcast address.
    pub fn last(self) -> Ipv4Addr {
        self.0.broadcast()
    }

    /// The prefix length.
    pub fn prefix(self) -> u8 {
        self.0.prefix_len()
    }

    /// True if the address is in it.
    pub fn contains(self, address: Ipv4Addr) -> bool {
        self.0.contains(&address)
    }

    /// True if all of `other` is in it.
    pub fn holds(self, other: Self) -> bool {
        self.0.contains(&other.0)
    }

    /// True if there is an address in both.
    pub fn overlaps(self, other: Self) -> bool {
        self.holds(other) || other.holds(self)
    }

    /// `10.0.1.7/24`: an address in it, as Docker writes it.
    pub fn with_prefix(self, address: Ipv4Addr) -> String {
        format!("{address}/{}", self.prefix())
    }
}

impl FromStr for Subnet {
    type Err = SubnetError;

    /// Parses `10.0.1.0/24`; host bits are cleared, as in Docker.
    fn from_str(text: &str) -> Result<Self, SubnetError> {
        let parse = || {
            let (address, prefix) = text.split_once('/')?;
            let net = Ipv4Net::new(address.parse().ok()?, prefix.parse().ok()?).ok()?;
            Some(Self(net.trunc()))
        };
        parse().ok_or_else(|| SubnetError(text.to_owned()))
    }
}

impl fmt::Display for Subnet {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.0, out)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subnets_are_read_and_compared() {
        let subnet = |text: &str| text.parse::<Subnet>().unwrap();
        let one = subnet("10.0.1.77/24");
        assert_eq!(one.to_string(), "10.0.1.0/24");
        assert_eq!(one.last(), Ipv4Addr::new(10, 0, 1, 255));
        assert!(one.contains(Ipv4Addr::new(10, 0, 1, 255)) && !one.contains(Ipv4Addr::new(10, 0, 2, 0)));
        assert!(one.overlaps(subnet("10.0.0.0/8")) && subnet("10.0.0.0/8").overlaps(one));
        assert!(!one.overlaps(subnet("10.0.2.0/24")));
        assert!(subnet("0.0.0.0/0").holds(one) && !one.holds(subnet("0.0.0.0/0")));
        assert_eq!(subnet("1.2.3.4/32").last(), Ipv4Addr::new(1, 2, 3, 4));
        assert_eq!(BOARD_SUBNET.to_string(), "172.30.0.0/16");
        for bad in [
            "",
            "10.0.0.0",
            "10.0.0.0/33",
            "10.0.0/24",
            "fd00::/64",
            "10.0.0.0/-1",
        ] {
            assert!(bad.parse::<Subnet>().is_err(), "{bad}");
        }
    }
}
