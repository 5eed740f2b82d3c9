//! `cargo lab power-off`

use anyhow::Result;
use clap::Args;

use super::Boards;

/// Cut the power of boards, all at once: the daemon, containers and /run are lost
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  cargo lab power-off board-2\n  \
    cargo lab power-off 1 2 3 && cargo lab start 1 2 3     a power cut of the whole cluster")]
pub struct PowerOff {
    #[command(flatten)]
    boards: Boards,
}

impl PowerOff {
    pub fn run(self) -> Result<()> {
        let lab = self.boards.lab()?;
        let numbers = self.boards.numbers(&lab)?;
        lab::power_off(lab.name(), &numbers)?;
        numbers
            .iter()
            .for_each(|number| println!("board-{number} is off"));
        Ok(())
    }
}
