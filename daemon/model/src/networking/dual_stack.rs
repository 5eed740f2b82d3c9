//! IPv6 addresses beside IPv4 ones.
//!
//! A network that carries both gives out IPv4 addresses only. Who has one of them has the IPv6 address of the same number
//! too: beside 10.0.1.7 of 10.0.1.0/24 stands fd00::7 of fd00::/64. So one list says who has what, and what is free.

use crate::Subnet;
use ipnet::Ipv6Net;
use serde::{Deserialize, Serialize};
use std::net::{Ipv4Addr, Ipv6Addr};

/// The IPv6 addresses of a network, beside its IPv4 ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DualStack {
    /// The IPv4 subnet's first address …
    ipv4: Ipv4Addr,
    /// … and what stands beside it.
    ipv6: Ipv6Addr,
    /// Length of the IPv6 subnet's prefix, in bits.
    prefix: u8,
}

impl DualStack {
    /// The addresses of `ipv6` beside those of `ipv4`, from `range` if there is one. None if there is not room for all.
    pub fn new(ipv4: Subnet, ipv6: Ipv6Net, range: Option<Ipv6Net>) -> Option<Self> {
        let from = range.unwrap_or(ipv6);
        let room = ipv6.contains(&from) && 128 - from.prefix_len() >= 32 - ipv4.prefix();
        room.then(|| Self {
            ipv4: ipv4.first(),
            ipv6: from.network(),
            prefix: ipv6.prefix_len(),
        })
    }

    /// The IPv6 address beside an IPv4 one of the network.
    pub fn ipv6_of(&self, address: Ipv4Addr) -> Ipv6Addr {
        let number = u32::from(address).wrapping_sub(self.ipv4.into());
        // Of an address of the network, the number fits into the bits that the first one has for it.
        (u128::from(self.ipv6) | u128::from(number)).into()
    }

    /// The IPv4 address that an IPv6 one stands beside; none if it can be beside none.
    pub fn ipv4_of(&self, address: Ipv6Addr) -> Option<Ipv4Addr> {
        let number = u128::from(address).checked_sub(self.ipv6.into())?;
        let found = u32::from(self.ipv4).checked_add(number.try_into().ok()?)?;
        Some(found.into())
    }

    /// Length of the IPv6 subnet's prefix, in bits.
    pub fn prefix(&self) -> u8 {
        self.prefix
    }

    /// The IPv6 subnet.
    pub fn subnet(&self) -> Ipv6Net {
        // No prefix is longer than an address: it was a subnet's.
        Ipv6Net::new(self.ipv6, self.prefix).unwrap_or_default().trunc()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn the_number_in_the_subnet_is_the_same() {
        let ipv4: Subnet = "10.0.1.0/24".parse().unwrap();
        let ipv6: Ipv6Net = "fd00:1::/64".parse().unwrap();
        let both = DualStack::new(ipv4, ipv6, None).unwrap();
        assert_eq!(both.ipv6_of(Ipv4Addr::new(10, 0, 1, 7)).to_string(), "fd00:1::7");
        assert_eq!((both.subnet(), both.prefix()), (ipv6, 64));
        assert_eq!(both.ipv4_of("fd00:2::7".parse().unwrap()), None);
        let range = |text: &str| DualStack::new(ipv4, ipv6, Some(text.parse().unwrap()));
        let within = range("fd00:1::ab00/120").unwrap();
        assert_eq!(
            within.ipv6_of(Ipv4Addr::new(10, 0, 1, 7)).to_string(),
            "fd00:1::ab07"
        );
        assert_eq!(within.subnet(), ipv6);
        assert_eq!(range("fd00:1::ab00/121"), None, "smaller than the IPv4 subnet");
        assert_eq!(range("fd00:2::/120"), None, "elsewhere");
    }

    proptest! {
        #[test]
        fn each_address_has_one_beside_it_in_the_subnet(
            ipv4: u32, prefix in 8..=29u8, ipv6: u128, spare in 0..=96u8, number: u32,
        ) {
            let ipv4 = Subnet::around(ipv4.into(), prefix);
            let ipv6 = Ipv6Net::new(ipv6.into(), 96 + prefix - spare).unwrap().trunc();
            let both = DualStack::new(ipv4, ipv6, None).unwrap();
            let address = Ipv4Addr::from(u32::from(ipv4.first()) | (number >> prefix));
            let beside = both.ipv6_of(address);
            prop_assert!(ipv6.contains(&beside));
            prop_assert_eq!(both.ipv4_of(beside), Some(address));
            prop_assert_eq!(both.subnet(), ipv6);
            let parsed: DualStack = serde_json::from_str(&serde_json::to_string(&both).unwrap()).unwrap();
            prop_assert_eq!(parsed, both);
        }
    }
}
