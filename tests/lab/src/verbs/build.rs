//! `cargo lab build`

use anyhow::Result;
use clap::Args;
use lab::cargo::{build_daemon, daemon_binary, given};

use super::show;

/// Build the daemon that the boards run
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  cargo lab build\n  \
    BRAMBLE_BIN=$PWD/target/release/bramble cargo lab up    run that binary instead of building one")]
pub struct Build {}

impl Build {
    pub fn run(self) -> Result<()> {
        if given().is_none() {
            show(&mut build_daemon())?;
        }
        println!("{}", daemon_binary().display());
        Ok(())
    }
}
