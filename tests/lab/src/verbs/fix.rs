//! `cargo lab fix`

use anyhow::Result;
use clap::Args;
use lab::cargo::cargo;

use super::{show, verify::ALL_TARGETS};

/// Format the code, and apply clippy's fixes
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  cargo lab fix && cargo lab verify")]
pub struct Fix {}

impl Fix {
    pub fn run(self) -> Result<()> {
        let clippy = [
            "clippy",
            "--fix",
            "--allow-dirty",
            "--allow-staged",
            "--workspace",
        ];
        for targets in ALL_TARGETS {
            show(cargo(&clippy).arg(targets))?;
        }
        show(&mut cargo(&["fmt", "--all"]))
    }
}
