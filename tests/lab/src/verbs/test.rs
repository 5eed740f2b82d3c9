//! `cargo lab test`
//!
//! cargo-nextest runs the tests. This command adds what nextest can't do: it installs and compiles beside running tests, retries a test only
//! after a timeout, runs the parts that are commands, and prints one table for all.

pub(super) mod aside;
mod compile;
mod matrix;
mod nextest;
mod outcome;
mod parts;
mod processors;
mod report;
mod runner;
#[cfg(test)]
mod runner_tests;
mod targets;

use std::{env, thread};

use anyhow::{Context, Result, ensure};
use clap::{
    Args,
    builder::{PossibleValue, PossibleValuesParser, TypedValueParser},
};
use lab::{
    cargo::{building, daemon_binary},
    clients, history, images, setup,
};

use super::{setup::Setup, verify};
use aside::{Aside, ONCE};
use compile::{Problems, SETTINGS, compile};
use nextest::Suite;
use parts::{BUILD, CHAOS, E2E, FIRST_TIER, Part, SECOND_TIER, SETUP, UNIT, VERIFY, Work};
use report::Report;
use runner::Runner;

/// Run the tests that CI runs, or all
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    cargo lab test                             the first tier, as CI does: setup to chaos\n  \
    cargo lab test --all                       both tiers; takes hours\n  \
    cargo lab test --since main                names the parts of the second tier that your changes call for\n  \
    cargo lab test --only unit --only upgrade")]
pub struct Test {
    /// Only this part, and the parts that it needs; may be given more than once
    #[arg(long, value_name = "PART", value_parser = part_parser(), group = "choice")]
    only: Vec<&'static Part>,
    /// Also the second tier
    #[arg(long, group = "choice")]
    all: bool,
    /// Run nothing, and name the parts that the changes since this commit call for
    #[arg(long, value_name = "COMMIT", group = "choice")]
    since: Option<String>,
    /// Run nothing, and print all parts as JSON, divided among the jobs of the nightly run
    #[arg(long, group = "choice")]
    matrix: bool,
    /// Fail if a test is skipped and does not pass in the part vm, as --all does
    #[arg(long, conflicts_with_all = ["since", "matrix"])]
    no_skips: bool,
}

/// The option of cargo for the programs that `cargo test` runs.
const UNIT_TARGETS: &str = "--tests";
/// Time limits are so many times longer than for a test that has the machine to itself (`LAB_PATIENCE`).
const TIME_FACTOR: &str = "3";

fn part_parser() -> impl TypedValueParser<Value = &'static Part> {
    let values = parts::all().map(|part| PossibleValue::new(part.name).help(part.covers));
    PossibleValuesParser::new(values)
        .try_map(|name| parts::all().find(|part| part.name == name).ok_or("no such part"))
}

impl Test {
    pub fn run(self) -> Result<()> {
        if let Some(commit) = &self.since {
            return name_parts_for_changes(commit);
        }
        if self.matrix {
            println!("{}", serde_json::to_string(&matrix::jobs())?);
            return Ok(());
        }
        let chosen = match (self.all, self.only.is_empty()) {
            (true, _) => parts::all().collect(),
            (false, true) => FIRST_TIER.to_vec(),
            (false, false) => parts::with_needs(&self.only),
        };
        if chosen != [&VERIFY] {
            setup::require_root()?;
        }
        let report = Report::begin();
        let runner = Runner::new(&report);
        let clusters = run_first_tier(&chosen, &report, &runner);
        for part in SECOND_TIER.iter().copied().filter(|part| chosen.contains(part)) {
            run_part(part, clusters.as_ref(), &report, &runner);
            runner.retry_timeouts();
        }
        if self.all || self.no_skips {
            report.fail_skipped();
        }
        report.end()
    }
}

fn name_parts_for_changes(commit: &str) -> Result<()> {
    let changed = history::changed_since(commit)?;
    let changed: Vec<&str> = changed.lines().collect();
    let mut options = String::new();
    for part in SECOND_TIER {
        if let Some(file) = part.called_for_by(&changed) {
            println!("{} {file}", parts::padded(part.name));
            options += &format!(" --only {}", part.name);
        }
    }
    match options.is_empty() {
        true => println!("the changes since {commit} call for nothing but `cargo lab test`"),
        false => println!("\nbeside `cargo lab test`, run:\n\n    cargo lab test{options}"),
    }
    Ok(())
}

/// Clusters wait more than they compute, so their tests begin first, and all else is compiled and tested beside them. Returns the
/// compiled tests of clusters.
fn run_first_tier(chosen: &[&'static Part], report: &Report, runner: &Runner<'_>) -> Option<Suite> {
    let wants = |part: &Part| chosen.contains(&part);
    if wants(&SETUP) {
        report.part(&SETUP, || Setup {}.run());
    }
    let mut suite = None;
    thread::scope(|scope| {
        if wants(&SETUP) {
            // Packages mostly wait for the disk, so they are installed while processors compile.
            scope.spawn(|| report.part(&SETUP, install_for_tests));
        }
        if wants(&BUILD) {
            report.part(&BUILD, || {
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
            for part in [&E2E, &CHAOS].into_iter().filter(|part| wants(part)) {
                run_part(part, suite.as_ref(), report, runner);
            }
        });
        if wants(&VERIFY) {
            report.part(&VERIFY, || verify::check(|| lint(aside)));
        }
        if wants(&UNIT) {
            report.part(&UNIT, || runner.suite(&UNIT, &units(aside)?, "default()"));
        }
    });
    runner.retry_timeouts();
    suite
}

fn run_part(part: &'static Part, clusters: Option<&Suite>, report: &Report, runner: &Runner<'_>) {
    let (lines, variables) = match part.work {
        Work::Commands(lines) => (lines, environment(&ONCE)),
        // These call cargo, which would rebuild the workspace with other settings. They set the daemon and longer time limits themselves.
        Work::OtherKernel(lines) => (
            lines,
            SETTINGS.map(|(name, value)| (name, value.to_owned())).into(),
        ),
        Work::BuiltIn | Work::Clusters(_) => {
            return report.part(part, || {
                runner.suite(
                    part,
                    clusters.context("its tests are not compiled")?,
                    &filter_of(part),
                )
            });
        }
    };
    report.part(part, || {
        for line in lines {
            println!("$ {line}");
            // Not by cargo: a newer build may have replaced this program's file.
            let this_lab = format!("/proc/{}/exe", std::process::id());
            let mut command = building("sh");
            command.args([
                "-c",
                &format!("exec 2>&1; {}", line.replace("cargo lab", &this_lab)),
            ]);
            command.envs(variables.clone());
            report.test(part, line, &aside::shown_and_kept(&mut command)?);
        }
        Ok(())
    });
}

fn filter_of(part: &Part) -> String {
    match part.work {
        Work::Clusters(filter) => filter.to_owned(),
        _ => parts::other_clusters(),
    }
}

/// Installs and makes what tests need and compiling does not, all at once: later, several would ask for it at the same time.
fn install_for_tests() -> Result<()> {
    setup::tests(|what| println!("{what}"))?;
    nextest::install()?;
    clients::fetch_for_first_tier()?;
    images::make().map(drop)
}

/// The options of cargo for the daemon, the lab's own program, which tidies up after labs, and the tests that need root.
fn for_clusters() -> Result<Vec<String>> {
    let programs = ["--bin=bramble", "--bin=bramble-lab"].map(str::to_owned);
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
    // The programs are built already, and a real cargo would wait for the lock of the build beside these tests.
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
