//! `cargo lab test`
//!
//! cargo-nextest runs the tests. This command adds what nextest can't do: it installs and compiles beside
//! running tests, retries a test only after a timeout, runs the pieces that are commands, and prints one
//! table for all.

pub(super) mod aside;
mod choice;
mod compile;
pub(super) mod coverage;
mod filters;
mod groups;
mod inventory;
mod matrix;
mod nextest;
mod outcome;
mod pieces;
mod processors;
mod report;
mod runner;
#[cfg(test)]
mod runner_tests;
mod since;
mod targets;

use std::{env, thread};

use anyhow::{Context, Result, ensure};
use clap::{Args, builder::NonEmptyStringValueParser};
use lab::{
    cargo::{building, daemon_binary},
    clients, images, setup,
};

use super::{setup::Setup, show, verify};
use crate::supervisor::running_program;
use aside::{Aside, ONCE};
use choice::Choice;
use compile::{Problems, SETTINGS, compile};
use filters::Filters;
use nextest::Suite;
use pieces::{BUILD, CHAOS, E2E, FIRST_TIER, NAMED, Piece, SETUP, UNIT, VERIFY, Work};
use report::Report;
use runner::Runner;

/// Run the tests that CI runs, or all
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    cargo lab test                             the first tier, as CI does: setup to chaos\n  \
    cargo lab test stories vm-vpn              a group and a piece of the second tier\n  \
    cargo lab test git_apps::                  the tests with this text in their names\n  \
    cargo lab test --since main                names the groups that your changes call for\n  \
    cargo lab test --all --list                lists all groups and pieces\n  \
    cargo lab test --all                       both tiers; takes hours")]
pub struct Test {
    /// A group (stories, upgrade, kernel, failover, image, release, misc), a piece, or text in tests' names
    #[arg(value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    #[arg(conflicts_with_all = ["all", "since", "matrix"])]
    names: Vec<String>,
    /// A group or a piece, never a test; may be given more than once
    #[arg(long, value_name = "NAME", group = "choice")]
    only: Vec<String>,
    /// Also the second tier
    #[arg(long, group = "choice")]
    all: bool,
    /// Run nothing, and name the groups that the changes since this commit call for
    #[arg(long, value_name = "COMMIT", group = "choice")]
    since: Option<String>,
    /// Run nothing, and print all pieces as JSON, divided among the jobs of the nightly run
    #[arg(long, group = "choice")]
    matrix: bool,
    /// Fail if a test is skipped and does not pass in the piece vm, as --all does
    #[arg(long, conflicts_with_all = ["since", "matrix"])]
    no_skips: bool,
    /// Run nothing, and list the chosen pieces with their expected minutes and their commands
    #[arg(long, conflicts_with_all = ["since", "matrix"])]
    list: bool,
}

/// The option of cargo for the programs that `cargo test` runs.
const UNIT_TARGETS: &str = "--tests";
/// Time limits are so many times longer than for a test that has the machine to itself (`LAB_PATIENCE`).
const TIME_FACTOR: &str = "3";

impl Test {
    pub fn run(self) -> Result<()> {
        if let Some(commit) = &self.since {
            return since::print_groups(commit);
        }
        if self.matrix {
            println!("{}", serde_json::to_string(&matrix::jobs())?);
            return Ok(());
        }

        let choice = if self.all {
            Choice::of(groups::all_pieces())
        } else if self.only.is_empty() && self.names.is_empty() {
            Choice::of(FIRST_TIER)
        } else {
            Choice::named(&self.only, &self.names)?
        };
        if self.list {
            choice.print();
            return Ok(());
        }

        if choice.pieces != [&VERIFY] {
            setup::require_root()?;
        }
        if choice.pieces.contains(&&SETUP) {
            setup::check_for_tests(|what| println!("{what}"))?;
        }

        let report = Report::begin();
        let runner = Runner::new(&report);
        let clusters = run_first_tier(&choice.pieces, &report, &runner);

        if !choice.tests.is_empty() {
            report.piece(&NAMED, || run_named(&choice, clusters.as_ref(), &runner));
            runner.retry_timeouts();
        }
        for piece in groups::second_tier().filter(|piece| choice.pieces.contains(piece)) {
            run_piece(piece, clusters.as_ref(), &report, &runner);
            runner.retry_timeouts();

            // After the retries, link the usual containerd again for later tests.
            if matches!(piece.work, Work::Containerd2(_)) {
                report.piece(piece, || show(building(running_program()).arg("setup")));
            }
        }

        if self.all || self.no_skips {
            report.fail_skipped();
        }
        report.end()
    }
}

/// Clusters wait more than they compute, so their tests begin first, and all else is compiled and tested beside them. Returns the
/// compiled tests of clusters.
fn run_first_tier(chosen: &[&'static Piece], report: &Report, runner: &Runner<'_>) -> Option<Suite> {
    let wants = |piece: &Piece| chosen.contains(&piece);
    if wants(&SETUP) {
        report.piece(&SETUP, || Setup {}.run());
    }
    let mut suite = None;
    thread::scope(|scope| {
        if wants(&SETUP) {
            // Packages mostly wait for the disk, so they are installed while processors compile.
            scope.spawn(|| report.piece(&SETUP, install_for_tests));
        }
        if wants(&BUILD) {
            report.piece(&BUILD, || {
                compile(&for_clusters()?, Aside::Alone)?;
                suite = Some(clusters()?);
                Ok(())
            });
        }
    });
    let aside = if wants(&E2E) || wants(&CHAOS) {
        Aside::Behind
    } else {
        Aside::Alone
    };
    thread::scope(|scope| {
        scope.spawn(|| {
            for piece in [&E2E, &CHAOS].into_iter().filter(|piece| wants(piece)) {
                run_piece(piece, suite.as_ref(), report, runner);
            }
        });
        if wants(&VERIFY) {
            report.piece(&VERIFY, || verify::check(|| lint(aside)));
        }
        if wants(&UNIT) {
            report.piece(&UNIT, || runner.suite(&UNIT, &units(aside)?, "default()"));
        }
    });
    runner.retry_timeouts();
    suite
}

fn run_piece(piece: &'static Piece, clusters: Option<&Suite>, report: &Report, runner: &Runner<'_>) {
    let stories = || clusters.cloned().context("the stories are not compiled");

    report.piece(piece, || match piece.work {
        Work::FirstStories(filter) => {
            let filter = format!("default() & ({}) & ({filter})", Filters::read()?.first_tier);
            runner.suite(piece, &stories()?, &filter)
        }
        Work::OtherStories(partition) => {
            let filter = format!("default() - ({})", Filters::read()?.first_tier);
            runner.suite(piece, &stories()?.with_partition(partition), &filter)
        }
        Work::Containerd2(filter) => {
            let suites = [units(Aside::Alone)?, stories()?];
            let version = [("LAB_CONTAINERD", "2".to_owned())];
            show(building(running_program()).arg("setup").envs(version.clone()))?;

            let filter = format!("default() & ({filter})");
            suites
                .into_iter()
                .try_for_each(|suite| runner.suite(piece, &suite.with_environment(version.clone()), &filter))
        }
        _ => run_commands(piece, report),
    });
}

fn run_commands(piece: &Piece, report: &Report) -> Result<()> {
    for line in piece.work.commands() {
        let script = line.replace("cargo lab", &running_program());
        let mut command = building("sh");
        command.arg("-c").arg(format!("exec 2>&1; {script}"));

        if matches!(piece.work, Work::Vm(_)) {
            // The script calls cargo, which would rebuild the workspace with other settings. It sets the
            // daemon and longer time limits itself.
            command.envs(SETTINGS);
        } else {
            command.envs(environment(&ONCE));
        }

        println!("$ {line}");
        report.test(piece, &line, &aside::shown_and_kept(&mut command)?);
    }
    Ok(())
}

/// Runs the tests whose names contain one of the patterns. Unit tests are compiled only if any match.
fn run_named(choice: &Choice, clusters: Option<&Suite>, runner: &Runner<'_>) -> Result<()> {
    let terms: Vec<String> = choice
        .patterns
        .iter()
        .map(|text| format!("test({text})"))
        .collect();
    let filter = format!("default() & ({})", terms.join(" | "));

    if choice.tests.iter().any(|test| test.target.has_stories()) {
        runner.suite(&NAMED, clusters.context("the stories are not compiled")?, &filter)?;
    }
    if choice.tests.iter().any(|test| test.target.test) {
        runner.suite(&NAMED, &units(Aside::Alone)?, &filter)?;
    }
    Ok(())
}

/// Installs and makes what tests need and compiling does not, all at once: later, several would ask for it at
/// the same time.
fn install_for_tests() -> Result<()> {
    setup::tests(|what| println!("{what}"))?;
    nextest::install()?;
    clients::fetch_for_first_tier()?;
    images::make().map(drop)
}

/// The options of cargo for the daemon, the command alone, the lab's own program, which tidies up after labs, and the tests that
/// need root.
fn for_clusters() -> Result<Vec<String>> {
    let programs = ["--bin=bramble", "--bin=bramble-cli", "--bin=bramble-lab"].map(str::to_owned);
    Ok([&programs[..], &targets::needing_root()?].concat())
}

/// Compiles everything, and fails if clippy finds anything.
fn lint(aside: Aside) -> Result<()> {
    let mut problems = Problems::new();
    for targets in verify::ALL_TARGETS {
        problems.append(&mut compile(&[targets.to_owned()], aside)?);
    }
    let problems: Vec<String> = problems.into_iter().collect();
    ensure!(problems.is_empty(), "clippy found:\n{}", problems.join("\n"));
    Ok(())
}

/// The compiled tests that need root.
fn clusters() -> Result<Suite> {
    let suite = Suite::list("e2e", &targets::needing_root()?, &SETTINGS)?;
    // The programs are built already, and a real cargo would wait for the lock of the build beside these
    // tests.
    Ok(suite.with_environment(environment(&[("CARGO", "true")])))
}

/// Compiles the tests of `cargo test`.
fn units(aside: Aside) -> Result<Suite> {
    let targets = [UNIT_TARGETS.to_owned()];
    compile(&targets, aside)?;
    // Some of these tests call cargo, which would rebuild the workspace with other settings.
    let suite = Suite::list("default", &targets, &SETTINGS)?.with_environment(environment(&SETTINGS));
    // Many of them wait for timers, disks or containers, so one test for each core would leave cores idle.
    let threads = 2 * thread::available_parallelism()?.get();
    Ok(suite.with_environment([("NEXTEST_TEST_THREADS", threads.to_string())]))
}

/// The variables that tests get.
fn environment(own: &[(&'static str, &str)]) -> Vec<(&'static str, String)> {
    let for_all = [
        (
            "LAB_PATIENCE",
            env::var("LAB_PATIENCE").unwrap_or_else(|_| TIME_FACTOR.to_owned()),
        ),
        ("BRAMBLE_BIN", daemon_binary().display().to_string()),
    ];
    let own = own.iter().map(|(name, value)| (*name, (*value).to_owned()));
    own.chain(for_all).collect()
}
