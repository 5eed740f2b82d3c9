//! Faults between the subnets of a routed lab: a path with a smaller MTU than its links, and a firewall.

use std::{fmt::Write, net::Ipv4Addr};

use anyhow::{Result, ensure};

use crate::{
    Board,
    command::call,
    net::{self, ip, nft},
};

/// What the router does with a packet that exceeds the path's MTU.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Oversized {
    /// It fragments the packet, or answers with ICMP if the packet has "don't fragment".
    Reported,
    /// It fragments the packet, or drops it silently if the packet has "don't fragment".
    Unreported,
    /// It drops the packet silently, as behind a firewall that passes neither ICMP nor the router's fragments.
    Dropped,
}

/// A transport protocol.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    /// TCP.
    Tcp,
    /// UDP.
    Udp,
}

/// Limits the MTU between the board and the other boards, in both directions. The links keep their MTU. The limit applies to
/// the subnets that exist now, and pulling a cable ends it for that cable's subnet.
///
/// # Errors
/// When the lab is not routed, or the kernel refuses.
pub fn narrow(board: &Board, mtu: u16, oversized: Oversized) -> Result<()> {
    widen(board)?;
    let ((switch, port), table) = (board.port(), routing_table(board));
    let mut commands = String::new();
    for route in call("ip", &["-n", &switch, "route", "show", "proto", "kernel"])?.lines() {
        if let [subnet, "dev", link, ..] = route.split_whitespace().collect::<Vec<_>>()[..] {
            writeln!(
                commands,
                "route replace {subnet} dev {link} mtu lock {mtu} table {table}"
            )?;
        }
    }
    writeln!(commands, "rule add priority {table} iif {port} table {table}")?;
    writeln!(
        commands,
        "rule add priority {table} to {} table {table}",
        subnet(board)
    )?;
    ip(&switch, &commands)?;

    let mut chains = String::new();
    if oversized != Oversized::Reported {
        chains += "chain errors { type filter hook output priority 0; \
            icmp type destination-unreachable icmp code frag-needed drop; }\n";
    }
    if oversized == Oversized::Dropped {
        let drop = format!("meta length > {mtu} drop");
        writeln!(
            chains,
            "chain sizes {{ type filter hook forward priority 0; iifname {port} {drop}; oifname {port} {drop}; }}"
        )?;
    }
    nft(&switch, &format!("table ip lab-narrow-{port} {{\n{chains}}}\n"))
}

/// Gives the paths of the board the MTU of their links again.
///
/// # Errors
/// When the lab is not routed, or the kernel refuses.
pub fn widen(board: &Board) -> Result<()> {
    remove_table(board, "narrow")?;
    let (switch, table) = (board.lab().switch(), routing_table(board).to_string());
    let rules = call("ip", &["-n", &switch, "rule", "show", "priority", &table])?;
    let delete = format!("rule del priority {table}\n");
    ip(&switch, &delete.repeat(rules.lines().count()))
}

/// Drops what other boards send to a port of the board. Clients on the switch still reach the port.
///
/// # Errors
/// When the lab is not routed, or the packet filter can't be set.
pub fn block(board: &Board, protocol: Protocol, port: u16) -> Result<()> {
    require_router(board)?;
    let (switch, link) = board.port();
    let protocol = match protocol {
        Protocol::Tcp => "tcp",
        Protocol::Udp => "udp",
    };
    let rules = format!(
        "table ip lab-firewall-{link} {{\n\
         chain ports {{ type filter hook forward priority 0; oifname {link} {protocol} dport {port} drop; }}\n\
         }}\n"
    );
    nft(&switch, &rules)
}

/// Opens all ports of the board again.
///
/// # Errors
/// When the lab is not routed, or the packet filter can't be set.
pub fn unblock(board: &Board) -> Result<()> {
    remove_table(board, "firewall")
}

fn remove_table(board: &Board, fault: &str) -> Result<()> {
    require_router(board)?;
    let (switch, port) = board.port();
    // Declared first, as deleting a missing table is an error.
    let table = format!("ip lab-{fault}-{port}");
    nft(&switch, &format!("table {table} {{ }}\ndelete table {table}\n"))
}

fn require_router(board: &Board) -> Result<()> {
    ensure!(
        board.is_routed(),
        "only a routed lab has a router between its boards"
    );
    Ok(())
}

/// The number of the router's table with the board's narrow routes, and the priority of the rules that select the table.
fn routing_table(board: &Board) -> usize {
    1000 + board.number()
}

fn subnet(board: &Board) -> String {
    let first = Ipv4Addr::from_bits(net::router(board.address()).to_bits() - 1);
    format!("{first}/24")
}
