//! `cargo lab install`

use std::{env, fs, path::Path, process};

use anyhow::{Context, Result};
use clap::Args;
use lab::{Lab, Options, ask};

use super::{setup::Setup, story::StepReport};

/// Try `cargo install --git` with the newest dependencies, and run a service with that daemon
#[derive(Debug, Args)]
#[command(
    after_help = "It installs the last commit, without uncommitted changes, into a temporary folder.\n\n\
    Examples:\n  \
    cargo lab install               also lists the libraries that differ from Cargo.lock\n  \
    cargo lab install --locked      if only this passes, one of those libraries is the cause"
)]
pub struct Install {
    /// Take the versions in Cargo.lock
    #[arg(long)]
    locked: bool,
    /// Build with optimizations, as users do
    #[arg(long)]
    release: bool,
}

impl Install {
    pub fn run(self) -> Result<()> {
        Setup {}.run()?;
        let root = env::temp_dir().join(format!("bramble-install-{}", process::id()));
        fs::create_dir(&root).with_context(|| format!("cannot make {}", root.display()))?;
        let daemon = root.join("bin/bramble");
        let tried = self.install(&root).and_then(|()| run_service(&daemon));
        if tried.is_err() && daemon.exists() {
            return tried
                .with_context(|| format!("the installed daemon, kept as {}, failed", daemon.display()));
        }
        fs::remove_dir_all(&root).with_context(|| format!("cannot remove {}", root.display()))?;
        tried
    }

    fn install(&self, root: &Path) -> Result<()> {
        let options = [
            self.locked.then_some("--locked"),
            (!self.release).then_some("--debug"),
        ];
        let options: Vec<_> = options.into_iter().flatten().collect();
        let differences = lab::install(root, &options)?;
        println!("libraries that differ from Cargo.lock: {}", differences.len());
        for library in differences {
            println!("   {library}");
        }
        Ok(())
    }
}

/// Has three boards with a daemon form a cluster and run a service.
pub fn run_service(daemon: &Path) -> Result<()> {
    let options = Options {
        daemon: daemon.to_owned(),
        ..Options::new(3)
    };
    let lab = Lab::owned("install", options)?;
    let (board, mut story) = (lab.board(1), StepReport::default());
    story.step("three boards found a cluster", &board.log(), || {
        lab.start_all()?;
        lab.ready()
    })?;
    story.step("a service runs, and answers on every board", &board.log(), || {
        ask::docker(
            board,
            "service create --detach --name web --replicas 3 --publish 80:80 nginx:1.10",
        )?;
        ask::settled(&lab, board, "web", 3)?;
        let mut boards = lab.boards().iter();
        boards.try_for_each(|board| ask::nginx_answers(&lab, board, "1.10"))
    })?;
    lab.down()
}
