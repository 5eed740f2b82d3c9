//! The board's rules for the routing mesh over IPv6: TCP and UDP connections go to the [twins](crate::mesh_ipv6) of the backends.
//!
//! A board that clients can't reach by IPv6 has only the rule that its tasks need.

use std::{
    collections::BTreeSet,
    net::{Ipv4Addr, SocketAddr},
};

use model::{
    PortProtocol,
    network_map::{MeshPort, Overlay},
};
use nftables::{Balance, Rule, Set, Table, Type};

use super::OF_PROGRAM;
use super::ranges::{jump, translate};
use crate::{
    desired::DesiredState,
    mesh_ipv6::{twin, twin_prefix},
    overlay::bridge_name,
};

/// The size of the IPv6 and TCP headers, in bytes.
const TCP_HEADERS: u32 = 60;
/// The chain of the mesh's ranges.
const RANGES: &str = "mesh6_ranges";

/// The ingress network, if the board passes IPv6 clients on to it.
fn served(desired: &DesiredState) -> Option<&Overlay> {
    let is_served = desired.ipv6.has_twins && !desired.ipv6.prefixes.is_empty();
    desired.ingress().filter(|_| is_served)
}

/// The rule that lets tasks find their gateway, which comes before the board refuses their packets.
pub(super) fn entering(desired: &DesiredState) -> Option<Rule> {
    let link = bridge_name(desired.ingress().filter(|_| desired.ipv6.has_twins)?.vni);
    Some(format!("iifname \"{link}\" icmpv6 type nd-neighbor-solicit accept").into())
}

/// The rule for forwarded packets, which comes before established connections are accepted.
pub(super) fn passing(desired: &DesiredState) -> Option<Rule> {
    let is_needed = desired.ipv6.forwards_mesh_only || served(desired).is_some();
    is_needed.then(|| "meta nfproto ipv6 jump passing6".into())
}

/// Adds everything else, to a table that is otherwise complete.
pub(super) fn add(table: &mut Table, desired: &DesiredState) {
    if let Some(ingress) = served(desired) {
        add_translations(table, desired, ingress);
        add_filters(table, desired, ingress);
    }
    if desired.ipv6.forwards_mesh_only {
        // With `br_netfilter`, the frames within the owner's bridges come here too.
        let others = ["meta iifkind \"bridge\" meta oifkind \"bridge\" return", "drop"];
        table.chain("passing6", others.map(Rule::from));
    }
}

fn ports(desired: &DesiredState) -> impl Iterator<Item = &MeshPort> {
    let ports = desired.network_map().ports.iter();
    ports.filter(|port| port.protocol != PortProtocol::Sctp)
}

/// The addresses of tasks whose boards would drop IPv6 packets. A port with no other backends refuses connections.
fn without_twins(ingress: &Overlay) -> BTreeSet<Ipv4Addr> {
    let boards = ingress.peers.iter().filter(|peer| !peer.mesh_ipv6);
    let nodes: BTreeSet<_> = boards.map(|peer| &peer.node).collect();
    let endpoints = ingress.endpoints.iter().filter(|one| nodes.contains(&one.node));
    endpoints.map(|one| one.address).collect()
}

fn add_translations(table: &mut Table, desired: &DesiredState, ingress: &Overlay) {
    let (excluded, mut jumps) = (without_twins(ingress), Vec::new());
    for port in ports(desired) {
        let backends = desired.backends(port).into_iter();
        let backends = backends.filter(|backend| !excluded.contains(backend.ip()));
        let backends = backends.map(|backend| (twin(*backend.ip()), backend.port()));
        if port.following > 0 {
            let backends: BTreeSet<SocketAddr> = backends.map(SocketAddr::from).collect();
            translate(table, RANGES, "", port.span(), &backends);
            continue;
        }
        let to: Vec<_> = backends
            .map(|(address, port)| vec![address.into(), port.into()])
            .collect();
        if !to.is_empty() {
            let (name, protocol) = (
                format!("mesh6_{}_{}", port.protocol, port.published),
                Some(port.protocol),
            );
            jumps.push((vec![port.protocol.into(), port.published.into()], name.clone()));
            table.chain(name, [Rule::Balance(Balance { protocol, to })]);
        }
    }
    table.set("mesh6", Set::jumps(&[Type::Protocol, Type::Port], jumps));
    // The kernel does not forward packets from link-local and loopback addresses. Untranslated, they are refused.
    let lookups = [
        "ip6 saddr { ::1, fe80::/10 } return",
        "ip6 daddr ::1 return",
        "meta l4proto . th dport @own return",
        "meta l4proto . th dport vmap @mesh6",
    ];
    let ranges = jump(table, "", RANGES);
    table.chain("published6", lookups.map(Rule::from).into_iter().chain(ranges));
    let of_program = Rule::Optional(OF_PROGRAM.into());
    table.chain("arrived6", [of_program, "jump published6".into()]);
    table.chain(
        "arriving",
        ["meta nfproto ipv6 fib daddr type local jump arrived6".into()],
    );
    table.chain(
        "from_board",
        ["meta nfproto ipv6 fib daddr type local jump published6".into()],
    );
}

fn add_filters(table: &mut Table, desired: &DesiredState, ingress: &Overlay) {
    let link = bridge_name(ingress.vni);
    let local = desired
        .remaining()
        .flat_map(|attachment| &attachment.local_endpoints);
    let local = local.filter(|one| one.vni == ingress.vni).map(|one| one.address);
    let endpoints = ingress.endpoints.iter().map(|one| one.address).chain(local);
    let endpoints = endpoints.map(|address| vec![twin(address).into()]);
    table.set("endpoints6", Set::new(&[Type::Ipv6], endpoints));
    add_reach(table, desired);
    let passing = [
        format!("oifname \"{link}\" ip6 daddr != @endpoints6 jump gone"),
        format!("oifname \"{link}\" ct status dnat jump reach6"),
        format!("oifname \"{link}\" return"),
        format!("iifname \"{link}\" return"),
    ];
    table.chain("passing6", passing.map(Rule::from));
    let (subnet, prefix) = (twin(ingress.subnet), twin_prefix(ingress.prefix));
    let to_nobody = format!("ip6 daddr {subnet}/{prefix} ct status dnat ip6 daddr != @endpoints6 jump gone");
    table.chain("sending", [to_nobody.into()]);
    if let Some(mtu) = desired.ingress_path_mtu {
        let size = mtu.saturating_sub(TCP_HEADERS);
        let clamp =
            format!("\"{link}\" meta nfproto ipv6 tcp flags & syn == syn tcp option maxseg size set {size}");
        table.chain("clamp_in", [format!("iifname {clamp}").into()]);
        table.chain("clamp_out", [format!("oifname {clamp}").into()]);
    }
}

/// The chain that refuses clients beyond a port's reach. Every packet passes it, so a narrower reach also ends open connections.
fn add_reach(table: &mut Table, desired: &DesiredState) {
    let global = desired
        .ipv6
        .prefixes
        .iter()
        .filter(|prefix| !prefix.addr().is_unique_local());
    let lan: String = global.map(|prefix| format!("{prefix}, ")).collect();
    let mut rules = vec![
        Rule::from(format!("ip6 saddr {{ {lan}fc00::/7 }} return")),
        // Errors such as "packet too big" come from routers anywhere.
        "ct state related return".into(),
    ];
    rules.extend(ports(desired).filter(|port| !port.reach.is_lan()).map(|port| {
        let span = port.span();
        let numbers = match span.first == span.last {
            true => span.first.to_string(),
            false => format!("{}-{}", span.first, span.last),
        };
        Rule::from(format!(
            "meta l4proto {} ct original proto-dst {numbers} return",
            span.protocol
        ))
    }));
    rules.push("jump gone".into());
    table.chain("reach6", rules);
}
