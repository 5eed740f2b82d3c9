//! `cargo lab test`

pub(super) mod aside;
mod compile;
mod nextest;
mod outcome;
mod processors;
mod report;
mod runner;
#[cfg(test)]
mod runner_tests;
mod script;
mod targets;

use std::{env, fmt, sync::mpsc::channel, thread};

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};
use lab::{
    cargo::{building, daemon_binary},
    clients, images, setup,
};

use super::{chaos, failover, image, setup::Setup, show, upgrade, verify};
use aside::{Aside, ONCE};
use compile::{Problems, SETTINGS, compile};
use nextest::Suite;
use report::Report;
use runner::Runner;
use script::Script;

/// Run all tests, as CI does
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  cargo lab test\n  cargo lab test --only unit\n  cargo lab test --only verify --only e2e"
)]
pub struct Test {
    /// Only this part; may be given more than once
    #[arg(long, value_name = "PART")]
    only: Vec<Part>,
}

/// The parts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
enum Part {
    /// Installs what is missing
    Setup,
    /// Format, lints and arrows
    Verify,
    /// The tests of `cargo test`, and those that it ignores for lack of root or tools
    Unit,
    /// Whole clusters and networks
    E2e,
    /// A cluster of the last release, updated to today's daemon
    Upgrade,
    /// Random faults, the same in each run
    Chaos,
    /// The aarch64 binary and its tests under qemu
    Cross,
    /// An image of the card with that binary, started once in QEMU
    Image,
    /// Tests that need another kernel, in QEMU machines: DRBD, WireGuard, SCTP
    Vm,
}

/// The script that starts those machines.
const VM: &str = "tests/vm/run";

/// The `default-filter` of `.config/nextest.toml`: all tests but the child processes of other tests.
const DEFAULT_FILTER: &str = "default()";
/// The option of cargo for the programs that `cargo test` runs.
const UNIT_TARGETS: &str = "--tests";
/// Time limits are so many times longer than for a test that has the machine to itself (`LAB_PATIENCE`).
const TIME_FACTOR: &str = "3";

/// Parts that begin first: clusters wait more than they compute, so all else is compiled beside them.
const CLUSTERS: [Part; 3] = [Part::E2e, Part::Upgrade, Part::Chaos];

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.to_possible_value();
        f.pad(value.as_ref().map_or("", |value| value.get_name()))
    }
}

impl Test {
    pub fn run(self) -> Result<()> {
        if self.only != [Part::Verify] {
            setup::require_root()?;
        }
        let report = Report::begin();
        thread::scope(|scope| {
            let (_until_dropped, ended) = channel();
            let report = &report;
            scope.spawn(move || report.print_progress(&ended));
            self.run_parts(report);
        });
        if self.wants(Part::Vm) {
            report.fail_skipped();
        }
        report.end()
    }

    fn run_parts(&self, report: &Report) {
        if self.wants(Part::Setup) {
            report.part(Part::Setup, || Setup {}.run());
        }
        let mut e2e = None;
        thread::scope(|scope| {
            if self.wants(Part::Setup) {
                // Packages mostly wait for the disk, so they are installed while processors compile.
                scope.spawn(|| report.part(Part::Setup, || self.install_for_tests()));
            }
            if let Some(part) = CLUSTERS.into_iter().find(|part| self.wants(*part)) {
                report.part(part, || {
                    compile(&for_clusters()?, Aside::Alone)?;
                    e2e = self.wants(Part::E2e).then(|| suite(Part::E2e)).transpose()?;
                    Ok(())
                });
            }
        });
        let aside = match self.only.as_slice() {
            [_] => Aside::Alone,
            _ => Aside::Behind,
        };
        let runner = &Runner::new(report);
        thread::scope(|scope| {
            if e2e.is_some() {
                scope.spawn(fetch_clients);
            }
            scope.spawn(|| self.test_clusters(e2e, report, runner));
            // Two builds at a time: each leaves a processor idle at times, and they share no files.
            scope.spawn(|| self.test_for_boards(aside, report, runner));
            if self.wants(Part::Upgrade) {
                report.part(Part::Upgrade, || {
                    if upgrade::build_released(|command| aside.show(command))? {
                        scope.spawn(|| runner.script(Script::of_lab(Part::Upgrade, &["upgrade"])));
                    }
                    Ok(())
                });
            }
            // Last: its many small jobs keep both processors busy while the image is built and boots.
            self.test_packages(aside, report, runner);
        });
        runner.retry_timeouts();
        if self.wants(Part::Vm) {
            // Last: beside other work, daemons on emulated processors miss their heartbeats.
            for args in [&["all"][..], &failover::IN_CI] {
                runner.script(Script::new(Part::Vm, VM, args));
            }
            runner.retry_timeouts();
        }
    }

    fn wants(&self, part: Part) -> bool {
        self.only.is_empty() || self.only.contains(&part)
    }

    /// Installs and makes what tests need and compiling does not, all at once: later, several would ask for it at the same time.
    fn install_for_tests(&self) -> Result<()> {
        if self.wants(Part::Image) {
            image::install_tools()?;
        }
        setup::tests(|what| println!("{what}"))?;
        nextest::install()?;
        if self.wants(Part::Vm) {
            show(building(VM).arg("prepare"))?;
        }
        images::make().map(drop)
    }

    /// Runs the tests that need root, and then chaos. Side by side, they would overload two cores.
    fn test_clusters(&self, e2e: Option<Suite>, report: &Report, runner: &Runner<'_>) {
        if let Some(suite) = e2e {
            let _guard = runner.block_scripts();
            report.part(Part::E2e, || runner.suite(Part::E2e, suite, DEFAULT_FILTER));
        }
        if self.wants(Part::Chaos) {
            runner.script(Script::of_lab(Part::Chaos, &chaos::IN_CI));
        }
    }

    /// Compiles the aarch64 binary, and tests it in an image and by itself.
    fn test_for_boards(&self, aside: Aside, report: &Report, runner: &Runner<'_>) {
        thread::scope(|scope| {
            if self.wants(Part::Image) {
                report.part(Part::Image, || {
                    let image = image::build(|command| aside.show(command))?;
                    let image = image.to_string_lossy();
                    let boot = Script::of_lab(Part::Image, &["image", "--only", "boot", "--image", &image]);
                    scope.spawn(|| {
                        runner.script(Script::new(Part::Image, "image/test", &[]));
                        runner.script(boot);
                    });
                    Ok(())
                });
            }
            if self.wants(Part::Cross) {
                report.part(Part::Cross, || {
                    aside.show(building("cross/test").args(["--quick", "--build"]))?;
                    scope.spawn(|| runner.script(Script::new(Part::Cross, "cross/test", &["--quick"])));
                    Ok(())
                });
            }
        });
    }

    /// Compiles all packages with their lints, and runs the tests that `cargo test` runs, with those that it ignores.
    fn test_packages(&self, aside: Aside, report: &Report, runner: &Runner<'_>) {
        if self.wants(Part::Verify) {
            report.part(Part::Verify, || verify::check(|| lint(aside)));
        }
        if self.wants(Part::Unit) {
            report.part(Part::Unit, || {
                compile(&[UNIT_TARGETS.to_owned()], aside)?;
                runner.suite(Part::Unit, suite(Part::Unit)?, DEFAULT_FILTER)
            });
        }
    }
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

/// The compiled tests of the part `e2e` or `unit`.
fn suite(part: Part) -> Result<Suite> {
    let suite = match part {
        Part::E2e => Suite::list("e2e", &targets::needing_root()?, &SETTINGS)?,
        _ => Suite::list("default", &[UNIT_TARGETS.to_owned()], &SETTINGS)?,
    };
    Ok(suite.with_environment(environment(part)))
}

/// The variables that a part's tests get.
fn environment(part: Part) -> Vec<(&'static str, String)> {
    let mut variables = match part {
        // These tests call cargo, which would rebuild the workspace with other settings.
        Part::Unit | Part::Vm => SETTINGS.to_vec(),
        // The programs are built already, and a real cargo would wait for the lock of the build beside these tests.
        Part::E2e => vec![("CARGO", "true")],
        _ => ONCE.to_vec(),
    };
    // The script of the machines sets longer time limits itself.
    if part != Part::Vm && env::var_os("LAB_PATIENCE").is_none() {
        variables.push(("LAB_PATIENCE", TIME_FACTOR));
    }
    let daemon = ("BRAMBLE_BIN", daemon_binary().display().to_string());
    let variables = variables
        .into_iter()
        .map(|(name, value)| (name, value.to_owned()));
    variables.chain([daemon]).collect()
}

/// Fetches what the last tests of clusters need, so that they don't wait for it.
fn fetch_clients() {
    if let Err(error) = clients::fetch_all() {
        println!("clients are not fetched, which their tests will try again: {error:#}");
    }
}
