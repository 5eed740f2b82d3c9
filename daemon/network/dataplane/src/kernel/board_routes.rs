//! The routes that the daemon keeps in the board's main table.

use std::{collections::BTreeMap, net::Ipv4Addr};

use futures::TryStreamExt;
use model::Subnet;
use nix::libc;
use rtnetlink::{
    RouteMessageBuilder,
    packet_route::route::{RouteAddress, RouteAttribute, RouteMessage, RouteProtocol, RouteScope},
};

use super::{Links, links::allow};
use crate::Error;

/// Marks the daemon's routes. The number only has to be one that no routing daemon uses.
const OURS: RouteProtocol = RouteProtocol::Other(0x62);

/// By destination: the number of a link, and the gateway there unless the destination is on the link.
pub type Routes = BTreeMap<Subnet, (u32, Option<Ipv4Addr>)>;

/// Makes these the daemon's only routes, and goes on after errors.
///
/// # Errors
/// [`Error::Kernel`] with the steps that failed.
pub async fn set(board: &Links, mut routes: Routes) -> Result<(), Error> {
    let found = board
        .0
        .route()
        .get(RouteMessageBuilder::<Ipv4Addr>::new().build());
    let found: Vec<RouteMessage> = found
        .execute()
        .try_filter(|message| std::future::ready(message.header.protocol == OURS))
        .try_collect()
        .await
        .map_err(Error::kernel("listing", "routes"))?;
    let mut errors = Vec::new();
    for message in found {
        let (to, hop) = parse(&message);
        if routes.get(&to) == Some(&hop) {
            routes.remove(&to);
            continue;
        }
        let removed = allow(board.0.route().del(build(to, hop)).execute().await, libc::ESRCH);
        errors.extend(removed.map_err(Error::kernel("removing the route to", to)).err());
    }
    for (to, hop) in routes {
        // An existing route to these addresses is the LAN's, and stays.
        let added = allow(board.0.route().add(build(to, hop)).execute().await, libc::EEXIST);
        // A link that is gone, or has lost its address, is reported and restored with its network.
        let added = allow(allow(added, libc::ENODEV), libc::ENETUNREACH);
        errors.extend(added.map_err(Error::kernel("adding the route to", to)).err());
    }
    Error::all(errors)
}

fn build(to: Subnet, (link, gateway): (u32, Option<Ipv4Addr>)) -> RouteMessage {
    let route = RouteMessageBuilder::<Ipv4Addr>::new()
        .destination_prefix(to.first(), to.prefix())
        .output_interface(link)
        .protocol(OURS);
    match gateway {
        Some(gateway) => route.gateway(gateway).build(),
        None => route.scope(RouteScope::Link).build(),
    }
}

fn parse(message: &RouteMessage) -> (Subnet, (u32, Option<Ipv4Addr>)) {
    let (mut to, mut link, mut gateway) = (Ipv4Addr::UNSPECIFIED, 0, None);
    for attribute in &message.attributes {
        match attribute {
            RouteAttribute::Destination(RouteAddress::Inet(address)) => to = *address,
            RouteAttribute::Gateway(RouteAddress::Inet(address)) => gateway = Some(*address),
            RouteAttribute::Oif(index) => link = *index,
            _ => {}
        }
    }
    let to = Subnet::around(to, message.header.destination_prefix_length);
    (to, (link, gateway))
}
