//! A task's routes: the default route, and the policy routes for its replies.

use std::{
    collections::BTreeSet,
    net::{Ipv4Addr, Ipv6Addr},
};

use futures::TryStreamExt;
use model::PortProtocol;
use netstate::mesh_ipv6::twin;
use netstate::rules::{MAIN_TABLE, PolicyRoutes, Route, Selector};
use nix::libc;
use rtnetlink::{
    IpVersion, RouteMessageBuilder,
    packet_route::{
        AddressFamily, IpProtocol,
        route::{RouteAddress, RouteAttribute, RouteHeader, RouteMessage, RouteScope},
        rule::{RuleAction, RuleAttribute, RuleMessage, RulePortRange},
    },
};

use super::{
    Links,
    links::{allow, refused},
};
use crate::Error;

/// The rules' priorities: before the main table, and otherwise unused. A board's mark comes first.
const BOARD: u32 = 0x6272;
const NEAR: u32 = BOARD + 1;
const PORT: u32 = BOARD + 2;
const BELOW_LAST_PORT: u32 = BOARD + 3;
const LAST_PORT: u32 = BOARD + 4;
/// After the main table: a task with an IPv6 route of its own, by a VPN or on the LAN, goes on sending by that route.
const TWIN_PORT: u32 = 0x8272;

/// The addresses that policy routes are for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Family {
    /// Those that they name.
    Ipv4,
    /// Their IPv6 twins.
    Twins,
}

impl Links {
    /// The gateways of the default routes; none for one that has no gateway.
    pub async fn default_gateways(&self) -> Result<Vec<Option<Ipv4Addr>>, Error> {
        let route = RouteMessageBuilder::<Ipv4Addr>::new().build();
        let found = self.0.route().get(route).execute();
        let found: Vec<RouteMessage> = found
            .try_collect()
            .await
            .map_err(Error::kernel("listing", "routes"))?;
        let defaults = found.iter().filter(|route| is_default(route));
        let gateways = defaults.map(|route| {
            route.attributes.iter().find_map(|one| match one {
                RouteAttribute::Gateway(RouteAddress::Inet(gateway)) => Some(*gateway),
                _ => None,
            })
        });
        Ok(gateways.collect())
    }

    /// Removes the default route, if there is one.
    pub async fn remove_default_route(&self) -> Result<(), Error> {
        let route = RouteMessageBuilder::<Ipv4Addr>::new()
            .scope(RouteScope::NoWhere)
            .build();
        allow(self.0.route().del(route).execute().await, libc::ESRCH)
            .map_err(Error::kernel("removing", "the default route"))
    }

    /// Makes the default route lead to `gateway`.
    pub async fn set_default_route(&self, index: u32, gateway: Ipv4Addr) -> Result<(), Error> {
        let route = RouteMessageBuilder::<Ipv4Addr>::new()
            .gateway(gateway)
            .output_interface(index)
            .build();
        self.0
            .route()
            .add(route)
            .replace()
            .execute()
            .await
            .map_err(Error::kernel("setting the default route to", gateway))
    }

    /// Installs these policy routes, and removes others of the same kind.
    ///
    /// # Errors
    /// [`Error::Kernel`] with the step that failed, or if a link is not there.
    pub async fn set_policy_routes(&self, family: Family, policy_routes: &PolicyRoutes) -> Result<(), Error> {
        let mut there = BTreeSet::new();
        for message in self.rules(family).await? {
            let Some(rule) = rule_of(&message) else {
                continue;
            };
            if policy_routes.rules.contains(&rule) && there.insert(rule) {
                continue;
            }
            let (_, table) = rule;
            allow(self.0.rule().del(message).execute().await, libc::ENOENT)
                .map_err(Error::kernel("removing the rule for", table))?;
            if table != MAIN_TABLE && !policy_routes.routes.contains_key(&table) {
                let mut route = match family {
                    Family::Ipv4 => RouteMessageBuilder::<Ipv4Addr>::new()
                        .table_id(table.into())
                        .build(),
                    Family::Twins => RouteMessageBuilder::<Ipv6Addr>::new()
                        .table_id(table.into())
                        .build(),
                };
                route.header.scope = RouteScope::NoWhere;
                // The link may be gone, and the route with it.
                allow(self.0.route().del(route).execute().await, libc::ESRCH)
                    .map_err(Error::kernel("removing the route of", table))?;
            }
        }
        for (table, route) in &policy_routes.routes {
            self.set_policy_route(family, *table, route).await?;
        }
        for rule in policy_routes.rules.difference(&there) {
            let mut request = self.0.rule().add();
            *request.message_mut() = message_of(family, *rule);
            allow(request.execute().await, libc::EEXIST)
                .map_err(Error::kernel("adding the rule for", rule.1))?;
        }
        Ok(())
    }

    async fn set_policy_route(&self, family: Family, table: Ipv4Addr, route: &Route) -> Result<(), Error> {
        let link = self.find(&route.link).await?;
        let link =
            link.ok_or_else(|| refused("adding a route through", &route.link, "there is no such link"))?;
        let message = match family {
            Family::Ipv4 => {
                let mut message = RouteMessageBuilder::<Ipv4Addr>::new().gateway(route.gateway);
                if let Some(source) = route.source {
                    message = message.pref_source(source);
                }
                message
                    .table_id(table.into())
                    .output_interface(link.index)
                    .build()
            }
            Family::Twins => {
                let message = RouteMessageBuilder::<Ipv6Addr>::new().gateway(twin(route.gateway));
                message
                    .table_id(table.into())
                    .output_interface(link.index)
                    .build()
            }
        };
        self.0
            .route()
            .add(message)
            .replace()
            .execute()
            .await
            .map_err(Error::kernel("setting the route of", table))
    }

    async fn rules(&self, family: Family) -> Result<Vec<RuleMessage>, Error> {
        let version = match family {
            Family::Ipv4 => IpVersion::V4,
            Family::Twins => IpVersion::V6,
        };
        let found = self.0.rule().get(version).execute();
        found
            .try_collect()
            .await
            .map_err(Error::kernel("listing", "rules"))
    }
}

fn is_default(route: &RouteMessage) -> bool {
    route.header.destination_prefix_length == 0 && route.header.table == RouteHeader::RT_TABLE_MAIN
}

/// The message that adds a rule.
fn message_of(family: Family, (selector, table): (Selector, Ipv4Addr)) -> RuleMessage {
    let mut message = RuleMessage::default();
    let (address_family, of_ports) = match family {
        Family::Ipv4 => (AddressFamily::Inet, PORT),
        Family::Twins => (AddressFamily::Inet6, TWIN_PORT),
    };
    message.header.family = address_family;
    message.header.action = RuleAction::ToTable;
    message.attributes.push(RuleAttribute::Table(table.into()));
    message.attributes.extend(match selector {
        Selector::Node(board) => vec![
            RuleAttribute::Priority(BOARD),
            RuleAttribute::FwMark(board.into()),
        ],
        // All of the main table's routes but the default one.
        Selector::Connected => vec![RuleAttribute::Priority(NEAR), RuleAttribute::SuppressPrefixLen(0)],
        Selector::Port(protocol, port) => from_ports(of_ports, protocol, port, port),
        Selector::Ports(protocol, first, last) => from_ports(of_ports, protocol, first, last),
        Selector::BelowLastPort(protocol) => from_ports(BELOW_LAST_PORT, protocol, 1, u16::MAX - 1),
        Selector::LastPort(protocol) => vec![
            RuleAttribute::Priority(LAST_PORT),
            RuleAttribute::IpProtocol(number(protocol)),
        ],
    });
    message
}

fn from_ports(priority: u32, protocol: PortProtocol, start: u16, end: u16) -> Vec<RuleAttribute> {
    vec![
        RuleAttribute::Priority(priority),
        RuleAttribute::IpProtocol(number(protocol)),
        RuleAttribute::SourcePortRange(RulePortRange { start, end }),
    ]
}

/// The selector and table of a rule of ours; none for others.
fn rule_of(message: &RuleMessage) -> Option<(Selector, Ipv4Addr)> {
    let (mut priority, mut mark, mut protocol, mut port, mut table) = (0, None, None, None, None);
    for attribute in &message.attributes {
        match attribute {
            RuleAttribute::Priority(number) => priority = *number,
            RuleAttribute::FwMark(number) => mark = Some(Ipv4Addr::from(*number)),
            RuleAttribute::IpProtocol(number) => protocol = Some(*number),
            RuleAttribute::SourcePortRange(range) => port = Some((range.start, range.end)),
            RuleAttribute::Table(number) => table = Some(Ipv4Addr::from(*number)),
            _ => {}
        }
    }
    let all = [PortProtocol::Tcp, PortProtocol::Udp, PortProtocol::Sctp];
    let protocol = all.into_iter().find(|one| Some(number(*one)) == protocol);
    let selector = match priority {
        BOARD => Selector::Node(mark?),
        NEAR => Selector::Connected,
        PORT | TWIN_PORT => match port? {
            (first, last) if first == last => Selector::Port(protocol?, first),
            (first, last) => Selector::Ports(protocol?, first, last),
        },
        BELOW_LAST_PORT => Selector::BelowLastPort(protocol?),
        LAST_PORT => Selector::LastPort(protocol?),
        _ => return None,
    };
    Some((selector, table?))
}

fn number(protocol: PortProtocol) -> IpProtocol {
    match protocol {
        PortProtocol::Tcp => IpProtocol::Tcp,
        PortProtocol::Udp => IpProtocol::Udp,
        PortProtocol::Sctp => IpProtocol::Sctp,
    }
}
