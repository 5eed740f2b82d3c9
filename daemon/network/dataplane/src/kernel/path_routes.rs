//! Routes that limit the size of packets to boards behind a narrow path.
//!
//! Each is a copy of the route that the board would take anyway, with an MTU. The kernel applies that MTU to all traffic: TCP picks smaller
//! segments, tunnels fragment their packets, and a task that forbids fragments gets an ICMP error from its own board. The routes have a
//! table of their own, which marked lookups skip, so the original route can still be found when it changes.

use std::{collections::BTreeMap, net::Ipv4Addr};

use futures::TryStreamExt;
use nix::libc;
use rtnetlink::{
    RouteMessageBuilder,
    packet_route::{
        AddressFamily, RouteNetlinkMessage,
        route::{RouteAddress, RouteAttribute, RouteMessage, RouteMetric},
        rule::{RuleAction, RuleAttribute, RuleFlags, RuleMessage},
    },
};

use super::{
    Links,
    links::{NO_ANSWER, allow, is, refused},
};
use crate::Error;

/// The routes' table, and the mark that skips it. Any otherwise unused number will do.
const TABLE: u32 = 0x6272_7061;
/// The priority of the rule that selects the table: before the main table.
const PRIORITY: u32 = 0x6271;

/// The first hop of a route.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Hop {
    /// The number of its link.
    pub link: u32,
    /// None if the destination is on the link.
    pub gateway: Option<Ipv4Addr>,
    /// The board's own address.
    pub source: Option<Ipv4Addr>,
}

/// By destination: the first hop, and the MTU in bytes.
pub type Routes = BTreeMap<Ipv4Addr, (Hop, u32)>;

/// The first hop to an address, regardless of the routes of this module; none if there is no route.
///
/// # Errors
/// [`Error::Kernel`] if the lookup fails.
pub async fn first_hop(board: &Links, to: Ipv4Addr) -> Result<Option<Hop>, Error> {
    const DOING: &str = "looking up the route to";
    let route = RouteMessageBuilder::<Ipv4Addr>::new().destination_prefix(to, 32);
    let lookup = RouteNetlinkMessage::GetRoute(route.mark(TABLE).build());
    match board.ask(lookup).await {
        Ok(Some(RouteNetlinkMessage::NewRoute(route))) => {
            let (_, (hop, _)) = parse(&route);
            Ok(Some(hop))
        }
        Ok(_) => Err(refused(DOING, &to.to_string(), NO_ANSWER)),
        Err(error) if is(&error, libc::ENETUNREACH) => Ok(None),
        Err(error) => Err(Error::kernel(DOING, to)(error)),
    }
}

/// The routes in force.
///
/// # Errors
/// [`Error::Kernel`] if they can't be listed.
pub async fn found(board: &Links) -> Result<Routes, Error> {
    let all = board
        .0
        .route()
        .get(RouteMessageBuilder::<Ipv4Addr>::new().build());
    all.execute()
        .try_filter(|route| std::future::ready(route.attributes.contains(&RouteAttribute::Table(TABLE))))
        .map_ok(|route| parse(&route))
        .try_collect()
        .await
        .map_err(Error::kernel("listing", "routes"))
}

/// Makes these the table's only routes, and goes on after errors. Without routes, the table's rule is removed too.
///
/// # Errors
/// [`Error::Kernel`] with the steps that failed.
pub async fn set(board: &Links, routes: &Routes) -> Result<(), Error> {
    let (found, mut errors) = (found(board).await?, Vec::new());
    for (&to, &route) in found.iter().filter(|(to, _)| !routes.contains_key(to)) {
        let removed = allow(board.0.route().del(build(to, route)).execute().await, libc::ESRCH);
        errors.extend(removed.map_err(Error::kernel("removing the route to", to)).err());
    }
    for (&to, &route) in routes.iter().filter(|(to, route)| found.get(to) != Some(route)) {
        let added = board.0.route().add(build(to, route)).replace().execute().await;
        errors.extend(
            added
                .map_err(Error::kernel("limiting the MTU of the route to", to))
                .err(),
        );
    }
    let ruled = if routes.is_empty() {
        allow(board.0.rule().del(rule()).execute().await, libc::ENOENT)
    } else {
        let mut request = board.0.rule().add();
        *request.message_mut() = rule();
        allow(request.execute().await, libc::EEXIST)
    };
    errors.extend(
        ruled
            .map_err(Error::kernel("setting the rule for table", TABLE))
            .err(),
    );
    Error::all(errors)
}

fn rule() -> RuleMessage {
    let mut message = RuleMessage::default();
    message.header.family = AddressFamily::Inet;
    message.header.action = RuleAction::ToTable;
    message.header.flags = RuleFlags::Invert;
    message.attributes = vec![
        RuleAttribute::Priority(PRIORITY),
        RuleAttribute::FwMark(TABLE),
        RuleAttribute::Table(TABLE),
    ];
    message
}

fn build(to: Ipv4Addr, (hop, mtu): (Hop, u32)) -> RouteMessage {
    let mut route = RouteMessageBuilder::<Ipv4Addr>::new()
        .table_id(TABLE)
        .destination_prefix(to, 32)
        .output_interface(hop.link);
    if let Some(gateway) = hop.gateway {
        // The kernel has accepted this gateway for the original route, even if it is outside of the link's subnets.
        route = route.gateway(gateway).onlink();
    }
    if let Some(source) = hop.source {
        // The kernel removes the route together with this address.
        route = route.pref_source(source);
    }
    let mut message = route.build();
    let metrics = vec![RouteMetric::Mtu(mtu)];
    message.attributes.push(RouteAttribute::Metrics(metrics));
    message
}

fn parse(message: &RouteMessage) -> (Ipv4Addr, (Hop, u32)) {
    let (mut to, mut hop, mut mtu) = (Ipv4Addr::UNSPECIFIED, Hop::default(), 0);
    for attribute in &message.attributes {
        match attribute {
            RouteAttribute::Destination(RouteAddress::Inet(address)) => to = *address,
            RouteAttribute::Gateway(RouteAddress::Inet(address)) => hop.gateway = Some(*address),
            RouteAttribute::PrefSource(RouteAddress::Inet(address)) => hop.source = Some(*address),
            RouteAttribute::Oif(index) => hop.link = *index,
            RouteAttribute::Metrics(metrics) => {
                if let [RouteMetric::Mtu(bytes)] = metrics[..] {
                    mtu = bytes;
                }
            }
            _ => {}
        }
    }
    (to, (hop, mtu))
}
