//! `cargo lab start`

use std::path::PathBuf;

use anyhow::Result;
use clap::Args;
use lab::Board;

use super::Boards;

/// Start boards' daemons, and power on boards that are off
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  cargo lab start board-2\n  cargo lab start 1 2 3\n  \
    cargo lab stop 2 && cargo lab start 2 --daemon target/release/bramble     board-2 runs that binary from now on"
)]
pub struct Start {
    /// Run this daemon binary on the boards from now on
    #[arg(long, value_name = "FILE")]
    daemon: Option<PathBuf>,
    #[command(flatten)]
    boards: Boards,
}

impl Start {
    pub fn run(self) -> Result<()> {
        self.boards.each("is starting", |board: &Board| {
            if let Some(daemon) = &self.daemon {
                board.install(daemon)?;
            }
            board.start()
        })
    }
}
