//! `cargo lab setup`

use anyhow::Result;
use clap::Args;

/// Check this machine, and install or unpack the packages that the lab needs
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  cargo lab setup        adds no service; does nothing when all are there")]
pub struct Setup {}

impl Setup {
    pub fn run(self) -> Result<()> {
        if !lab::setup::setup(|what| println!("{what}"))? {
            println!("nothing to install");
        }
        Ok(())
    }
}
