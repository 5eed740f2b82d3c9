//! The board's rules for ranges of published ports: one rule for each range and task. Single ports are elements of maps.
//!
//! A chain is there only if it has a range.

use std::{
    collections::BTreeSet,
    net::{SocketAddr, SocketAddrV4},
};

use model::PortSpan;
use nftables::{Rule, Shift, Table};

use super::OF_PROGRAM;
use crate::desired::DesiredState;

/// The chain of ranges in mode `host`.
pub(super) const HOST: &str = "host_ranges";
/// The chain of ranges that are published at one address.
pub(super) const BOUND: &str = "bound_ranges";
/// The chain of the mesh's ranges.
pub(super) const MESH: &str = "mesh_ranges";
/// The chain that refuses calls to the mesh's ranges without a task that takes connections.
pub(super) const UNSERVED: &str = "unserved_ranges";

/// Adds the chains of all ranges.
pub(super) fn add_ranges(table: &mut Table, desired: &DesiredState) {
    for (port, address) in desired
        .host_ports()
        .into_iter()
        .filter(|(port, _)| port.following > 0)
    {
        translate(
            table,
            HOST,
            "",
            port.span(),
            &[SocketAddrV4::new(address, port.target)].into(),
        );
    }
    for bound in desired.bound_ports().filter(|bound| bound.port.following > 0) {
        let (address, span) = (bound.address, bound.port.span());
        let of_programs = desired.bound_program_ports().iter();
        let of_programs =
            of_programs.filter(|(at, protocol, port)| *at == address && span.contains(*protocol, *port));
        let leave = |(_, protocol, port): &(_, _, _)| {
            Rule::from(format!("ip daddr {address} {protocol} dport {port} return"))
        };
        table.chain(BOUND, of_programs.map(leave));
        translate(
            table,
            BOUND,
            &format!("ip daddr {address} "),
            span,
            &desired.backends(&bound.port),
        );
    }
    for port in desired
        .network_map()
        .ports
        .iter()
        .filter(|port| port.following > 0)
    {
        let (backends, called) = (desired.backends(port), called(port.span()));
        if backends.is_empty() {
            let of_program = Rule::Optional(format!("{called} {OF_PROGRAM}").into());
            table.chain(
                UNSERVED,
                [
                    of_program,
                    format!("fib daddr type local {called} jump gone").into(),
                ],
            );
        }
        translate(table, MESH, "", port.span(), &backends);
    }
}

/// The rule that leads to one of these chains, after `condition`; none if the table lacks the chain.
pub(super) fn jump(table: &Table, condition: &str, chain: &str) -> Option<Rule> {
    table
        .chains
        .contains_key(chain)
        .then(|| format!("{condition}jump {chain}").into())
}

/// The match of packets to a range.
fn called(span: PortSpan) -> String {
    format!("{} dport {}-{}", span.protocol, span.first, span.last)
}

/// Hands a range's connections to its backends in turn. A backend's port is the one that the first port of the range leads to.
pub(super) fn translate<Backend: Copy + Into<SocketAddr>>(
    table: &mut Table,
    chain: &'static str,
    condition: &str,
    span: PortSpan,
    backends: &BTreeSet<Backend>,
) {
    for (backend, left) in backends.iter().zip((1..=backends.len()).rev()) {
        let backend: SocketAddr = (*backend).into();
        // Of three backends the first takes every third connection, the second every other one of the rest.
        let turn = match left {
            1 => String::new(),
            left => format!(" numgen inc mod {left} 0"),
        };
        let shift = Shift {
            first: span.first,
            last: span.last,
            to: backend.port(),
        };
        let port = if shift.to == shift.first {
            String::new()
        } else {
            table.shifts.insert(shift);
            format!(" : {} dport map @{shift}", span.protocol)
        };
        let to = match backend {
            SocketAddr::V4(backend) => format!("ip to {}", backend.ip()),
            SocketAddr::V6(backend) => format!("ip6 to [{}]", backend.ip()),
        };
        let called = called(span);
        table.chain(
            chain,
            [format!("{condition}{called}{turn} dnat {to}{port}").into()],
        );
    }
}
