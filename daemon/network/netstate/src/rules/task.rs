//! A task's own tables and routes: the virtual addresses that it may call, and by which board its answers go back.

use std::{
    collections::BTreeSet,
    net::{Ipv4Addr, Ipv6Addr},
};

use model::{DualStack, network_map::Overlay};
use nftables::{Balance, Family, NAT_OUTPUT, Rule, Set, Table, TableId, Type, Value};

use super::{NO_TRIES, PolicyRoutes, add_prompting};
use crate::Mac;
use crate::desired::{Attachment, DesiredState};

const IPV4: TableId = TableId {
    family: Family::Ip,
    name: "bramble",
};
const IPV6: TableId = TableId {
    family: Family::Ip6,
    name: "bramble",
};

/// All tables that a task may have.
pub const TASK_TABLES: [TableId; 2] = [IPV4, IPV6];

/// The rules to be in force in a task's namespace.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TaskRules {
    /// The packet filter.
    pub ipv4: Table,
    /// That of IPv6.
    pub ipv6: Table,
    /// The routes of its answers.
    pub policy_routes: PolicyRoutes,
    /// The routes of its answers to IPv6 clients of the mesh. Gateways stand for their [twins](crate::mesh_ipv6).
    pub twin_routes: PolicyRoutes,
}

/// The rules to be in force in a task's namespace; none for a task that needs no rules.
pub fn task_rules(desired: &DesiredState, attachment: &Attachment) -> Option<TaskRules> {
    if !attachment.has_own_rules() {
        return None;
    }
    let policy_routes = PolicyRoutes::of(desired, attachment);
    let local_endpoints = attachment.local_endpoints.iter();
    let overlays: Vec<&Overlay> = local_endpoints
        .filter_map(|local_endpoint| desired.overlay(local_endpoint.vni))
        .collect();
    let (mut ipv6, mut twin_routes) = (ipv6(attachment, &overlays), PolicyRoutes::default());
    let ingress = desired.ingress().filter(|_| desired.ipv6.has_twins);
    for (local_endpoint, link) in attachment.named_endpoints() {
        if let Some(mesh) = ingress.filter(|mesh| mesh.vni == local_endpoint.vni) {
            twin_routes = PolicyRoutes::of_twin(desired, mesh, local_endpoint.address, link);
            add_twin(&mut ipv6, &twin_routes, link);
        }
    }
    Some(TaskRules {
        ipv4: ipv4(desired, attachment, &overlays, &policy_routes),
        ipv6,
        policy_routes,
        twin_routes,
    })
}

fn ipv4(
    desired: &DesiredState,
    attachment: &Attachment,
    overlays: &[&Overlay],
    policy_routes: &PolicyRoutes,
) -> Table {
    let (mut table, bridge) = (Table::new(IPV4), &attachment.links.bridge);
    add_virtual_addresses(&mut table, overlays, &[Type::Ipv4], |_, address| Some(address));
    let there = there(attachment, overlays);
    let there = there.into_iter().map(|address| vec![address.into()]);
    table.set("there", Set::new(&[Type::Ipv4], there));
    add_zones(&mut table, policy_routes);
    add_prompting(&mut table);
    add_isolation(&mut table, desired, attachment);
    add_calls_of_boards(&mut table, "arriving", policy_routes);
    add_calls_of_tasks(&mut table, desired, attachment);
    table.base_chain("calling", NAT_OUTPUT, ["ip daddr vmap @virtual".into()]);
    add_gone(
        &mut table,
        Some("meta l4proto sctp reject with icmp type prot-unreachable"),
    );
    let mut leaving = vec![Rule::from(NO_TRIES)];
    leaving.extend(overlays.iter().map(|overlay| {
        let (subnet, prefix) = (overlay.subnet, overlay.prefix);
        // A caller of a published port may be on a LAN with the same subnet.
        let calls = if overlay.ingress { "" } else { "ct mark 0 " };
        Rule::from(format!(
            "{calls}ip daddr {subnet}/{prefix} ip daddr != @there jump gone"
        ))
    }));
    if attachment.internal_only {
        leaving.push(format!("oifname \"{bridge}\" ct direction original reject").into());
    } else if attachment.is_isolated() {
        // Containers of the default network have no filter that would keep this task's datagrams out.
        let (local, gateway) = (desired.subnet, desired.subnet.gateway());
        leaving.push(
            format!("oifname \"{bridge}\" ct mark 0 ip daddr {local} ip daddr != {gateway} jump gone").into(),
        );
    }
    table.base_chain("leaving", "filter hook output priority filter", leaving);
    if policy_routes.has_foreign_source() {
        // Calls from such a port, which are no answers, leave as others do.
        let masquerade = format!("oifname \"{bridge}\" ip saddr != {} masquerade", desired.subnet);
        table.base_chain(
            "posting",
            "nat hook postrouting priority srcnat",
            [masquerade.into()],
        );
    }
    table
}

/// The rules for the task's twin in the ingress network, which only answers the calls that boards pass on.
fn add_twin(table: &mut Table, twin_routes: &PolicyRoutes, link: &str) {
    add_zones(table, twin_routes);
    table.base_chain("marking", "filter hook prerouting priority mangle", []);
    add_calls_of_boards(table, "marking", twin_routes);
    let of_task = format!("iifname \"{link}\" ct state new ct mark 0 drop");
    table.chain("marking", [of_task.into()]);
    // The routes for datagrams also lead other packets from a published port there. Dropped here, they fail at once.
    let call = format!("oifname \"{link}\" ct state new drop");
    table.base_chain(
        "only_answers",
        "filter hook output priority filter",
        [call.into()],
    );
}

/// The table of IPv6, without the rules of the routing mesh.
fn ipv6(attachment: &Attachment, overlays: &[&Overlay]) -> Table {
    let mut table = Table::new(IPV6);
    // The board's bridge carries no IPv6, but its other containers could use the link-local address.
    table.base_chain(
        "arriving",
        "filter hook prerouting priority raw",
        [format!("iifname \"{}\" drop", attachment.links.bridge).into()],
    );
    let both: Vec<DualStack> = overlays.iter().filter_map(|overlay| overlay.dual_stack).collect();
    if both.is_empty() {
        return table;
    }
    add_virtual_addresses(&mut table, overlays, &[Type::Ipv6], Overlay::ipv6_of);
    let there = overlays.iter().flat_map(|overlay| {
        let own = attachment
            .local_endpoints
            .iter()
            .filter(|local_endpoint| local_endpoint.vni == overlay.vni);
        let others = overlay.endpoints.iter().map(|one| one.address);
        let all = others.chain(own.map(|local_endpoint| local_endpoint.address));
        all.filter_map(|address| overlay.ipv6_of(address))
    });
    let there = there.map(|address: Ipv6Addr| vec![address.into()]);
    table.set("there", Set::new(&[Type::Ipv6], there));
    add_prompting(&mut table);
    table.base_chain("calling", NAT_OUTPUT, ["ip6 daddr vmap @virtual".into()]);
    // The packet filter has no such answer for SCTP over IPv6: its caller waits.
    add_gone(&mut table, None);
    let leaving = both.iter().map(DualStack::subnet);
    let leaving = leaving.map(|subnet| format!("ip6 daddr {subnet} ip6 daddr != @there jump gone").into());
    table.base_chain("leaving", "filter hook output priority filter", leaving);
    table
}

/// A chain for each virtual address behind which there is somebody, and the map that leads to them; for the addresses that
/// `of` makes of a network's.
fn add_virtual_addresses<A: Into<Value> + Ord>(
    table: &mut Table,
    overlays: &[&Overlay],
    address_type: &'static [Type],
    of: impl Fn(&Overlay, Ipv4Addr) -> Option<A>,
) {
    let mut jumps = Vec::new();
    for overlay in overlays {
        for service in &overlay.services {
            let Some((number, address)) = service
                .address
                .and_then(|address| Some((u32::from(address), of(overlay, address)?)))
            else {
                continue;
            };
            let takers = overlay.endpoints.iter();
            let takers = takers.filter(|one| one.accepts_connections && one.service == service.service);
            let takers: BTreeSet<A> = takers.filter_map(|one| of(overlay, one.address)).collect();
            if takers.is_empty() {
                continue;
            }
            let name = format!("to_{number:08x}");
            let rule = Rule::Balance(Balance {
                protocol: None,
                to: takers.into_iter().map(|taker| vec![taker.into()]).collect(),
            });
            table.chain(name.clone(), [rule]);
            jumps.push((vec![address.into()], name));
        }
    }
    table.set("virtual", Set::jumps(address_type, jumps));
}

/// The chain for what is sent to nobody; `sctp` is the rule that says "no" to SCTP, which takes no other for one.
fn add_gone(table: &mut Table, sctp: Option<&'static str>) {
    // Nobody is there, or not any more. Answers to a call that came before the news of its caller are let pass.
    let answers = Rule::from("tcp flags & (syn | ack) == syn | ack accept");
    let refusals = [
        Some("meta l4proto tcp reject with tcp reset"),
        sctp,
        Some("reject"),
    ];
    let refusals = refusals.into_iter().flatten();
    let refusals = refusals.map(|refusal| Rule::Optional(refusal.into()));
    // For a kernel that can't refuse.
    let last = Rule::from("drop");
    table.chain("gone", [answers].into_iter().chain(refusals).chain([last]));
}

/// Calls by different boards are distinguished. A caller may use one port for calls to two boards, and both come here, with one
/// address and port for two connections: so each board's have a zone of their own in the table of connections, and where
/// two would look the same to the task, the kernel gives the later one another port.
fn add_zones(table: &mut Table, policy_routes: &PolicyRoutes) {
    // Boards' addresses in one network differ in these bits, and keep their zone whoever comes or goes.
    let zone = |board: Ipv4Addr| u32::from(board) & 0xffff;
    // A rule for each: a map within a rule is empty for a packet that comes just as the rule is replaced, and its connection would be reset.
    let rule = |board| {
        format!(
            "ether saddr {} ct original zone set {}",
            Mac::of(board),
            zone(board)
        )
    };
    let rules: Vec<Rule> = policy_routes.ingress_nodes().map(rule).map(Rule::from).collect();
    if rules.is_empty() {
        return;
    }
    table.base_chain("zones", "filter hook prerouting priority raw", rules);
    // Nothing to translate, but for the kernel to look whether a port is taken.
    table.base_chain("coming", "nat hook input priority 100", []);
}

/// The chain for arriving packets, which keeps the other containers of the board's bridge from an isolated task.
fn add_isolation(table: &mut Table, desired: &DesiredState, attachment: &Attachment) {
    let (local, gateway) = (desired.subnet, desired.subnet.gateway());
    let from_bridge = Rule::from(format!(
        "iifname \"{}\" ip saddr {local} ip saddr != {gateway} drop",
        attachment.links.bridge
    ));
    table.base_chain(
        "arriving",
        "filter hook prerouting priority mangle",
        attachment.is_isolated().then_some(from_bridge),
    );
}

/// A call that came in by a board's mesh has that board's mark, and so have its answers: their route depends on it.
fn add_calls_of_boards(table: &mut Table, arriving: &'static str, policy_routes: &PolicyRoutes) {
    let marks = policy_routes.ingress_nodes().map(|board| {
        let mac = Value::Mac(Mac::of(board).0);
        (vec![mac], vec![Value::Mark(board.into())])
    });
    table.set("ingress_nodes", Set::map(&[Type::Mac], &[Type::Mark], marks));
    table.chain(
        arriving,
        [
            "ct state new ct mark set ether saddr map @ingress_nodes".into(),
            "ct mark != 0 meta mark set ct mark".into(),
        ],
    );
    table.base_chain(
        "answering",
        "route hook output priority mangle",
        ["ct mark != 0 meta mark set ct mark".into()],
    );
}

/// Everything that publishes a port is in the ingress network, so other tasks reach only the published ports there.
fn add_calls_of_tasks(table: &mut Table, desired: &DesiredState, attachment: &Attachment) {
    let mut local_endpoints = attachment.named_endpoints();
    let Some((link, targets)) = local_endpoints.find_map(|(local_endpoint, link)| {
        let mesh = desired
            .overlay(local_endpoint.vni)
            .filter(|overlay| overlay.ingress)?;
        Some((link, desired.targets(mesh, local_endpoint.address)))
    }) else {
        return;
    };
    let (single, ranges): (Vec<_>, Vec<_>) = targets.into_iter().partition(|span| span.first == span.last);
    let single = single
        .iter()
        .map(|span| vec![span.protocol.into(), span.first.into()]);
    table.set("published", Set::new(&[Type::Protocol, Type::Port], single));
    let ranges = ranges
        .iter()
        .map(|span| format!("{} dport {}-{} accept", span.protocol, span.first, span.last));
    let others = [
        "meta l4proto . th dport @published accept",
        "icmp type echo-request accept",
        "drop",
    ];
    table.chain("from_tasks", ranges.map(Rule::from).chain(others.map(Rule::from)));
    let unmarked = format!("iifname \"{link}\" ct state new ct mark 0 jump from_tasks");
    table.chain("arriving", [unmarked.into()]);
}

/// All addresses in the task's networks that are somebody's.
fn there(attachment: &Attachment, overlays: &[&Overlay]) -> BTreeSet<Ipv4Addr> {
    let own = attachment
        .local_endpoints
        .iter()
        .map(|local_endpoint| local_endpoint.address);
    let others = overlays.iter().flat_map(|overlay| {
        let endpoints = overlay.endpoints.iter().map(|one| one.address);
        let boards = overlay.peers.iter().map(|peer| peer.address);
        endpoints.chain(boards).chain([overlay.board])
    });
    own.chain(others).collect()
}
