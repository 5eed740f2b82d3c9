//! Redirects ports 80 and 443 to the routes' proxy, by IPv4 and IPv6.

use super::OF_PROGRAM;
use crate::desired::DesiredState;
use model::PortProtocol;
use nftables::{Rule, Table};

/// The chains come after those of published ports, as the first translation of a connection is final. So a service, a container or a program
/// of the board that has one of these ports keeps it.
pub(super) fn add_redirects(table: &mut Table, desired: &DesiredState) {
    let Some(proxy) = desired.proxy else { return };
    let is_published = |number: u16| {
        let mut ports = desired.network_map().ports.iter();
        ports.any(|port| port.span().contains(PortProtocol::Tcp, number))
    };
    let redirects = || {
        let ports = [(80, proxy.http), (443, proxy.https)].into_iter();
        let free = ports.filter(|(port, _)| !is_published(*port));
        free.map(|(port, to)| Rule::from(format!("tcp dport {port} fib daddr type local redirect to :{to}")))
    };
    let others = [
        "iifname @overlays accept".into(),
        Rule::Optional(OF_PROGRAM.into()),
    ];
    table.base_chain(
        "proxy_arriving",
        "nat hook prerouting priority -99",
        others.into_iter().chain(redirects()),
    );
    let others = [
        "meta l4proto . th dport @own accept".into(),
        "ip daddr 127.0.0.0/8 meta l4proto . th dport @own_loopback accept".into(),
    ];
    table.base_chain(
        "proxy_from_board",
        "nat hook output priority -99",
        others.into_iter().chain(redirects()),
    );
}
