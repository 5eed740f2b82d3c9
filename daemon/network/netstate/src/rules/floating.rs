//! Passes calls to the floating address, and those of devices, on to the board that has their port in mode `host`.

use crate::desired::DesiredState;
use model::remote::VPN_ADDRESS;
use nftables::{Rule, Table};
use std::collections::BTreeSet;

/// The chain for calls that no port of this board has taken. It exists only while there is a port to pass on.
pub(super) const CHAIN: &str = "to_other_boards";

pub(super) fn add_chain(table: &mut Table, desired: &DesiredState) {
    let ports = &desired.network_map().board_ports;
    let Some(floating) = desired.floating.filter(|_| !ports.is_empty()) else {
        return;
    };
    let for_routes = desired.proxy.map(|_| "tcp dport { 80, 443 } return".to_owned());
    let passed = ports.iter().map(|port| {
        let called = format!("{} dport {}-{}", port.protocol, port.first, port.last);
        format!(
            "ip daddr {{ {floating}, {VPN_ADDRESS} }} {called} dnat ip to {}",
            port.board
        )
    });
    table.chain(CHAIN, for_routes.into_iter().chain(passed).map(Rule::from));
}

/// The other board's replies must come back by this board, which gives them the floating address.
pub(super) fn leaving(desired: &DesiredState) -> impl Iterator<Item = Rule> {
    let ports = desired.network_map().board_ports.iter();
    let boards: BTreeSet<_> = ports
        .filter(|_| desired.floating.is_some())
        .map(|port| port.board)
        .collect();
    let masquerade = |board| Rule::from(format!("ip daddr {board} ct status dnat masquerade"));
    boards.into_iter().map(masquerade)
}
