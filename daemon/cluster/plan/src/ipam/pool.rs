//! The addresses of one network.

use model::{IpamOptions, Network, Subnet};
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// Bits of the prefix of the smallest subnet that has an address beside its own two.
const SMALLEST: u8 = 30;

/// The addresses of one network: which of them belong to somebody, and where the next one is looked for.
#[derive(Clone, Debug)]
pub struct Pool {
    subnet: Subnet,
    /// Addresses that may be given; the gateway and the subnet's own two are left out.
    first: u32,
    last: u32,
    used: BTreeSet<u32>,
    /// The same of addresses that are only given to who asks for them.
    asked: BTreeSet<u32>,
    next: u32,
}

impl Pool {
    /// The pool of a network that has its subnet, and room for anybody there. Nobody has anything of it yet but the gateway.
    pub fn of(network: &Network) -> Option<Self> {
        let (subnet, given) = (network.subnet()?, network.given()?);
        if subnet.prefix() > SMALLEST {
            return None;
        }
        let range = given
            .range
            .as_ref()
            .and_then(|range| range.parse::<Subnet>().ok());
        let range = range.filter(|range| subnet.holds(*range)).unwrap_or(subnet);
        let within = |address: Ipv4Addr| {
            u32::from(address).clamp(
                u32::from(subnet.first()).saturating_add(1),
                u32::from(subnet.last()).saturating_sub(1),
            )
        };
        let mut pool = Self {
            subnet,
            first: within(range.first()),
            last: within(range.last()),
            used: BTreeSet::new(),
            asked: BTreeSet::new(),
            next: network.next.map_or(0, u32::from),
        };
        if let Some(gateway) = given.gateway.as_ref().and_then(|gateway| gateway.parse().ok()) {
            pool.claim(gateway);
        }
        let others = given.auxiliary.iter().flat_map(|others| others.values());
        others
            .filter_map(|address| address.parse().ok())
            .for_each(|address| pool.claim(address));
        // The IPv4 address beside the IPv6 gateway would bring that with it.
        let ipv6 = network.ipam_options.as_ref().and_then(IpamOptions::of_ipv6);
        let gateway = ipv6.and_then(|given| given.gateway.as_ref()?.parse().ok());
        if let (Some(gateway), Some(both)) = (gateway, network.dual_stack()) {
            both.ipv4_of(gateway)
                .into_iter()
                .for_each(|address| pool.claim(address));
        }
        Some(pool)
    }

    /// The subnet.
    pub fn subnet(&self) -> Subnet {
        self.subnet
    }

    /// The address from which on the next free one is looked for.
    pub fn next(&self) -> Ipv4Addr {
        self.next.into()
    }

    /// The address belongs to somebody.
    pub fn claim(&mut self, address: Ipv4Addr) {
        let address = u32::from(address);
        if (self.first..=self.last).contains(&address) {
            self.used.insert(address);
        } else {
            self.asked.insert(address);
        }
    }

    /// True if somebody who asks for this address can have it: it may lie outside of the range that addresses are chosen from.
    pub fn can_have(&self, address: Ipv4Addr) -> bool {
        let inner =
            self.subnet.contains(address) && address != self.subnet.first() && address != self.subnet.last();
        let address = u32::from(address);
        inner && !self.used.contains(&address) && !self.asked.contains(&address)
    }

    /// Gives an address of the upper half, from somewhere on that follows from `seed`: of a subnet that its user chose, the lower
    /// ones are what people ask for.
    pub fn take_high(&mut self, seed: &str) -> Option<Ipv4Addr> {
        let half = self.first + (self.last - self.first) / 2;
        let width = self.last - half + 1;
        let sum = seed
            .bytes()
            .fold(0_u32, |sum, byte| sum.wrapping_mul(31).wrapping_add(byte.into()));
        let from = half + sum % width;
        let found = self.free_in(from, self.last).or_else(|| self.free_in(half, from));
        match found {
            Some(found) => {
                self.used.insert(found);
                Some(found.into())
            }
            None => self.take(),
        }
    }

    /// The number of addresses that belong to nobody.
    pub fn free(&self) -> usize {
        (self.last - self.first + 1) as usize - self.used.len()
    }

    /// Gives an address: the first free one after the one that was given last, so that what came back rests for as
    /// long as can be. None if all belong to somebody.
    pub fn take(&mut self) -> Option<Ipv4Addr> {
        let from = if (self.first..=self.last).contains(&self.next) {
            self.next
        } else {
            self.first
        };
        let found = self
            .free_in(from, self.last)
            .or_else(|| self.free_in(self.first, from))?;
        self.used.insert(found);
        self.next = found + 1;
        Some(found.into())
    }

    fn free_in(&self, from: u32, to: u32) -> Option<u32> {
        let mut candidate = from;
        for used in self.used.range(from..=to) {
            if *used != candidate {
                break;
            }
            candidate += 1;
        }
        (candidate <= to).then_some(candidate)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::IpamConfig;

    fn network(subnet: &str, range: Option<&str>, gateway: &str) -> Network {
        let config = IpamConfig {
            subnet: Some(subnet.into()),
            range: range.map(Into::into),
            gateway: Some(gateway.into()),
            ..IpamConfig::default()
        };
        Network {
            ipam_options: Some(IpamOptions {
                configs: Some(vec![config]),
                ..IpamOptions::default()
            }),
            ..Network::default()
        }
    }

    #[test]
    fn a_subnet_without_room_is_no_pool() {
        for (subnet, has_room) in [
            ("10.0.1.0/30", true),
            ("10.0.1.0/31", false),
            ("10.0.1.0/32", false),
        ] {
            assert_eq!(
                Pool::of(&network(subnet, None, "")).is_some(),
                has_room,
                "{subnet}"
            );
        }
    }

    #[test]
    fn what_came_back_is_given_last() {
        let mut pool = Pool::of(&network("10.0.1.0/29", None, "10.0.1.1")).unwrap();
        let given: Vec<String> = std::iter::from_fn(|| pool.take())
            .map(|a| a.to_string())
            .collect();
        assert_eq!(
            given,
            ["10.0.1.2", "10.0.1.3", "10.0.1.4", "10.0.1.5", "10.0.1.6"]
        );
        assert_eq!((pool.free(), pool.take()), (0, None));

        let mut network = network("10.0.1.0/29", None, "10.0.1.1");
        network.next = Some(Ipv4Addr::new(10, 0, 1, 4));
        let mut pool = Pool::of(&network).unwrap();
        pool.claim(Ipv4Addr::new(10, 0, 1, 5));
        let given: Vec<u8> = std::iter::from_fn(|| pool.take())
            .map(|a| a.octets()[3])
            .collect();
        assert_eq!(given, [4, 6, 2, 3]);
    }

    #[test]
    fn who_asks_for_an_address_gets_it_unless_it_is_somebodys() {
        let mut pool = Pool::of(&network("10.5.0.0/24", Some("10.5.0.128/25"), "10.5.0.1")).unwrap();
        let at = |last: u8| Ipv4Addr::new(10, 5, 0, last);
        for (last, free) in [(0, false), (1, false), (2, true), (200, true), (255, false)] {
            assert_eq!(pool.can_have(at(last)), free, "{last}");
        }
        assert!(!pool.can_have(Ipv4Addr::new(10, 6, 0, 2)));
        pool.claim(at(2));
        pool.claim(at(200));
        assert!(!pool.can_have(at(2)) && !pool.can_have(at(200)));
    }

    #[test]
    fn boards_and_services_leave_the_lower_addresses() {
        let mut pool = Pool::of(&network("10.5.0.0/29", None, "10.5.0.1")).unwrap();
        let high: BTreeSet<u8> = ["a", "b", "c"]
            .iter()
            .filter_map(|seed| pool.take_high(seed))
            .map(|address| address.octets()[3])
            .collect();
        assert!(high.len() == 3 && high.iter().all(|last| *last > 2), "{high:?}");
        assert_eq!(pool.take(), Some(Ipv4Addr::new(10, 5, 0, 2)));
    }

    #[test]
    fn a_range_is_kept_to() {
        let mut pool = Pool::of(&network("10.0.0.0/16", Some("10.0.7.0/30"), "10.0.0.1")).unwrap();
        let given: Vec<u8> = std::iter::from_fn(|| pool.take())
            .map(|a| a.octets()[3])
            .collect();
        assert_eq!(given, [0, 1, 2, 3]);
    }
}
