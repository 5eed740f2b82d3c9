//! `cargo lab demo`

use anyhow::{Context, Result};
use clap::Args;
use lab::{Janitor, Stopwatch};

use super::{Which, build::Build, session, shell_settings, up::Up};

/// Install what is missing, build the daemon, start three boards, and run services on them
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  cargo lab demo\n  cargo lab demo --name show")]
pub struct Demo {
    #[command(flatten)]
    which: Which,
}

impl Demo {
    pub fn run(self) -> Result<()> {
        let since = Stopwatch::now();
        let name = self.which.name.clone();
        lab::setup::require_root()?;
        lab::must_be_free(&name)?;

        heading(since, "what this machine lacks");
        if !lab::setup::demo(|what| println!("{what}"))? {
            println!("nothing to install");
        }

        heading(since, "the daemon");
        Build {}.run()?;

        // The build takes minutes, and the janitor must not remove a lab that somebody has made meanwhile.
        lab::must_be_free(&name)?;
        Janitor::during(&name, || self.show(since))
    }

    fn show(self, since: Stopwatch) -> Result<()> {
        let name = self.which.name.clone();
        heading(since, "images, a switch, a registry and three boards");
        let lab = Up {
            boards: 3,
            by_hand: false,
            docker: false,
            routed: false,
            card: Vec::new(),
            memory: None,
            own_system: false,
            which: self.which,
        }
        .make()?;
        heading(since, "a session with the docker command");
        let shown = session::show(&lab, since);
        println!("\nThe cluster is up. To use it yourself:\n");
        println!("    . {}", shell_settings::quoted(&shell_settings::path(&lab)));
        println!("    docker node ls");
        println!("    bramble status");
        println!("    cargo lab power-off board-2 --name {name}      # and what else `cargo lab --help` has");
        let daemon = lab::cargo::daemon_binary().display().to_string();
        if let Ok(password) = lab.board(1).sh(&[&daemon, "password"]).ok() {
            println!("\nIts web page has the password {password}.");
            println!("Start a browser of this machine on the boards' network, for example:\n");
            let page = format!("http://{}:2378", lab.board(1).address());
            println!("    ip netns exec {name}-switch chromium --no-sandbox {page}");
        }
        println!("\nTo end it:\n\n    cargo lab down --name {name}");
        shown.context("the session failed; the cluster was left as it is")
    }
}

fn heading(since: Stopwatch, what: &str) {
    println!("\n[{:6.1} s] {what}", since.seconds());
}
