//! The board's interfaces to LANs, and the choice of the one for the floating address.

use crate::{Mac, Problem};
use model::{FloatingSetting, Subnet};
use nix::ifaddrs::{InterfaceAddress, getifaddrs};
use nix::net::if_::InterfaceFlags;
use nix::sys::socket::LinkAddr;
use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;

/// The beginnings of the names of containers' links, and of the floating address's own label.
const OF_CONTAINERS: [&str; 4] = ["bramble", "veth", "docker", "br-"];

/// An IPv4 address of the board on an interface that has a carrier and uses ARP.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Link {
    pub(crate) name: String,
    pub(crate) hardware: LinkAddr,
    pub(crate) address: Ipv4Addr,
    /// The subnet of the address.
    pub subnet: Subnet,
    pub(crate) wired: bool,
}

impl Link {
    pub(crate) fn mac(&self) -> Mac {
        Mac(self.hardware.addr().unwrap_or_default())
    }

    /// True if a host on this link can have the address.
    pub(crate) fn fits(&self, address: Ipv4Addr) -> bool {
        self.subnet.contains(address) && ![self.subnet.first(), self.subnet.last()].contains(&address)
    }
}

/// Reads the board's links.
pub fn links() -> Vec<Link> {
    let wanted = InterfaceFlags::IFF_UP | InterfaceFlags::IFF_RUNNING | InterfaceFlags::IFF_BROADCAST;
    let leads_to_lan = |one: &InterfaceAddress| {
        let is_ours = OF_CONTAINERS
            .iter()
            .any(|start| one.interface_name.starts_with(start));
        one.flags.contains(wanted) && !one.flags.contains(InterfaceFlags::IFF_NOARP) && !is_ours
    };
    let all: Vec<InterfaceAddress> = getifaddrs().into_iter().flatten().filter(leads_to_lan).collect();
    let link = |one: &InterfaceAddress| {
        let name = &one.interface_name;
        let address = one.address?.as_sockaddr_in()?.ip();
        let prefix = one.netmask?.as_sockaddr_in()?.ip().to_bits().count_ones();
        let mut same = all.iter().filter(|other| other.interface_name == *name);
        // A radio's interface may be renamed.
        let is_radio =
            name.starts_with("wl") || Path::new("/sys/class/net").join(name).join("phy80211").exists();
        Some(Link {
            name: name.clone(),
            hardware: same.find_map(|other| other.address?.as_link_addr().copied())?,
            address,
            subnet: Subnet::around(address, u8::try_from(prefix).ok()?),
            wired: !is_radio,
        })
    };
    all.iter().filter_map(link).collect()
}

/// The link for the floating address, a wired one if possible. A leased address is in the subnet of the board's `advertised` address.
pub(crate) fn choose(links: &[Link], setting: FloatingSetting, advertised: IpAddr) -> Result<&Link, Problem> {
    let best = |fits: &dyn Fn(&Link) -> bool| {
        links
            .iter()
            .filter(|link| fits(link))
            .min_by_key(|link| !link.wired)
    };
    match setting {
        FloatingSetting::Fixed(address) if links.iter().any(|link| link.address == address) => {
            Err(Problem::Own(address))
        }
        FloatingSetting::Fixed(address) if !links.is_empty() => {
            best(&|link| link.fits(address)).ok_or_else(|| {
                let mut subnets: Vec<Subnet> = links.iter().map(|link| link.subnet).collect();
                subnets.dedup();
                Problem::OtherSubnet(address, subnets)
            })
        }
        FloatingSetting::Fixed(_) => Err(Problem::NoLink),
        FloatingSetting::Dhcp => {
            let is_routable = |link: &Link| !link.address.is_link_local();
            let is_advertised =
                |link: &Link| matches!(advertised, IpAddr::V4(own) if link.subnet.contains(own));
            best(&|link| is_routable(link) && is_advertised(link))
                .or_else(|| best(&is_routable))
                .ok_or(Problem::NoLink)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn link(name: &str, address: &str) -> Link {
        let address = address.parse().unwrap();
        let mut all = getifaddrs().unwrap();
        Link {
            name: name.to_owned(),
            hardware: all.find_map(|one| one.address?.as_link_addr().copied()).unwrap(),
            address,
            subnet: Subnet::around(address, 24),
            wired: name != "wlan0",
        }
    }

    #[test]
    fn wired_link_of_the_right_subnet_is_chosen() {
        let links = [
            link("eth1", "10.1.0.2"),
            link("wlan0", "10.0.0.3"),
            link("eth0", "10.0.0.2"),
        ];
        let chosen = |links: &[Link], setting: &str| {
            let setting = FloatingSetting::parse(setting).unwrap();
            let chosen = choose(links, setting, [10, 0, 0, 3].into());
            chosen.map_or_else(|problem| problem.message(), |link| link.name.clone())
        };
        for (links, setting, expected) in [
            (&links[..], "10.0.0.50", "eth0"),
            (&links[..], "dhcp", "eth0"),
            (&links[..2], "10.0.0.50", "wlan0"),
            (&links[..1], "dhcp", "eth1"),
            (&links[..], "10.2.0.50", "subnet (10.1.0.0/24, 10.0.0.0/24)"),
            (&links[..], "10.0.0.255", "not a host address"),
            (&links[..], "10.0.0.3", "own address"),
            (&links[..0], "10.0.0.50", "no Ethernet"),
        ] {
            let chosen = chosen(links, setting);
            assert!(chosen.contains(expected), "{setting}: {chosen}");
        }
    }
}
