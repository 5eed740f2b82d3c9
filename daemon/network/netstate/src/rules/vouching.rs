//! On a board with a task of `bramble.tunnel`, the source port of each connection to the routes or the page tells whether the tunnel made it.
//!
//! | sender | source port |
//! |---|---|
//! | the tunnel's container | [`TUNNEL_PORTS`] |
//! | the board's own network, if the tunnel runs there; except the system's programs | [`TUNNEL_PORTS`] |
//! | all others | [`VOUCHED_PORTS`] |

use super::board::addresses;
use crate::desired::{Attachment, DesiredState};
use crate::gateway::PRIVATE;
use ipnet::IpNet;
use model::remote::VPN_SUBNET;
use model::route::{PAGE_PORT, TunnelTask, VOUCHED_PORTS};
use nftables::{Rule, Table};
use std::net::Ipv4Addr;
use std::ops::RangeInclusive;

/// Linux's ephemeral ports. Without a range, the kernel may resolve a clash of two connections with a vouched port.
const TUNNEL_PORTS: RangeInclusive<u16> = 32768..=60999;
/// The mark of connections from [`DesiredState::system_groups`].
const OF_SYSTEM: u32 = 0x6272_6d76;

pub(super) fn add(table: &mut Table, desired: &DesiredState) {
    let proxies = &desired.network_map().routing.proxies;
    let tunnels: Vec<&TunnelTask> = proxies.tasks.iter().filter(|task| task.is_local).collect();
    let Some(first) = tunnels.first() else { return };
    let attached = tunnels
        .iter()
        .filter_map(|task| desired.attachments().get(&task.sandbox));
    table.set(
        "tunnels",
        addresses(attached.flat_map(Attachment::bridge_addresses)),
    );
    let boards = proxies.relays.0.iter().filter_map(|entry| match entry {
        IpNet::V4(board) if board.prefix_len() == 32 => Some(board.addr()),
        _ => None,
    });
    table.set("boards", addresses(boards.chain(desired.floating)));
    add_hooks(table, &desired.bridge);
    add_from_tunnel(table, first.board);
    if tunnels.iter().any(|task| task.is_on_host) {
        add_host(table, desired);
    }
    let (subnet, masquerade) = (desired.subnet, translate("masquerade to ", VOUCHED_PORTS));
    let rules = [
        "ip saddr @tunnels jump from_tunnel".to_owned(),
        format!("fib saddr type local {}", translate("snat to ", VOUCHED_PORTS)),
        format!("ip saddr {{ {subnet}, {VPN_SUBNET} }} {masquerade}"),
    ];
    table.chain("vouch", rules.map(Rule::from));
}

/// Matches connections to the ports of the routes and the page.
fn web() -> String {
    format!("meta l4proto tcp ct original proto-dst {{ 80, 443, {PAGE_PORT} }}")
}

fn translate(statement: &str, ports: RangeInclusive<u16>) -> String {
    format!("meta l4proto tcp {statement}:{}-{}", ports.start(), ports.end())
}

/// The hooks come before the usual masquerading, as the first translation of a connection is final.
fn add_hooks(table: &mut Table, bridge: &str) {
    let web = web();
    let of_container = format!("iifname \"{bridge}\" {web}");
    let entering = [
        format!(
            "{of_container} ip saddr @tunnels {}",
            translate("snat to ", TUNNEL_PORTS)
        ),
        format!("{of_container} {}", translate("snat to ", VOUCHED_PORTS)),
    ];
    table.base_chain(
        "vouch_entering",
        "nat hook input priority 99",
        entering.map(Rule::from),
    );
    let leaving = [
        format!("oifname \"{bridge}\" accept"),
        "oifname @overlays accept".to_owned(),
        format!("{web} oifname \"lo\" jump vouch"),
        format!("{web} ip daddr {{ {PRIVATE} }} jump vouch"),
        format!("{web} ip daddr @boards jump vouch"),
    ];
    table.base_chain(
        "vouch_leaving",
        "nat hook postrouting priority 99",
        leaving.map(Rule::from),
    );
}

/// A board may have several addresses, of which the other boards know only `board`.
fn add_from_tunnel(table: &mut Table, board: Option<Ipv4Addr>) {
    let to_boards = board.map(|board| {
        let snat = translate(&format!("snat ip to {board}"), TUNNEL_PORTS);
        format!("oifname != \"lo\" ip daddr @boards {snat}")
    });
    let to_others = [
        format!("fib saddr type local {}", translate("snat to ", TUNNEL_PORTS)),
        translate("masquerade to ", TUNNEL_PORTS),
    ];
    table.chain(
        "from_tunnel",
        to_boards.into_iter().chain(to_others).map(Rule::from),
    );
}

/// The rules for a tunnel in the board's own network.
fn add_host(table: &mut Table, desired: &DesiredState) {
    let sending = Rule::from(format!("ct state new {} jump from_host", web()));
    table.base_chain("vouch_sending", "filter hook output priority filter", [sending]);
    for group in &desired.system_groups {
        let mark = format!("ct mark 0 socket cgroupv2 level 1 \"{group}\" ct mark set {OF_SYSTEM:#x}");
        table.chain("from_host", [Rule::Optional(mark.into())]);
    }
    // Other boards don't know this board's IPv6 addresses, and would take them for the LAN. A refused client falls back to IPv4.
    let rules = [
        format!("ct mark {OF_SYSTEM:#x} return"),
        "oifname \"lo\" return".to_owned(),
        "ip6 daddr { fc00::/7, fe80::/10 } jump gone".to_owned(),
    ];
    let on_link = desired
        .ipv6
        .prefixes
        .iter()
        .map(|prefix| format!("ip6 daddr {prefix} jump gone"));
    table.chain("from_host", rules.into_iter().chain(on_link).map(Rule::from));
    let unmarked = format!("fib saddr type local ct mark != {OF_SYSTEM:#x} jump from_tunnel");
    table.chain("vouch", [Rule::from(unmarked)]);
}
