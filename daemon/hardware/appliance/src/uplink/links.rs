//! The board's physical network interfaces, as the kernel shows them.

use crate::board::Files;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;
use tokio::time::Instant;

/// An interface that has had packets to send for so long, and has sent none, is stalled.
const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// A physical interface.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Link {
    pub name: String,
    pub is_wireless: bool,
    /// True if a cable is plugged in, or the radio has joined a network.
    pub has_carrier: bool,
    pub reach: Reach,
    /// The number of packets sent so far, if more are waiting in the hardware's queue.
    pub sent_while_busy: Option<u64>,
    /// Set by [`Stalls::mark`].
    pub is_stalled: bool,
}

/// How far an interface's best address reaches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Reach {
    /// No address but IPv6's link-local one, which every interface has.
    #[default]
    None,
    /// An address in 169.254.0.0/16, which the board takes when no DHCP server answers.
    LinkLocal,
    Routable,
}

impl Reach {
    fn of(address: IpAddr) -> Self {
        match address {
            IpAddr::V6(address) if address.is_unicast_link_local() => Self::None,
            IpAddr::V4(address) if address.is_link_local() => Self::LinkLocal,
            _ => Self::Routable,
        }
    }
}

/// All addresses of the board, with their interfaces' names; none if the kernel does not answer.
pub(crate) fn addresses() -> Option<Vec<(String, IpAddr)>> {
    let with_name = |interface: nix::ifaddrs::InterfaceAddress| {
        let address = interface.address?;
        let v4 = address.as_sockaddr_in().map(|address| address.ip().into());
        let v6 = address.as_sockaddr_in6().map(|address| address.ip().into());
        Some((interface.interface_name, v4.or(v6)?))
    };
    Some(nix::ifaddrs::getifaddrs().ok()?.filter_map(with_name).collect())
}

/// The physical ones of the interfaces. Their names come from the kernel's folder and from `addresses`, because a board with hundreds of
/// containers has more interfaces than [`Files::names`] lists.
pub(crate) fn read(files: &Files, addresses: &[(String, IpAddr)]) -> Vec<Link> {
    let listed = files.names("sys/class/net").into_iter();
    let mut reaches: BTreeMap<String, Reach> = listed.map(|name| (name, Reach::None)).collect();
    for (name, address) in addresses {
        let reach = reaches.entry(name.clone()).or_default();
        *reach = Reach::of(*address).max(*reach);
    }
    let link = |(name, reach): (String, Reach)| {
        let path = |file: &str| format!("sys/class/net/{name}/{file}");
        let number = |file: &str| files.number::<u64>(&path(file));
        files.exists(&path("device")).then(|| Link {
            name: name.clone(),
            is_wireless: files.exists(&path("phy80211")),
            // A radio has a carrier, but is dormant, while its handshake runs.
            has_carrier: number("carrier") == Some(1)
                && files.text(&path("operstate")).as_deref() != Some("dormant"),
            reach,
            sent_while_busy: number("queues/tx-0/byte_queue_limits/inflight")
                .filter(|bytes| *bytes > 0)
                .and_then(|_| number("statistics/tx_packets")),
            is_stalled: false,
        })
    };
    reaches.into_iter().filter_map(link).collect()
}

/// Detects interfaces that have stopped sending. A Pi 5's Ethernet can stall so, and its kernel logs nothing (raspberrypi/linux issue 7339).
#[derive(Debug, Default)]
pub(super) struct Stalls {
    /// By interface: the number of packets sent, and since when more have been waiting behind that number.
    waiting: BTreeMap<String, (u64, Instant)>,
}

impl Stalls {
    pub fn mark(&mut self, links: &mut [Link], now: Instant) {
        let before = std::mem::take(&mut self.waiting);
        for link in links {
            let Some(sent) = link.sent_while_busy else {
                continue;
            };
            let unchanged = before.get(&link.name).filter(|(known, _)| *known == sent);
            let since = unchanged.map_or(now, |(_, since)| *since);
            link.is_stalled = now.duration_since(since) >= STALL_TIMEOUT;
            self.waiting.insert(link.name.clone(), (sent, since));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_physical_interfaces_count_with_their_best_address() {
        let root = tempfile::tempdir().unwrap();
        for (file, text) in [
            ("eth0/device", ""),
            ("eth0/carrier", "1\n"),
            ("wlan0/device", ""),
            ("wlan0/phy80211", ""),
            ("wlan0/carrier", "1\n"),
            ("wlan0/operstate", "dormant\n"),
            ("veth1/carrier", "1\n"),
        ] {
            let path = root.path().join("sys/class/net").join(file);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        let addresses = [
            ("eth0", "169.254.3.4"),
            ("eth0", "fe80::1"),
            ("wlan0", "fe80::2"),
            ("veth1", "10.0.0.1"),
        ];
        let addresses = addresses.map(|(name, address)| (name.to_owned(), address.parse().unwrap()));
        let links = read(&Files::below(root.path()), &addresses);
        let seen: Vec<_> = links
            .iter()
            .map(|link| (link.name.as_str(), link.is_wireless, link.has_carrier, link.reach))
            .collect();
        assert_eq!(
            seen,
            [
                ("eth0", false, true, Reach::LinkLocal),
                ("wlan0", true, false, Reach::None)
            ]
        );
    }

    #[test]
    fn an_interface_is_stalled_only_if_packets_wait_and_none_leaves() {
        let (mut stalls, start) = (Stalls::default(), Instant::now());
        for (second, sent_while_busy, is_stalled) in [
            (0, Some(5), false),
            (100, Some(6), false),
            (159, Some(6), false),
            (160, Some(6), true),
            (170, None, false),
            (300, Some(6), false),
        ] {
            let mut links = [Link {
                sent_while_busy,
                ..Link::default()
            }];
            stalls.mark(&mut links, start + Duration::from_secs(second));
            assert_eq!(links[0].is_stalled, is_stalled, "{second}");
        }
    }
}
