//! The board's surroundings, which it reaches by itself: the subnets of its own links, those that it has routes to, its routers and name servers. No
//! network of the cluster may lie over them, or the board would look for them there.

use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr},
    path::{Path, PathBuf},
};

use dns::of_resolv_conf;
use model::Subnet;
use netstate::{gateway, overlay::network_of, wireguard::DEVICE};

/// Of the namespace that the calling thread is in.
const ROUTES: &str = "/proc/thread-self/net/route";
/// The file in which systemd-resolved lists the servers that it asks; `resolv.conf` names itself then.
const RESOLVED: &str = "/run/systemd/resolve/resolv.conf";
/// A route to the world is none to a LAN, whichever way it is written (VPNs take `0.0.0.0/1` and `128.0.0.0/1`).
const MIN_PREFIX: u8 = 8;
/// The most subnets that are reported: single addresses come first, then the widest.
const MAX_SUBNETS: usize = 64;

/// The places where the LAN's subnets are found.
#[derive(Clone, Debug)]
pub(crate) struct Lan {
    /// The board's own bridge, which is none of it.
    pub bridge: String,
    /// Names its servers.
    pub resolv_conf: PathBuf,
}

impl Lan {
    /// As of now, sorted. What can't be read is left out: it will be asked for again.
    pub async fn read(&self) -> Vec<Subnet> {
        let routes = tokio::fs::read_to_string(ROUTES).await.unwrap_or_else(|error| {
            tracing::debug!(%error, "reading the board's routes failed");
            String::new()
        });
        let mut servers = of_resolv_conf(&self.resolv_conf).await;
        servers.extend(of_resolv_conf(Path::new(RESOLVED)).await);
        let servers = servers.iter().filter_map(|server| match server.ip() {
            IpAddr::V4(address) if !address.is_loopback() => Some(address),
            _ => None,
        });
        let ours = |link: &str| {
            [self.bridge.as_str(), DEVICE, gateway::LINK].contains(&link) || network_of(link).is_some()
        };
        around(&routes, servers, ours)
    }
}

/// True if a network's addresses belong to the LAN on this board. In a wider LAN they do if other boards were looked for at some of
/// them in vain: a cluster may have no other addresses than those of its LAN (10.0.0.0/8, say), and uses the free ones.
pub(crate) fn belongs_to_lan(network: Subnet, lan: &[Subnet], unreached: &BTreeSet<Ipv4Addr>) -> bool {
    // Single addresses are those of routers and name servers.
    let mut subnets = lan.iter().filter(|subnet| subnet.prefix() < 32);
    let hidden = || unreached.iter().any(|address| network.contains(*address));
    subnets.any(|subnet| network.holds(*subnet) || subnet.holds(network) && hidden())
}

/// The subnets around a board with these routes (in the form of `/proc/net/route`) and name servers.
fn around(routes: &str, servers: impl Iterator<Item = Ipv4Addr>, ours: impl Fn(&str) -> bool) -> Vec<Subnet> {
    let routes: Vec<Route<'_>> = routes
        .lines()
        .filter_map(Route::parse)
        .filter(|route| !ours(route.link))
        .collect();
    let routers = routes.iter().map(|route| route.router);
    let single = routers.filter(|router| !router.is_unspecified()).chain(servers);
    let single: BTreeSet<Subnet> = single.map(|address| Subnet::around(address, 32)).collect();
    let mut wide: Vec<Subnet> = routes
        .iter()
        .map(|route| route.to)
        .filter(|to| to.prefix() >= MIN_PREFIX)
        .collect();
    wide.sort_by_key(|subnet| (subnet.prefix(), *subnet));
    wide.dedup();
    let reported: BTreeSet<Subnet> = single.into_iter().chain(wide).take(MAX_SUBNETS).collect();
    reported.into_iter().collect()
}

/// A line of `/proc/net/route`.
struct Route<'a> {
    link: &'a str,
    to: Subnet,
    /// Unspecified if there is none between.
    router: Ipv4Addr,
}

impl<'a> Route<'a> {
    /// None for the heading, and for routes that lead nowhere.
    fn parse(line: &'a str) -> Option<Self> {
        const REJECTS: u32 = 0x0200;
        let words: Vec<&str> = line.split_whitespace().collect();
        let [link, to, router, flags, _, _, _, mask, ..] = words.as_slice() else {
            return None;
        };
        // Addresses are printed as the numbers that their four bytes are in memory.
        let number = |hex: &str| u32::from_str_radix(hex, 16).ok();
        let address = |hex: &str| Some(Ipv4Addr::from(number(hex)?.to_ne_bytes()));
        let prefix = u8::try_from(number(mask)?.count_ones()).ok()?;
        (number(flags)? & REJECTS == 0).then_some(Self {
            link,
            to: Subnet::around(address(to)?, prefix),
            router: address(router)?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(link: &str, to: [u8; 4], router: [u8; 4], flags: u32, mask: [u8; 4]) -> String {
        let hex = |address| format!("{:08X}", u32::from_ne_bytes(address));
        let (to, router, mask) = (hex(to), hex(router), hex(mask));
        format!("{link}\t{to}\t{router}\t{flags:04X}\t0\t0\t0\t{mask}\t0\t0\t0\n")
    }

    #[test]
    fn a_board_tells_of_all_that_it_reaches_without_the_cluster() {
        const NONE: [u8; 4] = [0; 4];
        let wide = [255, 255, 255, 0];
        let routes = [
            "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n"
                .to_owned(),
            line("eth0", NONE, [10, 0, 20, 1], 3, NONE),
            line("tun0", [128, 0, 0, 0], NONE, 1, [128, 0, 0, 0]),
            line("eth0", [10, 0, 20, 0], NONE, 1, wide),
            line("wlan0", [10, 0, 20, 0], NONE, 1, wide),
            line("eth0", [10, 0, 0, 0], [10, 0, 20, 2], 3, wide),
            line("*", [10, 0, 30, 0], NONE, 0x0201, wide),
            line("bramble0", [172, 30, 0, 0], NONE, 1, [255, 255, 0, 0]),
            line("bramble-001000", [10, 0, 1, 0], NONE, 1, wide),
        ]
        .concat();
        let ours = |link: &str| link == "bramble0" || network_of(link).is_some();
        let servers = [Ipv4Addr::new(10, 0, 0, 53)];
        let around = around(&routes, servers.into_iter(), ours);
        let found: Vec<String> = around.iter().map(ToString::to_string).collect();
        assert_eq!(
            found,
            [
                "10.0.0.0/24",
                "10.0.0.53/32",
                "10.0.20.0/24",
                "10.0.20.1/32",
                "10.0.20.2/32"
            ]
        );
    }

    #[test]
    fn a_lan_has_its_own_addresses_and_in_a_wider_one_those_of_other_boards() {
        let unreached = ["10.0.0.7", "192.168.0.7"].map(|text| text.parse().unwrap());
        for (lan, network, alone, expected) in [
            ("10.0.0.0/24", "10.0.0.0/24", true, true),
            ("10.0.0.128/25", "10.0.0.0/24", true, true),
            ("10.0.1.0/24", "10.0.0.0/24", false, false),
            ("10.0.0.1/32", "10.0.0.0/24", false, false),
            ("10.0.0.0/16", "10.0.0.0/24", false, true),
            ("10.0.0.0/8", "10.0.1.0/24", false, false),
            ("192.168.0.0/24", "10.0.0.0/24", false, false),
        ] {
            let (lan, network) = ([lan.parse().unwrap()], network.parse().unwrap());
            assert_eq!(
                belongs_to_lan(network, &lan, &BTreeSet::new()),
                alone,
                "{lan:?} {network}"
            );
            assert_eq!(
                belongs_to_lan(network, &lan, &unreached.into()),
                expected,
                "{lan:?} {network}"
            );
        }
    }

    #[test]
    fn not_without_end() {
        let routes: String = (0..=255)
            .map(|n| line("eth0", [10, n, 0, 0], [10, 0, 0, 1], 3, [255, 255, 0, 0]))
            .collect();
        let around = around(&routes, std::iter::empty(), |_| false);
        assert_eq!(around.len(), MAX_SUBNETS);
        assert!(around.contains(&Subnet::around(Ipv4Addr::new(10, 0, 0, 1), 32)));
    }
}
