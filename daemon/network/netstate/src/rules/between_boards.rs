//! The board's rules for containers' traffic to other boards: the default network, TCP's segment size, and the tunnels' own ports.

use model::network_map::{TUNNEL_PORT, WIREGUARD_PORT};
use nftables::{Rule, Set, Table, Type};

use crate::{
    desired::{Attachment, DesiredState},
    overlay::bridge_name,
};

/// The size of the IPv4 and TCP headers, in bytes.
const TCP_HEADERS: u32 = 40;

/// Adds the sets and chains that the other rules of this file refer to.
pub(super) fn add_sets_and_chains(table: &mut Table, desired: &DesiredState) {
    let members = desired.remaining().filter(|one| one.in_default_network);
    let members = members.flat_map(Attachment::bridge_addresses);
    let members = members.map(|address| vec![address.into()]);
    table.set("default_network", Set::new(&[Type::Ipv4], members));
    // Other boards accept tunnel packets from this board's address, which masquerading lends to containers. The managers know only
    // one address of each board, so the ports are closed for all destinations on the LAN and beyond.
    let to_tunnel_port = [
        format!("oifname \"{}\" return", desired.bridge).into(),
        "oifname @overlays return".into(),
        "ct status dnat return".into(),
        "drop".into(),
    ];
    table.chain("to_tunnel_port", to_tunnel_port);
    // TCP must not depend on fragments, nor on ICMP errors that a firewall may drop.
    if let Some((ingress, mtu)) = desired.ingress().zip(desired.ingress_path_mtu) {
        let (link, size) = (bridge_name(ingress.vni), mtu.saturating_sub(TCP_HEADERS));
        let clamp = format!("\"{link}\" tcp flags & syn == syn tcp option maxseg size set {size}");
        let hook = "filter hook prerouting priority mangle";
        table.base_chain("clamp_in", hook, [format!("iifname {clamp}").into()]);
        let hook = "filter hook postrouting priority mangle";
        table.base_chain("clamp_out", hook, [format!("oifname {clamp}").into()]);
    }
}

/// Matches of containers' packets to the tunnels' ports.
fn to_tunnel_ports(desired: &DesiredState) -> [String; 2] {
    let ports = format!("udp dport {{ {TUNNEL_PORT}, {WIREGUARD_PORT} }}");
    [
        format!("iifname \"{}\" {ports}", desired.bridge),
        format!("iifname @overlays {ports}"),
    ]
}

/// The first rules for packets to the board itself. A container can forge another board's source address.
pub(super) fn entering(desired: &DesiredState) -> [Rule; 2] {
    to_tunnel_ports(desired).map(|packets| format!("{packets} drop").into())
}

/// The first rules for packets that are routed from one link to another.
pub(super) fn passing(desired: &DesiredState) -> Vec<Rule> {
    let bridge = &desired.bridge;
    let mut rules = to_tunnel_ports(desired)
        .map(|packets| format!("{packets} jump to_tunnel_port"))
        .to_vec();
    // The reply of a published port would go to the tunnel's port, from a board's address.
    rules.push(format!(
        "iifname \"{bridge}\" udp sport {TUNNEL_PORT} ct direction original drop"
    ));
    if let Some(network) = desired.default_network() {
        let (ingress, range) = (bridge_name(network.vni), network.range);
        rules.extend([
            format!(
                "iifname \"{bridge}\" oifname \"{ingress}\" ip saddr @default_network ip daddr {range} accept"
            ),
            format!(
                "iifname \"{ingress}\" oifname \"{bridge}\" ip saddr {range} ip daddr @default_network accept"
            ),
        ]);
    }
    rules.into_iter().map(Rule::from).collect()
}

/// The first rules for source addresses. Replies from other boards only find addresses of this board's block.
pub(super) fn leaving(desired: &DesiredState) -> Vec<Rule> {
    let Some(network) = desired.default_network() else {
        return Vec::new();
    };
    let packets = format!(
        "oifname \"{}\" ip daddr {}",
        bridge_name(network.vni),
        network.range
    );
    vec![
        format!("{packets} ip saddr {} accept", network.own).into(),
        format!("{packets} snat ip to {}", network.board_address()).into(),
    ]
}
