//! Cuts connections whose server was removed or is draining.

use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr},
};

use futures::future::join_all;
use netstate::desired::{Attachment, UdpPorts, redirected};
use netstate::mesh_ipv6::twin;

use super::board_network::BoardNetwork;
use crate::{
    Error,
    kernel::conntrack::{self, ChangedPorts, StaleConnections},
};

impl BoardNetwork {
    /// Cuts connections to removed endpoints, UDP flows to draining ones, and flows that no longer go where their port leads. Errors
    /// are only logged: most connections time out anyway, and the last kind is retried.
    pub(super) async fn cut_connections(&mut self, gone: &BTreeSet<Ipv4Addr>, draining: &BTreeSet<Ipv4Addr>) {
        // Without the rules in force, the flows would be misdirected again.
        let udp_ports = match self.applied {
            Some(_) => self.desired.udp_ports(),
            None => self.udp_ports.clone(),
        };
        let redirected = redirected(&self.udp_ports, &udp_ports);
        if gone.is_empty() && draining.is_empty() && redirected.is_empty() {
            self.udp_ports = udp_ports;
            return;
        }
        let all = gone | draining;
        let connected = self.desired.attachments().iter();
        // Only a task that shares a network with one of the addresses can have connected to it.
        let concerned = |attachment: &Attachment| {
            attachment
                .local_endpoints
                .iter()
                .any(|local_endpoint| all.iter().any(|one| local_endpoint.shares_with(*one)))
        };
        let connected = connected.filter(|(_, attachment)| !attachment.is_detaching && concerned(attachment));
        let inside = join_all(connected.map(|(id, attachment)| async {
            let stale = StaleConnections {
                gone: self.with_ipv6(attachment, gone),
                draining: self.with_ipv6(attachment, draining),
                misdirected: ChangedPorts::default(),
            };
            conntrack::cut_in_namespace(&self.netns(id), &stale).await
        }));
        let (board, inside) = futures::join!(self.cut_on_board(gone, draining, redirected), inside);
        if board.is_ok() {
            self.udp_ports = udp_ports;
        }
        for error in std::iter::once(board).chain(inside).filter_map(Result::err) {
            tracing::warn!(%error, "closing connections to removed tasks failed");
        }
    }

    /// The board's own part of it.
    async fn cut_on_board(
        &self,
        gone: &BTreeSet<Ipv4Addr>,
        draining: &BTreeSet<Ipv4Addr>,
        redirected: UdpPorts,
    ) -> Result<(), Error> {
        let serves_ipv6 = self.desired.ipv6.has_twins && !self.desired.ipv6.prefixes.is_empty();
        let mut here = BTreeSet::new();
        if !redirected.is_empty() {
            let addresses = self.links.all_addresses().await?.into_values().flatten();
            here.extend(addresses.map(|(address, _)| IpAddr::from(address)));
            if serves_ipv6 {
                here.extend(self.links.all_addresses6().await?.into_iter().map(IpAddr::from));
            }
        }
        let with_twins = |all: &BTreeSet<Ipv4Addr>| {
            let twins = all
                .iter()
                .filter(|_| serves_ipv6)
                .map(|address| twin(*address).into());
            all.iter().copied().map(IpAddr::from).chain(twins).collect()
        };
        let stale = StaleConnections {
            gone: with_twins(gone),
            draining: with_twins(draining),
            misdirected: ChangedPorts {
                here,
                ports: redirected,
            },
        };
        conntrack::cut_connections(&stale).await
    }

    /// These addresses, and the IPv6 ones that stand beside them in a task's networks.
    fn with_ipv6(&self, attachment: &Attachment, addresses: &BTreeSet<Ipv4Addr>) -> BTreeSet<IpAddr> {
        let beside = attachment.local_endpoints.iter().flat_map(|local_endpoint| {
            let overlay = self.desired.overlay(local_endpoint.vni);
            let shared = addresses
                .iter()
                .filter(|address| local_endpoint.shares_with(**address));
            shared.filter_map(move |address| overlay?.ipv6_of(*address))
        });
        let ipv4 = addresses.iter().copied().map(IpAddr::from);
        ipv4.chain(beside.map(IpAddr::from)).collect()
    }
}
