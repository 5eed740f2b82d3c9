//! Subnets and VXLAN numbers that no network has yet.

use ipnet::Ipv6Net;
use model::{Cluster, Network, NetworkId, Node, Subnet};
use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

/// The routing mesh's VXLAN number, as in Swarm; the others follow.
pub const INGRESS_VNI: u32 = 4096;
/// VXLAN numbers have 24 bits.
const LAST_VNI: u32 = (1 << 24) - 1;
/// The pool of clusters that name none.
const DEFAULT_POOL: &str = "10.0.0.0/8";
const DEFAULT_SIZE: u8 = 24;
/// Longer prefixes leave no room for tasks.
const MAX_PREFIX: u8 = 29;

/// The part of the address space that is taken.
#[derive(Clone, Debug, Default)]
pub struct TakenSubnets {
    /// By first address: the last one.
    spans: BTreeMap<u32, u32>,
    /// Subnets that boards reach by themselves, or did once: nobody is given a part of them, but who asks for one may know it to be
    /// free.
    lans: BTreeSet<Subnet>,
    pub(super) ipv6: BTreeSet<Ipv6Net>,
    vnis: BTreeSet<u32>,
}

impl TakenSubnets {
    /// The part that boards take themselves: their own bridges, and on the LAN their addresses and all that they reach there, which no
    /// overlay may hide.
    pub fn by_boards<'a>(nodes: impl Iterator<Item = &'a Node>) -> Self {
        let mut taken = Self::default();
        taken.add(model::BOARD_SUBNET);
        for node in nodes {
            let seen = node.status.addr.as_deref().and_then(|addr| addr.parse().ok());
            let reported = node.membership.address.map(|address| address.ip());
            for address in [seen, reported].into_iter().flatten() {
                if let std::net::IpAddr::V4(address) = address {
                    taken.add(Subnet::around(address, 32));
                }
            }
            for text in node.description.lan.iter().flatten() {
                match text.parse::<Subnet>() {
                    // A router or a name server.
                    Ok(one) if one.prefix() == 32 => taken.add(one),
                    Ok(subnet) => drop(taken.lans.insert(subnet)),
                    Err(_) => {}
                }
            }
        }
        taken
    }

    /// Adds a network's subnets, those included that it had to leave to LANs.
    pub fn add_network(&mut self, network: &Network) {
        let left = network.left.iter().flatten();
        self.lans
            .extend(left.filter_map(|subnet| subnet.parse::<Subnet>().ok()));
        network.subnet().into_iter().for_each(|subnet| self.add(subnet));
        network.vni().into_iter().for_each(|vni| self.add_vni(vni));
        let ipv6 = network.dual_stack().map(|both| both.subnet());
        ipv6.into_iter().for_each(|subnet| self.add_ipv6(subnet));
    }

    /// A subnet that somebody has.
    pub fn add(&mut self, subnet: Subnet) {
        let (first, last) = (u32::from(subnet.first()), u32::from(subnet.last()));
        let known = self.spans.entry(first).or_insert(last);
        *known = last.max(*known);
    }

    /// A VXLAN number that somebody has.
    pub fn add_vni(&mut self, vni: u32) {
        self.vnis.insert(vni);
    }

    /// True if somebody has an address of the subnet.
    pub fn overlaps(&self, subnet: Subnet) -> bool {
        self.end_of_overlap(subnet).is_some()
    }

    /// The last address of one that overlaps.
    fn end_of_overlap(&self, subnet: Subnet) -> Option<u32> {
        let (first, last) = (u32::from(subnet.first()), u32::from(subnet.last()));
        // Subnets overlap only if one holds the other: it begins in here, or at one of the ends of ours' wider relatives.
        if let Some((_, end)) = self.spans.range(first..=last).next_back() {
            return Some(*end);
        }
        (0..=subnet.prefix()).find_map(|prefix| {
            let wider = Subnet::around(subnet.first(), prefix);
            let end = self.spans.get(&u32::from(wider.first()))?;
            (*end >= first).then_some(*end)
        })
    }

    /// True if a subnet overlaps addresses that are taken, or a board's LAN. LANs that the cluster's pools can't avoid don't count.
    pub fn overlaps_lans(&self, subnet: Subnet, cluster: Option<&Cluster>) -> bool {
        let lans = || self.lans_beside(&pools(cluster).0);
        self.overlaps(subnet) || lans().iter().any(|lan| lan.overlaps(subnet))
    }

    /// A subnet of the cluster's pools that nobody has; none if they are used up.
    pub fn free_subnet(&self, cluster: Option<&Cluster>) -> Option<Subnet> {
        self.free_subnet_of(pools(cluster).1, cluster)
    }

    /// The same with a prefix of so many bits.
    pub fn free_subnet_of(&self, size: u8, cluster: Option<&Cluster>) -> Option<Subnet> {
        let pools = pools(cluster).0;
        let lans = self.lans_beside(&pools);
        let end_of_lan = |subnet: Subnet| {
            let lan = lans.iter().find(|lan| lan.overlaps(subnet))?;
            Some(u32::from(lan.last()))
        };
        pools.into_iter().find_map(|pool| {
            let mut candidate = Subnet::around(pool.first(), size.max(pool.prefix()));
            loop {
                if !pool.holds(candidate) {
                    return None;
                }
                let Some(end) = self.end_of_overlap(candidate).or_else(|| end_of_lan(candidate)) else {
                    return Some(candidate);
                };
                // The next of its size behind what is in the way.
                let after = end.max(u32::from(candidate.last())).checked_add(1)?;
                candidate = Subnet::around(Ipv4Addr::from(after), candidate.prefix());
                if u32::from(candidate.first()) < after {
                    candidate = Subnet::around(
                        Ipv4Addr::from(u32::from(candidate.last()).checked_add(1)?),
                        candidate.prefix(),
                    );
                }
            }
        })
    }

    /// The boards' subnets that can be left out. Where all pools lie within some (a LAN of 10.0.0.0/8, a VPN to one), a cluster without
    /// networks would be worse: then those that hold a pool don't count, and single addresses and smaller subnets still do.
    fn lans_beside(&self, pools: &[Subnet]) -> Vec<Subnet> {
        let within = |pool: &Subnet| self.lans.iter().any(|lan| lan.holds(*pool));
        let all_within = pools.iter().all(within);
        let hides = |lan: &Subnet| all_within && pools.iter().any(|pool| lan.holds(*pool));
        self.lans.iter().copied().filter(|lan| !hides(lan)).collect()
    }

    /// A VXLAN number that nobody has, for the network of this id. Not the lowest: a network that is made right after another
    /// was removed would get its number, while a board that was away carries that one's packets still.
    pub fn free_vni(&self, network: &NetworkId) -> Option<u32> {
        const FIRST: u32 = INGRESS_VNI + 1;
        // Ids are random, so any spread of theirs is. This one is for good: plans are repeatable.
        let spread = |sum: u32, byte: u8| sum.wrapping_mul(31).wrapping_add(byte.into());
        let start = FIRST + network.as_str().bytes().fold(0, spread) % (LAST_VNI - FIRST + 1);
        (start..=LAST_VNI)
            .chain(FIRST..start)
            .find(|vni| !self.vnis.contains(vni))
    }
}

/// The cluster's pools, and the prefix length of what networks get of them.
fn pools(cluster: Option<&Cluster>) -> (Vec<Subnet>, u8) {
    let named = cluster.and_then(|cluster| cluster.default_addr_pool.as_deref());
    let mut pools: Vec<Subnet> = named
        .unwrap_or_default()
        .iter()
        .filter_map(|pool| pool.parse().ok())
        .collect();
    if pools.is_empty() {
        pools.extend(DEFAULT_POOL.parse::<Subnet>());
    }
    let size = cluster.map_or(0, |cluster| cluster.subnet_size);
    let size = u8::try_from(size).ok().filter(|size| *size != 0);
    (pools, size.unwrap_or(DEFAULT_SIZE).min(MAX_PREFIX))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn cluster(pools: &[&str], size: u32) -> Cluster {
        Cluster {
            default_addr_pool: Some(pools.iter().map(|pool| (*pool).to_owned()).collect()),
            subnet_size: size,
            ..Cluster::default()
        }
    }

    #[test]
    fn subnets_follow_one_another_and_boards_addresses_are_left_out() {
        let mut node = Node::default();
        node.status.addr = Some("10.0.1.7".into());
        let mut taken = TakenSubnets::by_boards([&node].into_iter());
        let mut given = Vec::new();
        for _ in 0..3 {
            let subnet = taken.free_subnet(None).unwrap();
            taken.add(subnet);
            given.push(subnet.to_string());
        }
        assert_eq!(given, ["10.0.0.0/24", "10.0.2.0/24", "10.0.3.0/24"]);
    }

    /// The first subnets for the networks of boards that reach these.
    fn given(lan: &[&str], cluster: Option<&Cluster>) -> Vec<String> {
        let mut node = Node::default();
        node.description.lan = Some(lan.iter().map(|text| (*text).to_owned()).collect());
        let mut taken = TakenSubnets::by_boards([&node].into_iter());
        let mut next = || {
            let subnet = taken.free_subnet(cluster)?;
            taken.add(subnet);
            Some(subnet.to_string())
        };
        (0..2).map_while(|_| next()).collect()
    }

    #[test]
    fn what_boards_reach_on_their_lans_is_left_out() {
        // Laptops and name servers are in another subnet than the boards.
        assert_eq!(
            given(&["10.0.0.0/24", "10.0.20.0/24"], None),
            ["10.0.1.0/24", "10.0.2.0/24"]
        );
        assert_eq!(given(&["10.0.0.0/16"], None), ["10.1.0.0/24", "10.1.1.0/24"]);
        assert_eq!(given(&["10.0.0.53/32"], None), ["10.0.1.0/24", "10.0.2.0/24"]);
        assert_eq!(given(&["fd00::/64", "?"], None), ["10.0.0.0/24", "10.0.1.0/24"]);
        let cluster = cluster(&["10.20.0.0/23", "10.30.0.0/23"], 24);
        assert_eq!(
            given(&["10.20.0.0/16"], Some(&cluster)),
            ["10.30.0.0/24", "10.30.1.0/24"]
        );
    }

    #[test]
    fn a_lan_as_wide_as_all_pools_leaves_networks_all_the_same() {
        assert_eq!(
            given(&["10.0.0.0/8", "10.0.0.1/32", "10.0.1.0/24"], None),
            ["10.0.2.0/24", "10.0.3.0/24"]
        );
    }

    #[test]
    fn who_asks_for_a_part_of_a_lan_gets_it() {
        let mut node = Node::default();
        node.description.lan = Some(vec!["10.0.0.0/16".into(), "10.0.0.1/32".into()]);
        let taken = TakenSubnets::by_boards([&node].into_iter());
        assert!(!taken.overlaps("10.0.200.0/24".parse().unwrap()));
        assert!(taken.overlaps("10.0.0.0/24".parse().unwrap()));
    }

    #[test]
    fn a_network_s_number_is_its_own_and_nobody_else_s_before_it() {
        let mut taken = TakenSubnets::default();
        let mut given = BTreeSet::new();
        for n in 0..1000 {
            // As after the network before it was removed: its number is free.
            let vni = taken.free_vni(&format!("network {n}").into()).unwrap();
            assert!((INGRESS_VNI + 1..=LAST_VNI).contains(&vni));
            given.insert(vni);
        }
        assert!(given.len() > 990, "{} of 1000", given.len());
        let id = NetworkId::from("one");
        let first = taken.free_vni(&id).unwrap();
        taken.add_vni(first);
        assert_ne!(taken.free_vni(&id), Some(first));
    }

    #[test]
    fn used_up_pools_give_nothing() {
        let cluster = cluster(&["192.168.0.0/25", "192.168.7.0/26"], 26);
        let mut taken = TakenSubnets::default();
        let mut given = Vec::new();
        while let Some(subnet) = taken.free_subnet(Some(&cluster)) {
            taken.add(subnet);
            given.push(subnet.to_string());
        }
        assert_eq!(given, ["192.168.0.0/26", "192.168.0.64/26", "192.168.7.0/26"]);
        assert_eq!(
            TakenSubnets::default()
                .free_subnet(Some(&self::cluster(&["255.255.255.0/24"], 24)))
                .map(|subnet| subnet.to_string()),
            Some("255.255.255.0/24".to_owned())
        );
    }

    proptest! {
        #[test]
        fn what_is_given_overlaps_nothing(had in prop::collection::vec((any::<u32>(), 8..=32u8), 0..40), size in 16..=29u32) {
            let cluster = cluster(&["10.0.0.0/8", "172.16.0.0/12"], size);
            let mut taken = TakenSubnets::default();
            let mut all = Vec::new();
            for (address, prefix) in had {
                let subnet = Subnet::around(Ipv4Addr::from(0x0a00_0000 | (address & 0x003f_ffff)), prefix);
                taken.add(subnet);
                all.push(subnet);
            }
            for _ in 0..20 {
                let Some(subnet) = taken.free_subnet(Some(&cluster)) else { break };
                prop_assert_eq!(u32::from(subnet.prefix()), size);
                prop_assert!(all.iter().all(|other| !other.overlaps(subnet)), "{} {:?}", subnet, all);
                taken.add(subnet);
                all.push(subnet);
            }
        }
    }
}
