//! The rules that turn checks of a path into its MTU and its conditions. Pure.

use dataplane::RoutedPeer;
use dataplane::probes::{MAX_SIZE, MIN_SIZE, Probe};
use model::network_map::TUNNEL_PORT;
use model::{Condition, ConditionKind, first_names};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// The sizes that are tried, in bytes: the MTUs of common tunnels. A path between two of them gets the smaller one.
const SIZES: [u16; 18] = [
    MAX_SIZE, 4000, 1500, 1492, 1480, 1460, 1440, 1420, 1400, 1380, 1360, 1340, 1320, 1300, 1280, 1200, 1000,
    MIN_SIZE,
];
/// The checks in a row that lower an MTU. Random loss does not hit only the large probes of so many.
const CHECKS_TO_LOWER: usize = 4;
/// The checks in a row that raise an MTU. Many, so that a path that alternates between two links keeps the smaller MTU.
const CHECKS_TO_RAISE: usize = 20;
/// A port counts as blocked once it has failed so many checks in a row, and for so long.
const CHECKS_TO_REPORT: u32 = 3;
const TIME_TO_REPORT: Duration = Duration::from_secs(10);

/// The result of one check.
#[derive(Clone, Debug)]
pub(super) enum Outcome {
    /// The board may be off or slow.
    Unknown,
    /// The board is in contact with the leader, but this board can't connect to its cluster port.
    Closed(u16),
    /// The board has accepted a connection.
    Connected {
        /// None if it is not certain that the probes were sent, and could be received.
        arrived: Option<BTreeSet<Probe>>,
        /// The ports of replicated volumes at which nothing answers.
        silent_volumes: Vec<u16>,
    },
}

/// A port in use between two boards.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Port {
    /// TCP, to the other board.
    Cluster(u16),
    /// UDP, from the other board.
    Tunnel(u16),
    /// TCP, to the other board.
    Volume(u16),
}

/// Consecutive checks in which a port has failed.
#[derive(Clone, Copy, Debug)]
struct Failures {
    count: u32,
    first: Instant,
    last: Instant,
}

impl Failures {
    fn is_confirmed(&self) -> bool {
        self.count >= CHECKS_TO_REPORT && self.last - self.first >= TIME_TO_REPORT
    }
}

/// The latest checks of one path.
#[derive(Debug, Default)]
pub(super) struct Evidence {
    /// The largest probe of each of the last checks, while these are all below or all above the MTU in force.
    largest: Vec<u32>,
    failing: BTreeMap<Port, Failures>,
}

impl Evidence {
    /// The probes for the next check, each twice. While the MTU in force fits, they only try that MTU and the next larger size.
    pub fn probes(&self, peer: &RoutedPeer) -> Vec<Probe> {
        let (current, link) = (size(peer.mtu), size(peer.link_mtu));
        let possible = SIZES.into_iter().filter(|size| *size < link);
        let mut sizes: BTreeSet<u16> = possible.chain([link]).collect();
        if self.largest.is_empty() {
            let next = sizes.iter().copied().find(|size| *size > current);
            sizes = next.into_iter().chain([current]).collect();
        }
        // The largest first: a full queue drops the end of a burst.
        let sizes = sizes.iter().copied().rev().filter(|size| *size > MIN_SIZE);
        let measuring = peer.ports.first().into_iter();
        let measuring = measuring.flat_map(|&port| sizes.clone().map(move |size| Probe { port, size }));
        let smallest = peer.ports.iter().map(|&port| Probe { port, size: MIN_SIZE });
        measuring.chain(smallest).collect::<Vec<_>>().repeat(2)
    }

    /// Adds a check. Returns the path's new MTU, once enough checks agree.
    pub fn add(&mut self, peer: &RoutedPeer, outcome: &Outcome, now: Instant) -> Option<u32> {
        let (failed, arrived) = match outcome {
            Outcome::Unknown => (Vec::new(), None),
            Outcome::Closed(port) => (vec![Port::Cluster(*port)], None),
            Outcome::Connected {
                arrived,
                silent_volumes,
            } => {
                let is_lost = |port: &u16| {
                    let arrived = arrived.as_ref();
                    arrived.is_some_and(|arrived| arrived.iter().all(|probe| probe.port != *port))
                };
                let tunnels = peer.ports.iter().copied().filter(is_lost).map(Port::Tunnel);
                let volumes = silent_volumes.iter().copied().map(Port::Volume);
                (tunnels.chain(volumes).collect(), arrived.as_ref())
            }
        };
        // A confirmed finding outlasts checks that could not test its port.
        let is_tested = |port: &Port| match port {
            Port::Cluster(_) => !matches!(outcome, Outcome::Unknown),
            Port::Tunnel(_) => arrived.is_some(),
            Port::Volume(_) => matches!(outcome, Outcome::Connected { .. }),
        };
        self.failing
            .retain(|port, failures| failed.contains(port) || failures.is_confirmed() && !is_tested(port));
        for port in failed {
            let failures = self.failing.entry(port).or_insert(Failures {
                count: 0,
                first: now,
                last: now,
            });
            (failures.count, failures.last) = (failures.count.saturating_add(1), now);
        }
        let measuring = arrived.into_iter().flatten();
        let measuring = measuring.filter(|probe| peer.ports.first() == Some(&probe.port));
        self.add_largest(peer, measuring.map(|probe| probe.size).max())
    }

    fn add_largest(&mut self, peer: &RoutedPeer, largest: Option<u16>) -> Option<u32> {
        let Some(largest) = largest
            .filter(|largest| *largest != size(peer.mtu))
            .map(u32::from)
        else {
            self.largest.clear();
            return None;
        };
        let is_lower = largest < peer.mtu;
        self.largest.retain(|earlier| (*earlier < peer.mtu) == is_lower);
        self.largest.push(largest);
        if self.largest.len()
            < if is_lower {
                CHECKS_TO_LOWER
            } else {
                CHECKS_TO_RAISE
            }
        {
            return None;
        }
        // The first check has tried only a few sizes. Of the others, the result that is closest to the MTU in force counts.
        let measured = self.largest.drain(..).skip(1);
        measured.min_by_key(|size| size.abs_diff(peer.mtu))
    }

    /// True while traffic may be lost for a reason that more checks must confirm.
    pub fn is_urgent(&self, peer: &RoutedPeer) -> bool {
        self.largest.iter().any(|size| *size < peer.mtu)
            || self.failing.values().any(|failures| !failures.is_confirmed())
    }

    /// The blocked ports between the boards with these names.
    pub fn conditions(&self, own: &str, other: &str) -> Vec<Condition> {
        let blocked = self
            .failing
            .iter()
            .filter(|(_, failures)| failures.is_confirmed());
        let condition = |(port, _): (&Port, _)| {
            let (to, from) = (format!("from {own} to {other}"), format!("from {other} to {own}"));
            let (number, protocol, direction, effect) = match *port {
                Port::Cluster(port) => (port, "tcp", to, "requests, images and volumes don't get through"),
                Port::Tunnel(TUNNEL_PORT) => (
                    TUNNEL_PORT,
                    "udp",
                    from,
                    "overlay networks and published ports fail",
                ),
                Port::Tunnel(port) => (port, "udp", from, "encrypted networks fail"),
                Port::Volume(port) => (port, "tcp", to, "the copies of a replicated volume can't connect"),
            };
            let message = format!("port {number}/{protocol} is blocked {direction}, so {effect}");
            Condition::new(ConditionKind::PortBlocked, message).advise(
                "open the port in the firewall between these boards, and check that no NAT is between them",
            )
        };
        blocked.map(condition).collect()
    }
}

/// The size of the probe for an MTU.
fn size(mtu: u32) -> u16 {
    u16::try_from(mtu).unwrap_or(MAX_SIZE).clamp(MIN_SIZE, MAX_SIZE)
}

/// The hint that mDNS names don't reach these boards' subnets. `cluster` is the name on the card.
pub(super) fn local_names(cluster: Option<&str>, routed: &[String]) -> Option<Condition> {
    let cluster = cluster
        .map(|name| format!("{name}.local and "))
        .unwrap_or_default();
    let message = format!(
        "{cluster}the boards' .local names don't cross the router between this board and {}",
        first_names(routed)
    );
    let advice = "from other subnets, use a board's address or a name in your DNS server";
    (!routed.is_empty()).then(|| Condition::new(ConditionKind::LocalNames, message).advise(advice))
}

#[cfg(test)]
#[path = "evidence_tests.rs"]
mod tests;
