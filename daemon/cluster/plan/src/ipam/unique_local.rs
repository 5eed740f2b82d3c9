//! IPv6 subnets that no network has yet, of the cluster's own unique local prefix (RFC 4193).

use crate::ipam::subnets::TakenSubnets;
use ipnet::Ipv6Net;
use model::Cluster;
use std::net::Ipv6Addr;

/// Length of the prefix that a cluster has, and of those that its networks have of it, in bits.
const SITE: u8 = 48;
const NETWORK: u8 = 64;

impl TakenSubnets {
    /// An IPv6 subnet that a network has.
    pub fn add_ipv6(&mut self, subnet: Ipv6Net) {
        self.ipv6.insert(subnet);
    }

    /// True if a network has an address of the IPv6 subnet.
    pub fn overlaps_ipv6(&self, subnet: Ipv6Net) -> bool {
        self.ipv6.iter().any(|other| overlap(*other, subnet))
    }

    /// An IPv6 subnet that no network has; none if there are 65,536 of them.
    pub fn free_ipv6(&self, cluster: Option<&Cluster>) -> Option<Ipv6Net> {
        let site = site(cluster);
        let mut candidate = Ipv6Net::new(site.network(), NETWORK).ok()?;
        // In the order of their first addresses: who was passed is not met again.
        for other in &self.ipv6 {
            if overlap(*other, candidate) {
                let last = candidate.broadcast().max(other.broadcast());
                let after = u128::from(last).checked_add(1)?;
                candidate = Ipv6Net::new(after.into(), NETWORK).ok()?;
            }
        }
        site.contains(&candidate).then_some(candidate)
    }
}

fn overlap(one: Ipv6Net, other: Ipv6Net) -> bool {
    one.contains(&other) || other.contains(&one)
}

/// The cluster's own prefix: `fd`, then forty bits of the chance that its identifier was made of.
fn site(cluster: Option<&Cluster>) -> Ipv6Net {
    let id = cluster.map(|cluster| cluster.id.as_str()).unwrap_or_default();
    let digits = id.chars().map(|digit| digit.to_digit(36).unwrap_or_default());
    // Base 36 as an identifier is written; only the last bits are needed, so it does not matter what is lost on the left.
    let chance = digits.fold(0_u64, |sum, digit| {
        sum.wrapping_mul(36).wrapping_add(digit.into())
    });
    let prefix = 0xfd << 40 | u128::from(chance) & 0xff_ffff_ffff;
    Ipv6Net::new(Ipv6Addr::from(prefix << 80), SITE).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn cluster(id: &str) -> Cluster {
        Cluster {
            id: id.into(),
            ..Cluster::default()
        }
    }

    #[test]
    fn subnets_follow_one_another_in_the_cluster_s_own_prefix() {
        let home = cluster(&model::id::base36(0x0123_4567_89ab_cdef_0011_2233_4455_6677));
        let mut taken = TakenSubnets::default();
        let mut given = Vec::new();
        for _ in 0..3 {
            let subnet = taken.free_ipv6(Some(&home)).unwrap();
            taken.add_ipv6(subnet);
            given.push(subnet.to_string());
        }
        assert_eq!(
            given,
            [
                "fd33:4455:6677::/64",
                "fd33:4455:6677:1::/64",
                "fd33:4455:6677:2::/64"
            ]
        );
        assert_ne!(
            taken.free_ipv6(Some(&cluster("another"))),
            taken.free_ipv6(Some(&home))
        );
        taken.add_ipv6("fd00::/8".parse().unwrap());
        assert_eq!(taken.free_ipv6(Some(&home)), None);
    }

    proptest! {
        #[test]
        fn what_is_given_overlaps_nothing(had in prop::collection::vec((0..64_u128, any::<u64>(), 40..=128u8), 0..40)) {
            let home = cluster("home");
            let first = u128::from(site(Some(&home)).network());
            let mut taken = TakenSubnets::default();
            let mut all: Vec<Ipv6Net> = Vec::new();
            for (network, address, prefix) in had {
                let address = first | network << 64 | u128::from(address);
                all.push(Ipv6Net::new(address.into(), prefix).unwrap().trunc());
            }
            all.iter().for_each(|subnet| taken.add_ipv6(*subnet));
            for _ in 0..70 {
                let free = taken.free_ipv6(Some(&home));
                let whole = all.iter().any(|other| other.prefix_len() <= SITE);
                prop_assert_eq!(free.is_none(), whole, "{:?} {:?}", free, all);
                let Some(subnet) = free else { break };
                prop_assert_eq!(subnet.prefix_len(), NETWORK);
                prop_assert!(all.iter().all(|other| !overlap(*other, subnet)), "{} {:?}", subnet, all);
                taken.add_ipv6(subnet);
                all.push(subnet);
            }
        }
    }
}
