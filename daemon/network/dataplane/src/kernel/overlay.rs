//! One overlay network's bridge and tunnel.

use std::net::Ipv4Addr;

use model::DualStack;
use netstate::{
    Mac,
    overlay::{OverlayLinks, bridge_name, fragmenting_port_name, tunnel_name},
};
use nix::libc;
use rtnetlink::{LinkBridgePort, LinkMacVlan, LinkUnspec, LinkVxlan, packet_route::link::MacVlanMode};

use super::{
    Link, Links, UnderlyingDevice, bridge,
    link::Tunnel,
    links::{Addresses, allow, is, refused},
};
use crate::Error;

/// The desired links of a network.
#[derive(Debug, Clone, Copy)]
pub struct Plan {
    /// Its number.
    pub vni: u32,
    /// The board's own address in it.
    pub address: Ipv4Addr,
    /// Length of its subnet's prefix, in bits.
    pub prefix: u8,
    /// False if the board's LAN has these addresses: the bridge has none then, and the board no route to the network.
    pub routed: bool,
    /// Its MTU, in bytes.
    pub mtu: u32,
    /// True if such a packet is too large for the underlay, and must cross it in fragments.
    pub fragments: bool,
    /// The IPv6 addresses of its tasks, if it carries IPv6.
    pub dual_stack: Option<DualStack>,
    /// The board's own loopback addresses may be translated to addresses in it.
    pub from_loopback: bool,
    /// The device that all of it goes through on its way to other boards; none if it goes in the clear.
    pub within: Option<UnderlyingDevice>,
}

/// True if a network's links are still as [`ensure`] left them. With hundreds of tasks and dozens of networks, querying all the others
/// would dominate the cost of one change.
pub fn stands(plan: &Plan, overlay_links: &OverlayLinks, links: &[Link], addresses: &Addresses) -> bool {
    let link = |index| {
        let link = links.iter().find(|link| link.index == index);
        link.filter(|link| link.up && link.group == 0 && link.mtu == plan.mtu)
    };
    let bridge = link(overlay_links.bridge).is_some_and(|link| {
        link.is_bridge && link.name == bridge_name(plan.vni) && link.mac == Some(Mac::of(plan.address))
    });
    let tunnel = link(overlay_links.tunnel)
        .is_some_and(|link| link.tunnel == Some(tunnel(plan)) && link.name == tunnel_name(plan.vni));
    let port = link(overlay_links.port).is_some_and(|link| {
        link.bridge == Some(overlay_links.bridge) && link.tunnel.is_none() == plan.fragments
    });
    let desired = plan.routed.then_some((plan.address, plan.prefix));
    let addressed = addresses
        .get(&overlay_links.bridge)
        .into_iter()
        .flatten()
        .eq(&desired);
    bridge && tunnel && port && addressed && overlay_links.dual_stack == plan.dual_stack
}

/// Makes bridge and tunnel, or what is missing of them. The second answer is true if something was.
///
/// # Errors
/// [`Error::Kernel`] with the step that failed, or if the bridge's name is that of another kind of link.
pub async fn ensure(board: &Links, plan: &Plan, found: &[Link]) -> Result<(OverlayLinks, bool), Error> {
    let name = bridge_name(plan.vni);
    let before = found.iter().find(|link| link.name == name && link.is_bridge);
    let (index, changed) = ensure_bridge(board, plan, &name, before).await?;
    let (tunnel, mended) = ensure_tunnel(board, plan, found).await?;
    let overlay_links = OverlayLinks {
        bridge: index,
        tunnel: tunnel.index,
        port: ensure_port(board, plan, &tunnel, index).await?,
        mtu: plan.mtu,
        dual_stack: plan.dual_stack,
        has_twins: false,
    };
    Ok((overlay_links, changed || mended))
}

fn tunnel(plan: &Plan) -> Tunnel {
    Tunnel {
        vni: plan.vni,
        port: model::network_map::TUNNEL_PORT,
        learning: false,
        within: plan.within,
    }
}

async fn ensure_bridge(
    board: &Links,
    plan: &Plan,
    name: &str,
    before: Option<&Link>,
) -> Result<(u32, bool), Error> {
    let link = bridge::ensure_link(board, name, Mac::of(plan.address)).await?;
    if plan.routed {
        board.set_address(link.index, plan.address, plan.prefix).await?;
    } else {
        board.remove_addresses(link.index, None).await?;
    }
    if plan.from_loopback {
        bridge::allow_loopback(name).await?;
    }
    if plan.dual_stack.is_some() {
        bridge::allow_ipv6(name).await?;
    }
    let changed = link.mtu != plan.mtu || before.is_none_or(|before| before.index != link.index);
    // Set it before the ports: a bridge whose MTU was never set takes the smallest of its ports.
    board.ensure_mtu(&link, plan.mtu).await?;
    Ok((link.index, changed))
}

/// Makes the tunnel, not yet connected to the bridge. The second answer is true if the tunnel is new.
async fn ensure_tunnel(board: &Links, plan: &Plan, found: &[Link]) -> Result<(Link, bool), Error> {
    let name = tunnel_name(plan.vni);
    let before = found.iter().find(|link| link.name == name);
    if let Some(link) = before.filter(|link| link.tunnel == Some(tunnel(plan))) {
        board.ensure_mtu(link, plan.mtu).await?;
        board.ensure_up(link).await?;
        return Ok((link.clone(), false));
    }
    board.remove(&name).await?;
    board.add_tunnel(&name, plan).await?;
    let link = board
        .find(&name)
        .await?
        .ok_or_else(|| refused("creating tunnel", &name, "the new link is missing"))?;
    Ok((link, true))
}

/// Connects a tunnel to its bridge. Returns the number of the bridge's port.
///
/// A tunnel that is a bridge's port rejects packets with "don't fragment" that the underlay can't carry whole, and the packet filter
/// may not clear that flag. Below a macvlan link the tunnel is no port, and fragments its own UDP packets instead.
async fn ensure_port(board: &Links, plan: &Plan, tunnel: &Link, bridge: u32) -> Result<u32, Error> {
    let name = fragmenting_port_name(plan.vni);
    let mut macvlan = None;
    if plan.fragments {
        board.add_fragmenting_port(&name, tunnel.index).await?;
        macvlan = board.find(&name).await?;
    } else {
        board.remove(&name).await?;
    }
    let port = macvlan.as_ref().unwrap_or(tunnel);
    board.ensure_mtu(port, plan.mtu).await?;
    board.ensure_joined(port, bridge).await?;
    board.guard_tunnel(port.index).await?;
    Ok(port.index)
}

impl Links {
    async fn add_tunnel(&self, name: &str, plan: &Plan) -> Result<(), Error> {
        let mut tunnel = LinkVxlan::new(name, plan.vni)
            .port(model::network_map::TUNNEL_PORT)
            .learning(false)
            .mtu(plan.mtu)
            .up();
        if let Some(within) = plan.within {
            tunnel = tunnel.dev(within.device).local6(within.address);
        }
        let message = tunnel.build();
        allow(self.0.link().add(message).execute().await, libc::EEXIST)
            .map_err(Error::kernel("creating tunnel", name))
    }

    /// Makes a link that takes all frames of a tunnel, unless it exists. A kernel without macvlan makes none, and that is no error: the
    /// network works without, but for its largest packets.
    async fn add_fragmenting_port(&self, name: &str, tunnel: u32) -> Result<(), Error> {
        let add = || {
            let message = LinkMacVlan::new(name, tunnel, MacVlanMode::Passthrough).build();
            self.0.link().add(message).execute()
        };
        let mut added = add().await;
        if added.as_ref().is_err_and(|error| is(error, libc::EBUSY)) {
            let message = LinkUnspec::new_with_index(tunnel).nocontroller().build();
            self.change(message, "removing port from bridge", tunnel).await?;
            added = add().await;
        }
        allow(allow(added, libc::EEXIST), libc::EOPNOTSUPP).map_err(Error::kernel("creating link", name))
    }

    /// Restricts a tunnel to known remote addresses, and lets the bridge answer for those.
    async fn guard_tunnel(&self, index: u32) -> Result<(), Error> {
        let message = LinkBridgePort::new(index)
            .learning(false)
            .flood(false)
            .mcast_flood(false)
            .bcast_flood(false)
            .neigh_suppress(true)
            .build();
        self.set_port(message, index).await
    }

    /// Configures a task's port in an overlay: hairpin mode on, learning off.
    pub(super) async fn guard_endpoint(&self, index: u32) -> Result<(), Error> {
        let message = LinkBridgePort::new(index)
            .hairpin(true)
            .learning(false)
            .flood(false)
            .build();
        self.set_port(message, index).await
    }

    /// Sets a link's MTU, in bytes, unless the link has it already.
    pub(super) async fn ensure_mtu(&self, link: &Link, mtu: u32) -> Result<(), Error> {
        if link.mtu == mtu {
            return Ok(());
        }
        let message = LinkUnspec::new_with_index(link.index).mtu(mtu).build();
        self.change(message, "setting the MTU of link", link.index).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BOARD: Ipv4Addr = Ipv4Addr::new(10, 0, 1, 2);

    fn plan() -> Plan {
        Plan {
            vni: 4097,
            address: BOARD,
            prefix: 24,
            routed: true,
            mtu: 1450,
            fragments: false,
            dual_stack: None,
            from_loopback: false,
            within: None,
        }
    }

    fn link(index: u32, name: String) -> Link {
        Link {
            index,
            name,
            up: true,
            is_bridge: false,
            bridge: None,
            group: 0,
            peer: None,
            mac: None,
            mtu: 1450,
            tunnel: None,
            is_wireguard: false,
        }
    }

    /// True if a network stands after `harm` was done to its bridge, its tunnel and the board's addresses.
    fn stands_after(harm: impl FnOnce(&mut Link, &mut Link, &mut Addresses)) -> bool {
        let plan = plan();
        let mut bridge = Link {
            is_bridge: true,
            mac: Some(Mac::of(BOARD)),
            ..link(7, bridge_name(plan.vni))
        };
        let mut across = Link {
            bridge: Some(7),
            tunnel: Some(tunnel(&plan)),
            ..link(8, tunnel_name(plan.vni))
        };
        let mut addresses = Addresses::from([(1, vec![(Ipv4Addr::LOCALHOST, 8)]), (7, vec![(BOARD, 24)])]);
        harm(&mut bridge, &mut across, &mut addresses);
        let overlay_links = OverlayLinks {
            bridge: 7,
            tunnel: 8,
            port: 8,
            mtu: 1450,
            dual_stack: None,
            has_twins: false,
        };
        stands(&plan, &overlay_links, &[across, bridge], &addresses)
    }

    #[test]
    fn a_network_stands_until_anything_of_it_is_not_as_planned() {
        assert!(stands_after(|_, _, _| {}));
        assert!(!stands_after(|bridge, _, _| bridge.up = false));
        assert!(!stands_after(|bridge, _, _| bridge.index = 9));
        assert!(!stands_after(|bridge, _, _| bridge.mac = None));
        assert!(!stands_after(|bridge, _, _| bridge.mtu = 1500));
        assert!(!stands_after(|_, tunnel, _| tunnel.group = 1));
        assert!(!stands_after(|_, tunnel, _| tunnel.bridge = None));
        assert!(!stands_after(|_, tunnel, _| tunnel.tunnel = None));
        assert!(!stands_after(|_, _, addresses| drop(addresses.remove(&7))));
        assert!(!stands_after(|_, _, addresses| {
            addresses
                .entry(7)
                .or_default()
                .push((Ipv4Addr::new(10, 0, 9, 9), 24));
        }));
    }
}
