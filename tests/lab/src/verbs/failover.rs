//! `cargo lab failover`

mod counter;
mod database;
mod faults;
mod order;
mod outcome;
mod program;
mod records;
mod volume;

use anyhow::{Context, Result, ensure};
use clap::{Args, ValueEnum};
use lab::{
    Lab, Options,
    faults::router::{self, Oversized},
};

use super::{build::Build, setup::Setup, story::StepReport};
use faults::Drill;
use order::{Fault, Seeds, order};
use outcome::{Outcome, summary};
use program::Program;

/// Two with the copies of a volume, and one more for a majority of managers.
const BOARDS: usize = 3;

/// Inject faults while a program writes to a replicated volume, and check that no synced record is lost
#[derive(Debug, Args)]
#[command(
    after_help = "Examples, of `cargo lab failover` with two boards as machines, whose kernel has DRBD:\n  \
    tests/vm/run failover                              every fault once\n  \
    tests/vm/run failover --seeds 1-20                 every fault twenty times, each time in another order\n  \
    tests/vm/run failover --only cut --only leader     only these faults\n  \
    tests/vm/run failover --program postgres           under PostgreSQL instead of a small program\n  \
    tests/vm/run failover --from-local --only power    a local volume becomes a replicated one first\n  \
    tests/vm/run failover --only power --lose-both     at the end the volume comes back from a backup\n  \
    MACHINES= tests/vm/run failover --third-board      three machines: at the end, copies go to the third one\n  \
    LAB_KEEP=1 tests/vm/run failover                   the cluster stays up, also after a failure: cargo lab sh 1 --name failover"
)]
pub struct Failover {
    /// Seeds for the order of the faults, run in sequence on the same boards: 7, or 1-20
    #[arg(long, alias = "seed", default_value = "1")]
    seeds: Seeds,
    /// Number of times that each fault is injected, per seed
    #[arg(long, default_value = "1")]
    rounds: u64,
    /// Only this fault; can be repeated
    #[arg(long, value_name = "FAULT")]
    only: Vec<Fault>,
    /// The lab's name; runs with different names can run concurrently
    #[arg(long, default_value = "failover")]
    name: String,
    /// The program that writes
    #[arg(long, value_enum, default_value = "script")]
    program: Program,
    /// Start with a local volume, and convert it to a replicated volume while the program writes to it
    #[arg(long)]
    from_local: bool,
    /// Do not drain the program's board after the faults
    #[arg(long)]
    without_drain: bool,
    /// At the end, move the volume to the third board, then replace a lost copy; all boards must be virtual machines
    #[arg(long)]
    third_board: bool,
    /// At the end, give both boards of the volume new disks, and restore it from a backup
    #[arg(long)]
    lose_both: bool,
    /// Put each board into its own subnet, and board-2 behind a path that silently drops packets above 1280 bytes
    #[arg(long)]
    routed: bool,
}

impl Failover {
    pub fn run(self) -> Result<()> {
        ensure!(self.rounds > 0, "no round, no fault: --rounds is at least 1");
        Setup {}.run()?;
        Build {}.run()?;
        let options = Options {
            routed: self.routed,
            ..Options::new(BOARDS)
        };
        let lab = Lab::owned(&self.name, options)?;
        if self.routed {
            let addresses: Vec<String> = lab
                .boards()
                .iter()
                .map(|board| board.address().to_string())
                .collect();
            lab.add_to_cards(&format!("discovery = \"{}\"", addresses.join(",")))?;
            router::narrow(lab.board(2), 1280, Oversized::Dropped)?;
        }
        self.drill(&lab)
            .with_context(|| format!("the same again: tests/vm/run failover{}", self.options()))
    }

    /// The options that decide what is tried, as typed.
    fn options(&self) -> String {
        let Failover { seeds, rounds, .. } = self;
        let program = self.program.name();
        let from_local = if self.from_local { " --from-local" } else { "" };
        let without_drain = if self.without_drain {
            " --without-drain"
        } else {
            ""
        };
        let third_board = if self.third_board { " --third-board" } else { "" };
        let lose_both = if self.lose_both { " --lose-both" } else { "" };
        let routed = if self.routed { " --routed" } else { "" };
        let only = self.only.iter().map(|fault| format!(" --only {}", fault.name()));
        format!(
            " --seeds {seeds} --rounds {rounds} --program {program}{from_local}{without_drain}{third_board}{lose_both}{routed}{}",
            only.collect::<String>()
        )
    }

    fn drill(&self, lab: &Lab) -> Result<()> {
        let mut story = StepReport::default();
        // The last board is one of those that take long.
        let log = lab.board(BOARDS).log();
        story.step("three boards become a cluster", &log, || {
            lab.start_all()?;
            lab.ready()
        })?;
        let drill = story.step("a program writes to a volume", &log, || {
            Drill::begin(lab, self.program, self.from_local)
        })?;
        if self.from_local {
            drill.replicate(&mut story)?;
        }
        story.step("both boards of the volume have the program's image", &log, || {
            drill.wait_for_image()
        })?;
        // They may have got out of step since the volume was made.
        story.step("both copies are in step", &log, || {
            drill.wait_in_step(lab.board(1))
        })?;
        let mut outcomes = Vec::new();
        for seed in self.seeds.0.clone() {
            let passed = self.go_through(seed, &drill, &mut story);
            outcomes.extend(passed.with_context(|| format!("in the order of seed {seed}"))?);
        }
        if !self.without_drain {
            outcomes.extend(drill.hand_over(&mut story)?);
        }
        drill.check(&mut story)?;
        println!("\n{}", summary(&outcomes));
        println!("no record that was synced is missing");
        if self.third_board {
            drill.move_to_third(&mut story)?;
            drill.replace_copy(&mut story)?;
            // The program finds its records on both new copies.
            drill.hand_over(&mut story)?;
            drill.check(&mut story)?;
        }
        if self.lose_both {
            drill.lose_both(&mut story)?;
            drill.check(&mut story)?;
        }
        Ok(())
    }

    /// Goes through all rounds of a seed.
    fn go_through(&self, seed: u64, drill: &Drill<'_>, story: &mut StepReport) -> Result<Vec<Outcome>> {
        let chosen = |fault: &&Fault| self.only.is_empty() || self.only.contains(fault);
        let faults: Vec<Fault> = Fault::value_variants().iter().filter(chosen).copied().collect();
        let mut outcomes = Vec::new();
        for round in 0..self.rounds {
            let order = order(seed, round, &faults);
            let names: Vec<String> = order.iter().map(|fault| fault.name()).collect();
            story.note(format!("seed {seed}: {}", names.join(", ")));
            for fault in order {
                outcomes.push(drill.go_through(fault, story)?);
            }
        }
        Ok(outcomes)
    }
}
