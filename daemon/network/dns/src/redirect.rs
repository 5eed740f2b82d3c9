//! The way from 127.0.0.11:53 to a task's server, as a table of the task's own namespace.
//!
//! The server does not listen at port 53 itself: a container that is a DNS server wants `0.0.0.0:53`, which would then be
//! taken. Docker does the same.

use std::net::SocketAddrV4;

use model::{PortProtocol, TaskId};
use nftables::{Family, NAT_OUTPUT, Redirect, Rule, Table, TableId};

use crate::resolvers::{ADDRESS, PORT};

/// The table, apart from that of the task's networks.
const TABLE: TableId = TableId {
    family: Family::Ip,
    name: "bramble_names",
};

/// Ports for outgoing connections: programs listen elsewhere.
const RANGE: std::ops::Range<u16> = 32768..60999;

/// The table that leads questions to a server's two ports.
pub fn table(udp: u16, tcp: u16) -> Table {
    let from = SocketAddrV4::new(ADDRESS, PORT);
    let rules = [(PortProtocol::Udp, udp), (PortProtocol::Tcp, tcp)];
    let mut table = Table::new(TABLE);
    table.base_chain(
        "asked",
        NAT_OUTPUT,
        rules.map(|(protocol, to)| Rule::Redirect(Redirect { protocol, from, to })),
    );
    table
}

/// The port that a task's server tries first: the same after a restart of the daemon, for the kernel remembers for minutes
/// where a program's questions went, and such a program would go on asking a port that nobody listens at.
pub fn usual_port(task: &TaskId) -> u16 {
    // FNV-1a: any spread will do, but it must not change from one build to the next.
    let hash = task.as_str().bytes().fold(0x811c_9dc5_u32, |hash, byte| {
        (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193)
    });
    let width = u32::from(RANGE.end - RANGE.start);
    RANGE.start + u16::try_from(hash % width).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_task_s_port_is_always_the_same_and_spread() {
        let ports: std::collections::BTreeSet<u16> = (0..100)
            .map(|n| usual_port(&TaskId::from(format!("task{n}"))))
            .collect();
        assert!(ports.iter().all(|port| RANGE.contains(port)));
        assert!(ports.len() > 95, "{}", ports.len());
        assert_eq!(usual_port(&"a".into()), usual_port(&"a".into()));
    }

    #[test]
    fn questions_by_udp_and_tcp_go_to_ports_of_their_own() {
        let script = table(40_000, 40_001).to_string();
        for rule in [
            "ip daddr 127.0.0.11 udp dport 53 dnat to 127.0.0.11:40000",
            "ip daddr 127.0.0.11 tcp dport 53 dnat to 127.0.0.11:40001",
        ] {
            assert!(script.contains(rule), "{rule} in {script}");
        }
    }
}
