//! A board without power is silent.
//!
//! The board's network namespace outlives a power cut, so its kernel would still answer pings and reset connections. The switch therefore drops
//! whatever such a board sends. Whether the board's cable is plugged in is a separate state.

use anyhow::Result;

use crate::{command::call, net, paths::Name};

/// Has the switch drop all packets from a board's links.
pub(crate) fn begin(lab: &Name, number: usize) -> Result<()> {
    let links = call("ip", &["-n", &lab.switch(), "-brief", "link"])?;
    let chains: String = ports_of(number, &links)
        .map(|port| {
            format!("chain {port} {{ type filter hook ingress device {port} priority 0; policy drop; }}\n")
        })
        .collect();
    net::nft(
        &lab.switch(),
        &format!("table {} {{\n{chains}}}\n", table(number)),
    )
}

/// Drops the TCP connections of a board whose processes are dead. Its kernel would go on retransmitting their data, such as heartbeats,
/// once the board has power again.
pub(crate) fn forget_connections(lab: &Name, number: usize) {
    // A kernel without `CONFIG_INET_DIAG_DESTROY` keeps them.
    call("ss", &["--net", &lab.board(number), "--kill", "--tcp"]).ok();
}

/// Lets the board's packets pass.
pub(crate) fn end(lab: &Name, number: usize) -> Result<()> {
    // A table must exist to be deleted, and may be declared twice.
    let table = table(number);
    net::nft(
        &lab.switch(),
        &format!("table {table} {{ }}\ndelete table {table}\n"),
    )
}

fn table(number: usize) -> String {
    format!("netdev lab-off-{number}")
}

/// The switch's ends of a board's links, from the output of `ip -brief link`.
fn ports_of(number: usize, links: &str) -> impl Iterator<Item = &str> {
    let (names, first) = (
        links.lines().filter_map(|line| line.split(['@', ' ']).next()),
        net::port(number),
    );
    names.filter(move |name| {
        let link = name.strip_prefix(&first);
        link.is_some_and(|link| !link.starts_with(|letter: char| letter.is_ascii_digit()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_board_has_its_further_links_and_not_those_of_board_10() {
        let links = "br0   UP\nport1@if2   UP\nport10@if2   UP\nport1wlan0@if3   DOWN\n";
        assert_eq!(ports_of(1, links).collect::<Vec<_>>(), ["port1", "port1wlan0"]);
    }
}
