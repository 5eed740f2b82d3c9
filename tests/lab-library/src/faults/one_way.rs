//! A cable that loses everything in one direction: a broken wire, or a broken port of the switch.

use anyhow::Result;

use crate::{Board, net::nft};

/// The direction in which packets are lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Way {
    /// Packets from the board.
    Sent,
    /// Packets to the board.
    Received,
}

const TABLE: &str = "lab-one-way";

/// Loses all packets that go this way, ARP and mDNS too.
///
/// # Errors
/// When the packet filter can't be set.
pub fn begin(board: &Board, way: Way) -> Result<()> {
    // Where they come in: not every kernel can filter what leaves a device.
    let (namespace, device) = match way {
        Way::Sent => board.port(),
        Way::Received => own(board),
    };
    let rules = format!(
        "table netdev {TABLE}-{device} {{\n\
         chain drop-all {{ type filter hook ingress device {device} priority 0; policy drop; }}\n\
         }}\n"
    );
    nft(&namespace, &rules)
}

/// Lets everything through again.
///
/// # Errors
/// When the packet filter can't be set.
pub fn end(board: &Board) -> Result<()> {
    for (namespace, device) in [board.port(), own(board)] {
        // A table must be there to be deleted, and may be declared twice.
        let table = format!("netdev {TABLE}-{device}");
        nft(
            &namespace,
            &format!("table {table} {{ }}\ndelete table {table}\n"),
        )?;
    }
    Ok(())
}

/// The board's end of its cable.
fn own(board: &Board) -> (String, String) {
    (board.netns().to_owned(), "eth0".to_owned())
}
