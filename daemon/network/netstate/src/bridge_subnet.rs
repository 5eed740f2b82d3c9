//! The subnet behind a board's bridge.

use std::{fmt, net::Ipv4Addr};

use model::{BOARD_SUBNET, Subnet};

/// An IPv4 subnet: the first address belongs to the bridge, the others to tasks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BridgeSubnet(Subnet);

impl BridgeSubnet {
    /// The usual one, 172.30.0.0/16.
    pub const LOCAL: BridgeSubnet = BridgeSubnet(BOARD_SUBNET);

    /// The subnet that `address` is in; none if the prefix leaves no room for tasks or is wider than any private range (8 to 29 bits
    /// are fine).
    pub fn new(address: Ipv4Addr, prefix: u8) -> Option<Self> {
        let fits = (8..=29).contains(&prefix);
        fits.then(|| BridgeSubnet(Subnet::around(address, prefix)))
    }

    /// The number of leading bits that all addresses share.
    pub fn prefix(self) -> u8 {
        self.0.prefix()
    }

    /// The bridge's address, which is the tasks' way out.
    pub fn gateway(self) -> Ipv4Addr {
        Ipv4Addr::from(self.base() + 1)
    }

    /// The number of addresses that tasks can have.
    pub fn capacity(self) -> u32 {
        // Network, gateway and broadcast belong to nobody.
        (1 << (32 - self.prefix())) - 3
    }

    /// The upper half, whose addresses are unique in the cluster; none if the subnet is too small to be divided among boards.
    pub fn cluster_range(self) -> Option<Subnet> {
        (self.prefix() <= 16).then(|| Subnet::around(self.0.last(), self.prefix() + 1))
    }

    /// The number of addresses below the [`cluster_range`](Self::cluster_range) that tasks can have.
    pub fn local_capacity(self) -> u32 {
        let first = self.cluster_range().and_then(|range| self.number(range.first()));
        first.unwrap_or(self.capacity())
    }

    /// The task's address number `n`, counted from zero and going round at [`capacity`](Self::capacity).
    pub fn nth(self, n: u32) -> Ipv4Addr {
        Ipv4Addr::from(self.base() + 2 + n % self.capacity())
    }

    /// The number of a task's address, the inverse of [`nth`](Self::nth); none for any other address.
    pub fn number(self, address: Ipv4Addr) -> Option<u32> {
        u32::from(address)
            .checked_sub(self.base() + 2)
            .filter(|n| *n < self.capacity())
    }

    fn base(self) -> u32 {
        self.0.first().into()
    }
}

impl fmt::Display for BridgeSubnet {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_address_is_the_gateways_and_the_last_is_nobodys() {
        let subnet = BridgeSubnet::new(Ipv4Addr::new(10, 1, 2, 77), 29).unwrap();
        assert_eq!(subnet.to_string(), "10.1.2.72/29");
        assert_eq!(subnet.gateway(), Ipv4Addr::new(10, 1, 2, 73));
        assert_eq!(subnet.capacity(), 5);
        assert_eq!(subnet.nth(0), Ipv4Addr::new(10, 1, 2, 74));
        assert_eq!(subnet.nth(4), Ipv4Addr::new(10, 1, 2, 78));
        assert_eq!(subnet.nth(5), subnet.nth(0));
        assert_eq!(subnet.number(Ipv4Addr::new(10, 1, 2, 78)), Some(4));
        for outside in [72, 73, 79, 80, 1] {
            assert_eq!(subnet.number(Ipv4Addr::new(10, 1, 2, outside)), None);
        }
        assert_eq!(BridgeSubnet::LOCAL.to_string(), "172.30.0.0/16");
        let last_local = BridgeSubnet::LOCAL.nth(BridgeSubnet::LOCAL.local_capacity() - 1);
        assert_eq!(last_local, Ipv4Addr::new(172, 30, 127, 255));
        assert!(BridgeSubnet::new(Ipv4Addr::LOCALHOST, 30).is_none());
    }
}
