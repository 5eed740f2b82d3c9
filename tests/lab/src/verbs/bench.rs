//! `cargo lab bench`

use anyhow::Result;
use clap::Args;
use lab::cargo::{building, cargo, given, release_bench, release_daemon};

use super::show;

/// Measure speed and size, and print tables
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  cargo lab bench\n  cargo lab bench -- --help     what the bench can do")]
pub struct Bench {
    /// Options of the bench
    #[arg(last = true)]
    args: Vec<String>,
}

impl Bench {
    pub fn run(self) -> Result<()> {
        // One build for both: separate builds would compile shared libraries twice, with different features.
        let mut build = cargo(&[
            "build",
            "--release",
            "--package=bramble-bench",
            "--package=bramble",
        ]);
        // Packet filters and plans are measured without a daemon.
        if given().is_some() || self.args.iter().any(|one| one == "--rules" || one == "--plan") {
            build.arg("--bin=bramble-bench");
        }
        show(&mut build)?;
        show(
            building(release_bench())
                .args(self.args)
                .env("BRAMBLE_BIN", release_daemon()),
        )
    }
}
