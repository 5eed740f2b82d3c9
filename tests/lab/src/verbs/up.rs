//! `cargo lab up`

use std::io::{IsTerminal, Write, stdout};

use anyhow::{Context, Result, ensure};
use clap::Args;
use lab::{Janitor, Lab, Options, Readiness, Stopwatch, cargo::daemon_binary};

use super::{Which, shell_settings};

/// Create a lab, start its boards, and wait until they have formed a cluster
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  cargo lab up\n  cargo lab up --boards 5 --name five\n  \
    cargo lab up --routed --card 'discovery = \"nodes://10.9.1.11,10.9.2.12,10.9.3.13\"'\n  \
    eval $(cargo lab up | grep export)     and `docker node ls` asks the first board"
)]
pub struct Up {
    /// Number of boards
    #[arg(long, default_value = "3", value_parser = boards)]
    pub boards: usize,
    /// Let the boards wait for `docker swarm init` and `join`
    #[arg(long)]
    pub by_hand: bool,
    /// Run Docker Engine on the boards, for comparison; implies --by-hand
    #[arg(long)]
    pub docker: bool,
    /// Put each board into a subnet of its own, behind a router; without --card, implies --by-hand
    #[arg(long)]
    pub routed: bool,
    /// Append this line to every board's bramble.toml; may be repeated
    #[arg(long, value_name = "LINE")]
    pub card: Vec<String>,
    /// Give each board so many MiB of memory, in place of the 3793 of a Pi of 4 GB
    #[arg(long, value_name = "MIB", value_parser = clap::value_parser!(u64).range(128..=1 << 30))]
    pub memory: Option<u64>,
    /// Make the boards PCs with their owner's system, in place of boards with Bramble's image
    #[arg(long)]
    pub own_system: bool,
    #[command(flatten)]
    pub which: Which,
}

impl Up {
    pub fn run(self) -> Result<()> {
        let name = self.which.name.clone();
        lab::setup::require_root()?;
        lab::must_be_free(&name)?;

        super::setup::Setup {}.run()?;
        if !self.docker {
            super::build::Build {}.run()?;
        }

        lab::must_be_free(&name)?;
        let lab = Janitor::during(&name, || self.make())?;
        println!("export DOCKER_HOST={}", lab.board(1).docker_host());
        Ok(())
    }

    /// Makes the lab, without setting up or building anything.
    pub fn make(self) -> Result<Lab> {
        let daemon = match self.docker {
            true => lab::engine(|what| println!("{what}"))?,
            false => daemon_binary(),
        };
        ensure!(
            daemon.is_file(),
            "there is no {}: run `cargo lab build`",
            daemon.display()
        );
        let options = Options {
            daemon,
            by_hand: self.by_hand || self.docker || (self.routed && self.card.is_empty()),
            routed: self.routed,
            ..Options::new(self.boards)
        };
        let since = Stopwatch::now();
        let lab = Lab::lasting(self.which.name, options)?;
        println!(
            "{:5.1} s  switch, registry and {} boards are there",
            since.seconds(),
            self.boards
        );
        self.card.iter().try_for_each(|line| lab.add_to_cards(line))?;
        for board in lab.boards() {
            if let Some(mebibytes) = self.memory {
                board.cap_memory(mebibytes)?;
            }
            if self.own_system {
                board.use_own_system()?;
            }
        }

        shell_settings::write(&lab)?;

        lab.start_all()?;
        if !lab.by_hand() {
            let mut display = Display::new(since, self.boards);
            let ready = lab.watch_ready(|standing| display.show(standing));
            ready.with_context(|| {
                format!(
                    "the lab is left as it is; `cargo lab down --name {}` ends it",
                    lab.name()
                )
            })?;
        }
        Ok(lab)
    }
}

fn boards(text: &str) -> Result<usize, String> {
    let number = text
        .parse()
        .ok()
        .filter(|number| (1..=lab::MOST_BOARDS).contains(number));
    number.ok_or_else(|| format!("a lab has 1 to {} boards", lab::MOST_BOARDS))
}

/// One line a board: redrawn on a terminal, else printed when it changes.
struct Display {
    since: Stopwatch,
    shown: Vec<Option<(Readiness, f64)>>,
    drawn: bool,
}

impl Display {
    fn new(since: Stopwatch, boards: usize) -> Self {
        Display {
            since,
            shown: vec![None; boards],
            drawn: false,
        }
    }

    fn show(&mut self, standing: &[Readiness]) {
        let now = self.since.seconds();
        let terminal = stdout().is_terminal();
        let mut text = String::new();
        if terminal && self.drawn {
            text.push_str(&format!("\x1b[{}A", standing.len()));
        }
        for (number, (shown, current)) in self.shown.iter_mut().zip(standing).enumerate() {
            let changed = shown.as_ref().is_none_or(|(last, _)| last != current);
            // A board that is ready keeps the time when it became so.
            if changed || *current != Readiness::Ready {
                *shown = Some((current.clone(), now));
            }
            let seconds = shown.as_ref().map_or(now, |(_, seconds)| *seconds);
            if terminal {
                text.push_str(&format!(
                    "\x1b[2K{seconds:5.1} s  board-{}  {:.80}\n",
                    number + 1,
                    current.to_string()
                ));
            } else if changed {
                text.push_str(&format!("{seconds:5.1} s  board-{}  {current}\n", number + 1));
            }
        }
        self.drawn = true;
        let mut out = stdout().lock();
        // A closed output is no reason to leave a cluster half made.
        let _ = out.write_all(text.as_bytes());
        let _ = out.flush();
    }
}
