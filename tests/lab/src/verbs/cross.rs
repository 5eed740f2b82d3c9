//! `cargo lab cross`

use std::process::ExitCode;

use anyhow::{Context, Result};
use clap::Args;
use lab::cross::Environment;

use super::exit_code;

const DEFAULT: [&str; 3] = ["test", "--target", "aarch64-unknown-linux-gnu"];

/// Run `cross` on a machine without a container engine or an image registry
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    cargo lab cross                          cross test --target aarch64-unknown-linux-gnu\n  \
    cargo lab cross test -p bramble-pki      the tests of one crate\n  \
    cargo lab cross build --release          the static daemon\n  \
    cargo lab cross --exec cross/build       a script that calls cross\n\n\
    A private Docker engine runs until the command ends. Its base image is made of Debian's packages.")]
pub struct Cross {
    /// Run ARGS as a command, which finds `cross` and the engine
    #[arg(long, requires = "args")]
    exec: bool,
    /// Arguments for `cross`
    #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
    args: Vec<String>,
}

impl Cross {
    pub fn run(self) -> Result<ExitCode> {
        let words: Vec<&str> = self.args.iter().map(String::as_str).collect();
        let (program, args) = match words.as_slice() {
            [] => ("cross", &DEFAULT[..]),
            [program, args @ ..] if self.exec => (*program, args),
            args => ("cross", args),
        };
        let environment = Environment::prepare(|what| eprintln!("{what}"))?;
        let status = environment.command(program).args(args).status();
        Ok(exit_code(
            status.with_context(|| format!("cannot start {program}"))?,
        ))
    }
}
