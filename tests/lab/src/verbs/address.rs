//! `cargo lab address`

use std::net::Ipv4Addr;

use anyhow::Result;
use clap::Args;

use super::{Which, number};

/// Change a board's address, as a DHCP server may at any time
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  cargo lab address board-1 10.9.0.51\n  \
    cargo lab address board-2 10.9.7.12                   another subnet; the switch is its router\n  \
    cargo lab address board-3 10.9.0.63 --link wlan0      from the cable to another interface")]
pub struct Address {
    /// The board: board-1, or just 1
    board: String,
    /// The board's new and only address, in a /24
    address: Ipv4Addr,
    /// The interface that gets the address
    #[arg(long, default_value = "eth0")]
    link: String,
    #[command(flatten)]
    which: Which,
}

impl Address {
    pub fn run(self) -> Result<()> {
        let lab = self.which.open()?;
        let board = lab.board(number(&lab, &self.board)?);
        board.set_address(&self.link, self.address)?;
        println!("{} has {}", board.name(), self.address);
        Ok(())
    }
}
