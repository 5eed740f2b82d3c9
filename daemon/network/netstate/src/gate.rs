//! The gate of a task that may sleep: its packet filter, and the decision which packets wait.
//!
//! The filter counts the packets of clients outside the app, and apart from them those of the app's own calls. Keepalives count as neither.
//! Unless the gate is open, the filter also queues datagrams and the first packets of
//! connections. A released packet continues unchanged, so the program gets the client's own connection and address.

mod sockets;

use std::{collections::BTreeSet, net::IpAddr};

use exec::GateState;
use model::{PortProtocol, route::MONITOR_DSCP};
use nftables::{Chain, Family, Rule, Set, Table, TableId, Type};

pub use sockets::{SOCKET_LISTS, Sockets};

/// A port in a task.
pub type Port = (PortProtocol, u16);

/// The table, in the task's namespace.
pub const TABLE: TableId = TableId {
    family: Family::Inet,
    name: "bramble_gate",
};
/// The chain that counts the packets of clients outside the app.
pub const COUNTER: &str = "count";
/// The chain that counts the packets of the app's calls to the outside.
pub const OWN_COUNTER: &str = "count_own";
/// A longer TCP packet has data, whatever its options. A shorter packet with data ends a write, and so has the flag PSH.
const MAX_EMPTY_SEGMENT: u16 = 120;
/// The queue for clients outside the app. Programs that have queues of their own use low numbers.
pub const OUTSIDE_QUEUE: u16 = 25200;
/// The queue for the app's own tasks.
pub const APP_QUEUE: u16 = 25201;
/// The lowest port that Linux chooses for clients.
const EPHEMERAL: u16 = 32768;

/// The table of an open gate, without the app's addresses.
pub fn table() -> Table {
    let mut table = Table::new(TABLE);
    table.set("app_ipv4", Set::new(&[Type::Ipv4], []));
    table.set("app_ipv6", Set::new(&[Type::Ipv6], []));
    let arriving: [Rule; 11] = [
        "iif lo accept".into(),
        "meta pkttype != host accept".into(),
        "meta l4proto != { tcp, udp, sctp } accept".into(),
        // The kernel refuses a monitor while the program sleeps, and the proxy then answers.
        format!("ip dscp {MONITOR_DSCP} meta l4proto tcp accept").into(),
        format!("tcp flags & (syn | psh) == 0 meta length <= {MAX_EMPTY_SEGMENT} accept").into(),
        "ip saddr != @app_ipv4 jump classify".into(),
        "ip6 saddr != @app_ipv6 jump classify".into(),
        // Replies of name servers and time servers to a program that is stopping.
        format!("udp sport < 1024 udp dport >= {EPHEMERAL} accept").into(),
        "tcp flags & (syn | ack) == syn goto request".into(),
        "udp dport != 0 goto request".into(),
        "sctp vtag 0 goto request".into(),
    ];
    // After reassembly, and before connection tracking: each held datagram of a flow would get its own entry, and the entries would clash.
    table.base_chain("arriving", "filter hook prerouting priority -350", arriving);

    // An upload gets nothing back but empty segments.
    let leaving = [("ip", "app_ipv4"), ("ip6", "app_ipv6")].map(|(family, app)| {
        let is_own_data = format!("tcp sport >= {EPHEMERAL} tcp flags & psh == psh");
        Rule::from(format!(
            "oif != lo {is_own_data} {family} daddr != @{app} goto {OWN_COUNTER}"
        ))
    });
    table.base_chain("leaving", "filter hook output priority 0", leaving);

    let classify = [
        format!("tcp flags & (syn | ack) == syn goto {COUNTER}"),
        format!("th dport >= {EPHEMERAL} goto {OWN_COUNTER}"),
        format!("goto {COUNTER}"),
    ];
    table.chain("classify", classify.map(Rule::from));
    for counter in [COUNTER, OWN_COUNTER] {
        table.chain(counter, [Rule::from("counter")]);
    }

    let request = [
        "ip saddr @app_ipv4 goto from_app",
        "ip6 saddr @app_ipv6 goto from_app",
        "goto from_outside",
    ];
    table.chain("request", request.map(Rule::from));
    for (name, chain) in queueing_chains(None) {
        table.chain(name, chain.rules);
    }
    table
}

/// The chains that depend on the gate's state. Without a state, nothing is queued.
pub fn queueing_chains(state: Option<GateState>) -> [(&'static str, Chain); 2] {
    let chain = |rule: Option<Rule>| Chain {
        hook: None,
        rules: rule.into_iter().collect(),
    };
    // A program that runs must not depend on the daemon.
    let outside = state.map(|state| Rule::Queue {
        number: OUTSIDE_QUEUE,
        bypass: state == GateState::Open,
    });
    let app = matches!(state, Some(GateState::Starting | GateState::Open)).then_some(Rule::Queue {
        number: APP_QUEUE,
        bypass: true,
    });
    [("from_outside", chain(outside)), ("from_app", chain(app))]
}

/// The script for `nft` that replaces the app's addresses. It keeps the counter and the held packets.
pub fn address_script(app: &BTreeSet<IpAddr>) -> String {
    let mut lines = vec![format!(
        "flush set {TABLE} app_ipv4\nflush set {TABLE} app_ipv6\n"
    )];
    for address in app {
        let set = if address.is_ipv4() { "app_ipv4" } else { "app_ipv6" };
        lines.push(format!("add element {TABLE} {set} {{ {address} }}\n"));
    }
    lines.concat()
}

/// What a queued packet waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// The packet may pass.
    Nothing,
    /// A socket at the packet's port.
    Listener,
    /// Another state of the gate.
    State,
}

/// Decides on a packet, by its queue and its first bytes.
pub fn waits_for(state: GateState, listening: &BTreeSet<Port>, queue: u16, head: &[u8]) -> Wait {
    let port = destination(head);
    // A datagram may be a reply that the program needs for its start.
    let is_datagram = matches!(port, Some((PortProtocol::Udp, _)));
    match state {
        GateState::Closed if queue == APP_QUEUE => Wait::Nothing,
        GateState::Closed => Wait::State,
        GateState::Starting if queue == OUTSIDE_QUEUE && !is_datagram => Wait::State,
        _ if port.is_some_and(|port| !listening.contains(&port)) => Wait::Listener,
        _ => Wait::Nothing,
    }
}

/// True if a program listens at all the ports that it had before its sleep, except random ports. False if no such port is known.
pub fn listens_again(before: &BTreeSet<Port>, now: &BTreeSet<Port>) -> bool {
    let mut fixed = before.iter().filter(|(_, number)| *number < EPHEMERAL).peekable();
    fixed.peek().is_some() && fixed.all(|port| now.contains(port))
}

fn destination(packet: &[u8]) -> Option<Port> {
    const IPV6_FRAGMENT: u8 = 44;
    let first = *packet.first()?;
    let (protocol_at, header_length) = match first >> 4 {
        4 => (9_usize, usize::from(first & 0xf) * 4),
        6 if packet.get(6) == Some(&IPV6_FRAGMENT) => (40, 48),
        6 => (6, 40),
        _ => return None,
    };
    let protocol = match packet.get(protocol_at)? {
        6 => PortProtocol::Tcp,
        17 => PortProtocol::Udp,
        132 => PortProtocol::Sctp,
        _ => return None,
    };
    let port = packet.get(header_length + 2..)?.first_chunk::<2>()?;
    Some((protocol, u16::from_be_bytes(*port)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use GateState::{Closed, Open, Starting};
    use PortProtocol::{Tcp, Udp};

    fn to_port_80(protocol: u8) -> [u8; 24] {
        let mut packet = [0; 24];
        (packet[0], packet[9], packet[23]) = (0x45, protocol, 80);
        packet
    }

    #[test]
    fn packets_wait_for_the_state_and_then_for_their_port() {
        let (tcp, udp) = (to_port_80(6), to_port_80(17));
        let ports = [
            BTreeSet::from([(Tcp, 81)]),
            BTreeSet::from([(Tcp, 80), (Udp, 80)]),
        ];
        for (state, queue, packet, expected) in [
            (Closed, OUTSIDE_QUEUE, tcp, [Wait::State; 2]),
            (Closed, OUTSIDE_QUEUE, udp, [Wait::State; 2]),
            (Closed, APP_QUEUE, tcp, [Wait::Nothing; 2]),
            (Starting, OUTSIDE_QUEUE, tcp, [Wait::State; 2]),
            (Starting, OUTSIDE_QUEUE, udp, [Wait::Listener, Wait::Nothing]),
            (Starting, APP_QUEUE, tcp, [Wait::Listener, Wait::Nothing]),
            (Open, OUTSIDE_QUEUE, tcp, [Wait::Listener, Wait::Nothing]),
        ] {
            let waits = ports
                .each_ref()
                .map(|ports| waits_for(state, ports, queue, &packet));
            assert_eq!(waits, expected, "{state:?} {queue} {packet:?}");
        }
    }

    #[test]
    fn truncated_packets_have_no_port() {
        let mut fragment = [0_u8; 52];
        (fragment[0], fragment[6], fragment[40], fragment[51]) = (0x60, 44, 17, 80);
        for packet in [&to_port_80(17)[..], &fragment[..]] {
            assert_eq!(destination(packet), Some((Udp, 80)));
            assert!((0..packet.len()).all(|length| destination(&packet[..length]).is_none()));
        }
    }

    #[test]
    fn only_fixed_ports_must_listen_again() {
        let now = BTreeSet::from([(Tcp, 80)]);
        assert!(listens_again(&[(Tcp, 80), (Udp, 40000)].into(), &now));
        assert!(!listens_again(&[(Tcp, 80), (Tcp, 22)].into(), &now));
        assert!(!listens_again(&BTreeSet::new(), &now));
    }
}
