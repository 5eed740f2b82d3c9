//! `cargo lab card`

use anyhow::Result;
use clap::{Args, Subcommand};

use super::{Which, number};

/// Swap and copy boards' SD cards, while the boards are off
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  cargo lab power-off 1 2 && cargo lab card swap 1 2 && cargo lab start 1 2\n  \
    cargo lab card clone board-1 board-3    board-3 has a copy of board-1's card; both are off\n  \
    cargo lab card serial board-1 1000a     the board has this serial number from its next start on"
)]
pub struct Card {
    #[command(subcommand)]
    deed: CardAction,
    #[command(flatten)]
    which: Which,
}

#[derive(Debug, Subcommand)]
enum CardAction {
    /// Swap the cards of two boards
    Swap {
        /// One board: board-1, or just 1
        one: String,
        /// The other one
        other: String,
    },
    /// Write a copy of one board's card onto another board's
    Clone {
        /// The board whose card is copied: board-1, or just 1
        from: String,
        /// The board that gets the copy
        to: String,
    },
    /// Give a board a serial number
    Serial {
        /// The board: board-1, or just 1
        board: String,
        /// Its serial number, in hex digits
        serial: String,
    },
}

impl Card {
    pub fn run(self) -> Result<()> {
        let lab = self.which.open()?;
        match self.deed {
            CardAction::Swap { one, other } => {
                lab.swap_cards(number(&lab, &one)?, number(&lab, &other)?)?;
                println!("{one} and {other} have each other's card");
            }
            CardAction::Clone { from, to } => {
                lab.clone_card(number(&lab, &from)?, number(&lab, &to)?)?;
                println!("{to} has a copy of {from}'s card");
            }
            CardAction::Serial { board, serial } => {
                lab.board(number(&lab, &board)?).set_serial(&serial)?;
                println!("{board} has the serial number {serial}");
            }
        }
        Ok(())
    }
}
