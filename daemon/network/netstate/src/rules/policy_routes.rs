//! Policy routes of a task's answers, where the main routes would send them by another link.
//!
//! A call that came in by a board's mesh has that board's mark, and goes back by that board: see the chains of
//! [`task_rules`](super::task_rules()). A datagram that answers one must have the address that was called before it can be known
//! for an answer, so what leaves a published port has it by a route of its own. TCP has it by itself.

use std::{
    cmp::Ordering,
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
};

use model::network_map::Overlay;
use model::{PortProtocol, PortSpan};

use crate::desired::{Attachment, DesiredState};

/// The main table, by its number.
pub const MAIN_TABLE: Ipv4Addr = Ipv4Addr::new(0, 0, 0, 254);

/// The packets that a policy route is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Selector {
    /// Those with a board's mark, which is the number of its address.
    Node(Ipv4Addr),
    /// Those to somebody in a network of the task's own, which take the main routes.
    Connected,
    /// Those from a port.
    Port(PortProtocol, u16),
    /// Those from a range of ports: its first and its last.
    Ports(PortProtocol, u16, u16),
    /// Those from any port below 65535, which take the main routes if no earlier rule is for them.
    BelowLastPort(PortProtocol),
    /// All that are left, so those from port 65535: the kernel takes no rule that names this port.
    LastPort(PortProtocol),
}

/// A default route beside the main one. The table that it is in has the number of an address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Route {
    /// By whom.
    pub gateway: Ipv4Addr,
    /// By the link of this name.
    pub link: String,
    /// With this address; none for the link's own.
    pub source: Option<Ipv4Addr>,
}

/// All routes of a task beside the main ones.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PolicyRoutes {
    /// Routes by their tables.
    pub routes: BTreeMap<Ipv4Addr, Route>,
    /// The packets that take a table, and which one.
    pub rules: BTreeSet<(Selector, Ipv4Addr)>,
}

impl PolicyRoutes {
    /// The policy routes of an attachment.
    pub fn of(desired: &DesiredState, attachment: &Attachment) -> Self {
        let mut policy_routes = PolicyRoutes::default();
        for (local_endpoint, link) in attachment.named_endpoints() {
            let Some(mesh) = desired
                .overlay(local_endpoint.vni)
                .filter(|overlay| overlay.ingress)
            else {
                continue;
            };
            let others = mesh.peers.iter().map(|peer| peer.address);
            for board in others.chain([mesh.board]) {
                policy_routes.add_ingress_node(board, link.to_owned());
            }
            policy_routes.answers(
                desired,
                attachment,
                mesh,
                (local_endpoint.address, link.to_owned()),
            );
        }
        if attachment.internal_only && !attachment.host_ports.is_empty() {
            let gateway = desired.subnet.gateway();
            policy_routes.add_ingress_node(gateway, attachment.links.bridge.clone());
            let ports = attachment.host_ports.iter();
            for port in ports.filter(|port| port.protocol != PortProtocol::Tcp) {
                policy_routes.add_ports(PortSpan::new(port.protocol, port.target, port.following), gateway);
            }
        }
        policy_routes
    }

    /// The policy routes for the twin of a task's `address` in the ingress network.
    pub(super) fn of_twin(desired: &DesiredState, mesh: &Overlay, address: Ipv4Addr, link: &str) -> Self {
        let mut policy_routes = PolicyRoutes::default();
        for board in mesh.peers.iter().map(|peer| peer.address).chain([mesh.board]) {
            policy_routes.add_ingress_node(board, link.to_owned());
        }
        // A datagram needs some route before it gets its mark.
        let targets = desired.targets(mesh, address).into_iter();
        for span in targets.filter(|span| span.protocol == PortProtocol::Udp) {
            policy_routes.add_ports(span, mesh.board);
        }
        // The other selectors would give every datagram a route, and programs would take the task for connected by IPv6.
        policy_routes.rules.retain(|(selector, _)| {
            matches!(
                selector,
                Selector::Node(_) | Selector::Port(..) | Selector::Ports(..)
            )
        });
        policy_routes
    }

    /// The boards that calls may come in by.
    pub fn ingress_nodes(&self) -> impl Iterator<Item = Ipv4Addr> {
        self.rules.iter().filter_map(|(selector, _)| match selector {
            Selector::Node(board) => Some(*board),
            _ => None,
        })
    }

    /// True if something may leave by the board's bridge with another link's address.
    pub fn has_foreign_source(&self) -> bool {
        self.routes.values().any(|route| route.source.is_some())
    }

    fn add_ingress_node(&mut self, board: Ipv4Addr, link: String) {
        let route = Route {
            gateway: board,
            link,
            source: None,
        };
        self.routes.insert(board, route);
        self.rules.insert((Selector::Node(board), board));
    }

    /// Leads packets from these ports to a table, unless they are for a network of the task's own.
    fn add_ports(&mut self, span: PortSpan, table: Ipv4Addr) {
        let (protocol, first, last) = (span.protocol, span.first, span.last.min(u16::MAX - 1));
        self.rules.insert((Selector::Connected, MAIN_TABLE));
        self.rules.extend(match first.cmp(&last) {
            Ordering::Less => Some((Selector::Ports(protocol, first, last), table)),
            Ordering::Equal => Some((Selector::Port(protocol, first), table)),
            Ordering::Greater => None,
        });
        if span.last == u16::MAX {
            self.rules.insert((Selector::BelowLastPort(protocol), MAIN_TABLE));
            self.rules.insert((Selector::LastPort(protocol), table));
        }
    }

    /// Packets that leave the ports that the mesh leads to have the endpoint's address.
    fn answers(
        &mut self,
        desired: &DesiredState,
        attachment: &Attachment,
        mesh: &Overlay,
        local_endpoint: (Ipv4Addr, String),
    ) {
        let (address, link) = local_endpoint;
        let targets = desired.targets(mesh, address).into_iter();
        for span in targets.filter(|span| span.protocol != PortProtocol::Tcp) {
            self.add_ports(span, address);
            let (gateway, link, source) = if attachment.internal_only {
                (mesh.board, link.clone(), None)
            } else {
                (
                    desired.subnet.gateway(),
                    attachment.links.bridge.clone(),
                    Some(address),
                )
            };
            let route = Route {
                gateway,
                link,
                source,
            };
            self.routes.insert(address, route);
        }
    }
}
