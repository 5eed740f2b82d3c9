//! Recognizes the connections of tunnels and named proxies, whose clients count as the internet.
//!
//! A tunnel shares its board's address with other containers and programs. The board's packet filter knows the sender of each connection, and
//! vouches for all other senders by giving them one of the [`VOUCHED_PORTS`]. A connection without such a port counts as the tunnel's.

use super::AddressList;
use crate::{BOARD_SUBNET, NodeId, TaskId};
use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::RangeInclusive;

/// The label of a service that passes requests from the internet on to routes.
pub const TUNNEL_LABEL: &str = "bramble.tunnel";
/// The source ports of connections that come from a tunnel's board, but not from the tunnel. They are above Linux's ephemeral ports.
pub const VOUCHED_PORTS: RangeInclusive<u16> = 61000..=65535;

/// The proxies before the cluster's own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TrustedProxies {
    /// The setting `trusted_proxies`.
    pub named: AddressList,
    /// The cluster's own addresses, while a service is a tunnel. Any program there may relay the tunnel's requests.
    #[serde(rename = "tunnels")]
    pub relays: AddressList,
    /// The tunnels' tasks, from their assignment to their end.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub tasks: Vec<TunnelTask>,
}

/// The place from which a tunnel's task connects.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct TunnelTask {
    /// The task that owns the network namespace: see [`crate::Task::sandbox`].
    pub sandbox: TaskId,
    /// The task's node.
    pub node: NodeId,
    /// That node's address.
    pub board: Option<Ipv4Addr>,
    /// True in the network map of that node.
    pub is_local: bool,
    /// True with `--network host`.
    pub is_on_host: bool,
    /// The task's own addresses in macvlan and ipvlan networks.
    pub lan_addresses: Vec<IpAddr>,
}

impl TrustedProxies {
    /// True in a cluster without such proxies.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// True if a connection to this board's address `local` may be a tunnel's or a named proxy's. Both addresses must be canonical.
    pub fn is_proxy(&self, peer: SocketAddr, local: IpAddr) -> bool {
        self.named.contains(peer.ip()) || self.is_tunnel(peer, local)
    }

    /// The same for the web page. A named subnet that contains the board itself is ignored: its owner must not lose the page.
    pub fn is_proxy_to_page(&self, peer: SocketAddr, local: IpAddr) -> bool {
        let is_lan = |entry: &IpNet| entry.contains(&local) && *entry != IpNet::from(local);
        let mut named = self.named.0.iter();
        named.any(|entry| entry.contains(&peer.ip()) && !is_lan(entry)) || self.is_tunnel(peer, local)
    }

    fn is_tunnel(&self, peer: SocketAddr, local: IpAddr) -> bool {
        let is_vouched = VOUCHED_PORTS.contains(&peer.port());
        self.tasks.iter().any(|task| {
            task.lan_addresses.contains(&peer.ip()) || !is_vouched && task.may_use(peer.ip(), local)
        })
    }
}

impl TunnelTask {
    /// True if the task's connections to `local` may come from this address.
    fn may_use(&self, peer: IpAddr, local: IpAddr) -> bool {
        let is_from_its_network = match self.is_on_host {
            true => local.is_loopback() || peer.is_loopback() || peer == local,
            false => matches!(peer, IpAddr::V4(peer) if BOARD_SUBNET.contains(peer)),
        };
        self.board.map(IpAddr::V4) == Some(peer) || self.is_local && is_from_its_network
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connection_from_a_tunnels_place_is_the_tunnels_unless_its_board_vouches() {
        // The tunnel is on another board, in a container of this board, or in this board's own network.
        let places = [(false, true), (true, false), (true, true)];
        for (peer, local, expected) in [
            ("10.0.0.11:40000", "10.0.0.50", [true, true, true]),
            ("10.0.0.11:61000", "10.0.0.50", [false, false, false]),
            ("10.0.0.99:61000", "10.0.0.50", [true, true, true]),
            ("10.0.0.7:40000", "10.0.0.50", [false, false, false]),
            ("172.29.83.2:40000", "172.29.83.1", [false, false, false]),
            ("172.30.0.2:40000", "172.30.0.1", [false, true, false]),
            ("172.30.0.3:61000", "172.30.0.1", [false, false, false]),
            ("10.0.0.50:40000", "127.0.0.1", [false, false, true]),
            ("127.0.0.1:61000", "127.0.0.1", [false, false, false]),
            ("[fd00::11]:40000", "::1", [false, false, true]),
            ("[fd00::11]:40000", "fd00::11", [false, false, true]),
        ] {
            let found = places.map(|(is_local, is_on_host)| {
                let task = TunnelTask {
                    board: Some(Ipv4Addr::new(10, 0, 0, 11)),
                    is_local,
                    is_on_host,
                    lan_addresses: vec![Ipv4Addr::new(10, 0, 0, 99).into()],
                    ..TunnelTask::default()
                };
                let proxies = TrustedProxies {
                    tasks: vec![task],
                    ..TrustedProxies::default()
                };
                proxies.is_proxy(peer.parse().unwrap(), local.parse().unwrap())
            });
            assert_eq!(found, expected, "{peer} to {local}");
        }
    }

    #[test]
    fn a_stored_subnet_of_the_whole_lan_leaves_the_page_open() {
        for (named, expected) in [("10.0.0.7", true), ("10.0.0.0/24", false), ("0.0.0.0/0", false)] {
            let proxies = TrustedProxies {
                named: named.parse().unwrap(),
                ..TrustedProxies::default()
            };
            let found = proxies.is_proxy_to_page("10.0.0.7:1".parse().unwrap(), "10.0.0.11".parse().unwrap());
            assert_eq!(found, expected, "{named}");
        }
    }
}
