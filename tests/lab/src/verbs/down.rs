//! `cargo lab down`

use anyhow::Result;
use clap::Args;
use lab::{Janitor, kept_logs};

use super::Which;

/// Remove a lab: its processes, networks, mounts, control groups and files, but not its logs
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  cargo lab down\n  cargo lab down --name five")]
pub struct Down {
    #[command(flatten)]
    which: Which,
}

impl Down {
    pub fn run(self) -> Result<()> {
        let name = self.which.name;
        if lab::must_be_free(&name).is_err() {
            lab::setup::require_root()?;
            Janitor::during(&name, || lab::down(&name))?;
            println!(
                "removed the lab `{name}`; its logs are in {}",
                kept_logs(&name).display()
            );
        } else {
            println!("there is no lab named `{name}`");
        }
        Ok(())
    }
}
