//! The board's table: host ports, the routing mesh, and which packets may pass.

use std::{
    collections::BTreeSet,
    net::{Ipv4Addr, SocketAddrV4},
};

use model::{
    PortProtocol,
    network_map::{Overlay, TUNNEL_PORT},
};
use nftables::{Balance, Family, NAT_OUTPUT, Rule, Set, Table, TableId, Type, Value, Values};

use super::ranges::{self, add_ranges, jump};
use super::{NO_TRIES, OF_PROGRAM, add_prompting, between_boards, board_ipv6, floating};
use crate::{
    desired::DesiredState,
    overlay::bridge_name,
    wireguard::{DEVICE, clear_ends},
};

/// The board's table.
pub const BOARD_TABLE: TableId = TableId {
    family: Family::Inet,
    name: "bramble",
};

/// A published port.
const PORT: &[Type] = &[Type::Protocol, Type::Port];

/// The complete table of the board.
pub fn board_table(desired: &DesiredState) -> Table {
    let mut table = Table::new(BOARD_TABLE);
    let host_ports = desired
        .host_ports()
        .into_iter()
        .filter(|(port, _)| port.following == 0)
        .map(|(port, address)| {
            let from = port_values(port.protocol, port.published);
            (from, vec![address.into(), port.target.into()])
        });
    let host_ports = Set::map(PORT, &[Type::Ipv4, Type::Port], host_ports);
    table.set("host_ports", host_ports);
    add_mesh(&mut table, desired);
    add_bound_ports(&mut table, desired);
    add_ranges(&mut table, desired);
    floating::add_chain(&mut table, desired);
    for (name, own) in [
        ("own", desired.program_ports()),
        ("own_loopback", desired.loopback_ports()),
    ] {
        let own = own.iter();
        let own = own.map(|(protocol, published)| port_values(*protocol, *published));
        table.set(name, Set::new(PORT, own));
    }
    add_addresses(&mut table, desired);
    add_prompting(&mut table);
    between_boards::add_sets_and_chains(&mut table, desired);
    add_translations(&mut table, desired);
    super::proxy::add_redirects(&mut table, desired);
    add_filters(&mut table, desired);
    super::vouching::add(&mut table, desired);
    board_ipv6::add(&mut table, desired);
    table
}

fn port_values(protocol: PortProtocol, port: u16) -> Values {
    vec![protocol.into(), port.into()]
}

/// A rule that hands a port's connections to its backends in turn; none if there are none.
fn balance(protocol: PortProtocol, backends: &BTreeSet<SocketAddrV4>) -> Option<Rule> {
    let to = |backend: &SocketAddrV4| vec![(*backend.ip()).into(), backend.port().into()];
    (!backends.is_empty()).then(|| {
        Rule::Balance(Balance {
            protocol: Some(protocol),
            to: backends.iter().map(to).collect(),
        })
    })
}

/// A chain for each published port, the map that leads to them, and the ports without a task that takes connections.
fn add_mesh(table: &mut Table, desired: &DesiredState) {
    let (mut served, mut unserved) = (Vec::new(), Vec::new());
    for port in &desired.network_map().ports {
        let (protocol, published) = (port.protocol, port.published);
        match balance(protocol, &desired.backends(port)) {
            // The daemon's server at port 80 goes by this set.
            None if port.span().contains(PortProtocol::Tcp, 80) => unserved.push(port_values(protocol, 80)),
            _ if port.following > 0 => {}
            None => unserved.push(port_values(protocol, published)),
            Some(rule) => {
                let name = format!("mesh_{protocol}_{published}");
                served.push((port_values(protocol, published), name.clone()));
                table.chain(name, [rule]);
            }
        }
    }
    table.set("mesh", Set::jumps(PORT, served));
    table.set("unserved", Set::new(PORT, unserved));
}

/// The same for ports that are published at one address.
fn add_bound_ports(table: &mut Table, desired: &DesiredState) {
    let mut served = Vec::new();
    for bound in desired.bound_ports().filter(|bound| bound.port.following == 0) {
        let (address, protocol, published) = (bound.address, bound.port.protocol, bound.port.published);
        if let Some(rule) = balance(protocol, &desired.backends(&bound.port)) {
            let name = format!("bound_{:08x}_{protocol}_{published}", u32::from(address));
            let port = vec![address.into(), protocol.into(), published.into()];
            served.push((port, name.clone()));
            table.chain(name, [rule]);
        }
    }
    let bound = Set::jumps(&[Type::Ipv4, Type::Protocol, Type::Port], served);
    table.set("bound", bound);
}

/// The sets of links and addresses by which packets are distinguished.
fn add_addresses(table: &mut Table, desired: &DesiredState) {
    let overlays = &desired.network_map().networks;
    let bridges = || overlays.iter().map(|one| Value::Link(bridge_name(one.vni)));
    let links = bridges().map(|bridge| vec![bridge]);
    table.set("overlays", Set::new(&[Type::Link], links));
    let within = bridges().map(|bridge| vec![bridge.clone(), bridge]);
    table.set("within", Set::new(&[Type::Link, Type::Link], within));
    table.set(
        "endpoints",
        Set::new(&[Type::Link, Type::Ipv4], endpoints(desired)),
    );
    let boards = overlays.iter().flat_map(|overlay| {
        let peers = overlay.peers.iter().map(|peer| peer.address);
        peers.chain([overlay.board])
    });
    let there = desired.addresses().into_iter().chain(boards);
    table.set("there", addresses(there));
    let internal_only = desired.remaining().filter(|attachment| attachment.internal_only);
    table.set(
        "closed",
        addresses(internal_only.map(|attachment| attachment.address)),
    );
}

pub(super) fn addresses(all: impl Iterator<Item = Ipv4Addr>) -> Set {
    Set::new(&[Type::Ipv4], all.map(|address| vec![address.into()]))
}

/// All that is in the networks, each with its bridge: the managers' lists, and the endpoints that are on this board already.
fn endpoints(desired: &DesiredState) -> impl Iterator<Item = Values> {
    let overlays = desired.network_map().networks.iter();
    let listed = overlays.flat_map(|overlay| overlay.endpoints.iter().map(|one| (overlay.vni, one.address)));
    let local = desired
        .remaining()
        .flat_map(|attachment| &attachment.local_endpoints);
    let local = local.filter(|one| desired.overlay(one.vni).is_some());
    let all: BTreeSet<_> = listed.chain(local.map(|one| (one.vni, one.address))).collect();
    all.into_iter()
        .map(|(vni, address)| vec![Value::Link(bridge_name(vni)), address.into()])
}

/// Chains that lead connections to published ports, and lend them an address for the way back.
fn add_translations(table: &mut Table, desired: &DesiredState) {
    let (bridge, subnet) = (&desired.bridge, desired.subnet);
    table.base_chain(
        "arriving",
        "nat hook prerouting priority dstnat",
        [
            "iifname @overlays accept".into(),
            "meta nfproto ipv4 fib daddr type local jump arrived".into(),
        ],
    );
    table.base_chain(
        "from_board",
        NAT_OUTPUT,
        ["meta nfproto ipv4 fib daddr type local jump published".into()],
    );
    add_lookups(table, desired);
    table.base_chain(
        "leaving",
        "nat hook postrouting priority srcnat",
        between_boards::leaving(desired)
            .into_iter()
            .chain(floating::leaving(desired)),
    );
    table.chain(
        "leaving",
        [
            format!("oifname != \"{bridge}\" ip saddr {subnet} masquerade").into(),
            format!("oifname \"{bridge}\" ip saddr 127.0.0.0/8 masquerade").into(),
            "oifname @overlays ip saddr 127.0.0.0/8 masquerade".into(),
            format!("oifname \"{bridge}\" ip saddr {subnet} ct status dnat masquerade").into(),
        ],
    );
}

/// The chains that find the task for a call to a port of the board: for calls from elsewhere, and for the board's own.
fn add_lookups(table: &mut Table, desired: &DesiredState) {
    let rule = |text: &'static str| Some(Rule::from(text));
    // Only the board's own programs reach what is published at its loopback address.
    // What programs of the board listen at stays theirs, whenever they begin: ssh is not to be cut off by a service. Kernels without the
    // module for that, such as WSL's, give it to the service.
    let arrived = [
        rule("dnat ip to meta l4proto . th dport map @host_ports"),
        jump(table, "", ranges::HOST),
        Some(Rule::Optional(OF_PROGRAM.into())),
        rule("ip daddr != 127.0.0.0/8 ip daddr . meta l4proto . th dport vmap @bound"),
        jump(table, "ip daddr != 127.0.0.0/8 ", ranges::BOUND),
        rule("meta l4proto . th dport vmap @mesh"),
        jump(table, "", ranges::MESH),
        jump(table, "", floating::CHAIN),
        // Last: whoever publishes port 80, or listens at it, has it. A published port without containers is to refuse.
        desired.port_80.filter(|_| desired.proxy.is_none()).map(|port| {
            format!("tcp dport 80 meta l4proto . th dport != @unserved redirect to :{port}").into()
        }),
    ];
    table.chain("arrived", arrived.into_iter().flatten());
    let published = [
        rule("dnat ip to meta l4proto . th dport map @host_ports"),
        jump(table, "", ranges::HOST),
        rule("ip daddr . meta l4proto . th dport vmap @bound"),
        jump(table, "", ranges::BOUND),
        rule("meta l4proto . th dport @own accept"),
        // Programs such as systemd-resolved keep their ports at loopback addresses. At the board's other addresses these ports lead to
        // services, such as a DNS server.
        rule("ip daddr 127.0.0.0/8 meta l4proto . th dport @own_loopback accept"),
        rule("meta l4proto . th dport vmap @mesh"),
        jump(table, "", ranges::MESH),
        jump(table, "", floating::CHAIN),
    ];
    table.chain("published", published.into_iter().flatten());
}

/// Chains that decide which packets may come in, pass and leave.
fn add_filters(table: &mut Table, desired: &DesiredState) {
    let bridge = &desired.bridge;
    // route_localnet is on for bridges: the board's loopback addresses are nothing for tasks all the same.
    table.base_chain(
        "loopback",
        "filter hook prerouting priority raw",
        [
            format!("iifname \"{bridge}\" ip daddr 127.0.0.0/8 drop").into(),
            "iifname @overlays ip daddr 127.0.0.0/8 drop".into(),
        ],
    );
    // Refused at once, so that no program waits for an answer. SCTP takes only this kind of refusal. A kernel that can't refuse drops.
    table.chain(
        "gone",
        [
            Rule::Optional("meta l4proto tcp reject with tcp reset".into()),
            Rule::Optional("meta l4proto sctp reject with icmp type prot-unreachable".into()),
            Rule::Optional("reject".into()),
            "drop".into(),
        ],
    );
    let first = std::iter::once("iifname . oifname @within accept".into());
    let first = first.chain(between_boards::passing(desired));
    let first = first.chain(board_ipv6::passing(desired));
    table.base_chain("passing", "filter hook forward priority filter", first);
    // Whom tasks did not call reaches them by published ports only, even if routed here on purpose. Networks of the cluster
    // have no way out here but the answers of the mesh. Sessions of who is gone are cut. The way to the world is IPv4's alone: by
    // IPv6 a task could pass by what closes it.
    table.chain(
        "passing",
        [
            "oifname @overlays oifname . ip daddr != @endpoints jump gone".into(),
            "ct state established,related accept".into(),
            format!("iifname \"{bridge}\" ip saddr @closed jump gone").into(),
            format!("iifname \"{bridge}\" meta nfproto ipv6 jump gone").into(),
            "ct status dnat accept".into(),
            "iifname @overlays jump gone".into(),
            "oifname @overlays drop".into(),
            format!("oifname != \"{bridge}\" accept").into(),
            format!("iifname \"{bridge}\" accept").into(),
            "drop".into(),
        ],
    );
    add_own_filters(table, desired);
}

/// Chains for the packets that the board itself receives and sends.
fn add_own_filters(table: &mut Table, desired: &DesiredState) {
    let bridge = &desired.bridge;
    // Networks of the cluster do not reach the board itself, and nobody does by IPv6: a task could name itself the board's router.
    let entering: [Rule; 7] = [
        "ct state established,related accept".into(),
        "iifname @overlays icmp type echo-request accept".into(),
        "iifname @overlays jump gone".into(),
        format!("iifname \"{bridge}\" ip saddr @closed jump gone").into(),
        format!("iifname \"{bridge}\" meta nfproto ipv6 drop").into(),
        Rule::Optional(format!("meta l4proto . th dport @unserved {OF_PROGRAM}").into()),
        "fib daddr type local meta l4proto . th dport @unserved jump gone".into(),
    ];
    let overlays = &desired.network_map().networks;
    let entering = entering
        .into_iter()
        .chain(jump(table, "", ranges::UNSERVED))
        .chain(tunnels(overlays));
    let entering = board_ipv6::entering(desired).into_iter().chain(entering);
    let entering = between_boards::entering(desired).into_iter().chain(entering);
    table.base_chain("entering", "filter hook input priority filter", entering);
    // A task that calls a neighbour by the board's address must not get an ICMP redirect: its packets would go past the translation.
    let redirect = Rule::from(format!("oifname \"{bridge}\" icmp type redirect drop"));
    let sending = std::iter::once(Rule::from(NO_TRIES))
        .chain(kept_in(overlays))
        .chain(to_nobody(desired))
        .chain([redirect]);
    table.base_chain("sending", "filter hook output priority filter", sending);
}

/// A match of the packets of these networks' tunnels; none if there are none. A network's number is in the fifth to seventh octet
/// after UDP's header.
fn packets(overlays: &[Overlay], encrypted: bool) -> Option<String> {
    let meant = overlays.iter().filter(|overlay| overlay.encrypted == encrypted);
    let numbers: Vec<String> = meant.map(|overlay| format!("{:#x}", overlay.vni)).collect();
    let packets = || format!("udp dport {TUNNEL_PORT} @th,96,24 {{ {} }}", numbers.join(", "));
    (!numbers.is_empty()).then(packets)
}

/// Only the other boards may put packets into the networks' tunnels; into those of encrypted ones only what was encrypted.
fn tunnels(overlays: &[Overlay]) -> Vec<Rule> {
    let boards: BTreeSet<String> = clear_ends(overlays).map(|end| end.to_string()).collect();
    let boards: Vec<String> = boards.into_iter().collect();
    let others = match boards.as_slice() {
        [] => String::new(),
        boards => format!("ip saddr != {{ {} }} ", boards.join(", ")),
    };
    let clear = packets(overlays, false).map(|packets| {
        [
            format!("{packets} {others}drop"),
            format!("meta nfproto ipv6 {packets} drop"),
        ]
    });
    let encrypted = packets(overlays, true).map(|packets| {
        [
            format!("iifname != \"{DEVICE}\" {packets} drop"),
            format!("iifname \"{DEVICE}\" udp dport != {TUNNEL_PORT} drop"),
            format!("iifname \"{DEVICE}\" meta l4proto != udp drop"),
        ]
    });
    let rules = clear.into_iter().flatten().chain(encrypted.into_iter().flatten());
    rules.map(Rule::from).collect()
}

/// Nothing of an encrypted network leaves the board but by WireGuard, whatever its routes say.
fn kept_in(overlays: &[Overlay]) -> Option<Rule> {
    packets(overlays, true).map(|packets| format!("oifname != \"{DEVICE}\" {packets} drop").into())
}

/// The board's own calls to who is gone. The link of a call that was translated is still said to be the one before.
fn to_nobody(desired: &DesiredState) -> impl Iterator<Item = Rule> {
    let overlays = desired.network_map().networks.iter();
    let routed = overlays.filter(|overlay| desired.is_routed(overlay));
    routed.map(|overlay| {
        let (subnet, prefix) = (overlay.subnet, overlay.prefix);
        format!("ip daddr {subnet}/{prefix} ip daddr != @there jump gone").into()
    })
}
