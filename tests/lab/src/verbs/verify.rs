//! `cargo lab verify`

use std::process::Command;

use anyhow::Result;
use clap::Args;
use lab::cargo::{building, cargo};

use super::{all_of, arrows::Arrows, show, test::coverage};

/// Options of two cargo commands that cover every target: `--all-targets` leaves out the test programs that need root.
pub const ALL_TARGETS: [&str; 2] = ["--all-targets", "--test=*"];

/// Check formatting, lints, crate dependencies, licences, workflows, and that every test is run
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    cargo lab verify               changes nothing; `cargo lab fix` corrects what it can\n  \
    cargo lab verify --tests       after you have added or renamed a test")]
pub struct Verify {
    /// Only check that `cargo lab test --all` runs every test; takes seconds
    #[arg(long)]
    tests: bool,
}

impl Verify {
    pub fn run(self) -> Result<()> {
        if self.tests {
            return coverage::check();
        }

        check(|| {
            ALL_TARGETS.into_iter().try_for_each(|targets| {
                show(&mut cargo(&[
                    "clippy",
                    "--workspace",
                    targets,
                    "--",
                    "--deny",
                    "warnings",
                ]))
            })
        })
    }
}

/// Checks all, with these lints.
pub fn check(lints: impl FnOnce() -> Result<()>) -> Result<()> {
    all_of([
        Arrows {}.run(),
        show(&mut cargo(&["fmt", "--all", "--check"])),
        coverage::check(),
        workflows(),
        third_party_crates(),
        lints(),
    ])
}

/// Applies `.cargo/deny.toml`. Advisories change without a commit, so a workflow checks those.
fn third_party_crates() -> Result<()> {
    let deny = lab::packages::program("cargo-deny", "cargo install --locked cargo-deny")?;
    show(building(deny).args(["--locked", "--workspace", "check", "licenses", "sources", "bans"]))
}

/// Checks `.github/workflows`. actionlint passes their scripts to shellcheck, which `cargo lab setup` installs.
fn workflows() -> Result<()> {
    let by_hand = "go install github.com/rhysd/actionlint/cmd/actionlint@latest";
    let actionlint = lab::packages::program("actionlint", by_hand)?;
    // Without names it looks for a git repository, which a source archive lacks.
    let files = lab::repository().join(".github/workflows").read_dir()?;
    show(Command::new(actionlint).args(files.flatten().map(|file| file.path())))
}
