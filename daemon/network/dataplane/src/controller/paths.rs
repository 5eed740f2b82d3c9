//! The paths to the other boards: their first hops, and the MTU of those that are narrower than their link.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
};

use model::{
    NodeId,
    network_map::{TUNNEL_PORT, WIREGUARD_PORT},
};

use super::board_network::BoardNetwork;
use crate::{
    Error,
    kernel::{
        Link, Links,
        path_routes::{self, Hop},
    },
};

/// A board that shares a network with this one, and is behind a router.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RoutedPeer {
    /// Its node.
    pub node: NodeId,
    /// Its end of the tunnels.
    pub address: Ipv4Addr,
    /// The UDP ports that the shared networks use.
    pub ports: BTreeSet<u16>,
    /// The MTU of the link that leads to it, in bytes.
    pub link_mtu: u32,
    /// The MTU in force: the link's, unless [`Network::set_path_mtu`](crate::Network::set_path_mtu) has set a smaller one.
    pub mtu: u32,
}

/// What a board knows of its paths.
pub(super) struct Paths {
    /// The measured MTUs, by the other boards' addresses.
    measured: BTreeMap<Ipv4Addr, u32>,
    /// False if the kernel is known to have no routes for them.
    may_have_routes: bool,
    /// The smallest MTU of the links that lead to other boards; none if there are no routes to any.
    pub link_mtu: Option<u32>,
    /// The boards behind routers.
    pub routed: Vec<RoutedPeer>,
}

impl Paths {
    /// Takes over the MTUs that an earlier daemon has left in the kernel.
    pub async fn recover(links: &Links) -> Result<Self, Error> {
        let routes = path_routes::found(links).await?;
        Ok(Self {
            may_have_routes: !routes.is_empty(),
            measured: routes.into_iter().map(|(to, (_, mtu))| (to, mtu)).collect(),
            link_mtu: None,
            routed: Vec::new(),
        })
    }

    /// The largest packet that reaches all other boards unfragmented; none if there are no routes to any.
    pub fn mtu(&self) -> Option<u32> {
        let routed = self.routed.iter().map(|peer| peer.mtu);
        routed.chain(self.link_mtu).min()
    }
}

impl BoardNetwork {
    pub(super) async fn set_path_mtu(&mut self, to: Ipv4Addr, mtu: u32) -> Result<(), Error> {
        self.paths.measured.insert(to, mtu);
        self.adapt_networks().await
    }

    /// Looks up the routes to the other boards, and limits those whose path is narrower than their link.
    pub(super) async fn ensure_paths(&mut self, links: &[Link]) -> Result<(), Error> {
        let peers = self.peers();
        self.paths.measured.retain(|to, _| peers.contains_key(to));
        let (mut link_mtus, mut routed, mut routes) = (Vec::new(), Vec::new(), path_routes::Routes::new());
        for (address, (node, ports)) in peers {
            let Some((hop, link_mtu)) = self.first_hop(address, links).await else {
                continue;
            };
            link_mtus.push(link_mtu);
            if hop.gateway.is_none() {
                continue;
            }
            let measured = self.paths.measured.get(&address).copied();
            let mtu = measured.map_or(link_mtu, |measured| measured.min(link_mtu));
            if mtu < link_mtu {
                routes.insert(address, (hop, mtu));
            }
            routed.push(RoutedPeer {
                node,
                address,
                ports,
                link_mtu,
                mtu,
            });
        }
        (self.paths.link_mtu, self.paths.routed) = (link_mtus.into_iter().min(), routed);
        self.paths.may_have_routes |= !routes.is_empty();
        if self.paths.may_have_routes {
            path_routes::set(&self.links, &routes).await?;
            self.paths.may_have_routes = !routes.is_empty();
        }
        Ok(())
    }

    /// The first hop to an address, and the MTU of its link.
    async fn first_hop(&self, to: Ipv4Addr, links: &[Link]) -> Option<(Hop, u32)> {
        let hop = path_routes::first_hop(&self.links, to).await.ok()??;
        let link = links.iter().find(|link| link.index == hop.link)?;
        Some((hop, link.mtu))
    }

    /// The other boards by their addresses, with the ports of the tunnels to them.
    fn peers(&self) -> BTreeMap<Ipv4Addr, (NodeId, BTreeSet<u16>)> {
        let mut peers = BTreeMap::new();
        for network in &self.desired.network_map().networks {
            let port = if network.encrypted {
                WIREGUARD_PORT
            } else {
                TUNNEL_PORT
            };
            for peer in &network.peers {
                let new = || (peer.node.clone(), BTreeSet::new());
                peers.entry(peer.underlay).or_insert_with(new).1.insert(port);
            }
        }
        peers
    }
}
