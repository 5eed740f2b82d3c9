//! `cargo lab test`

pub(super) mod aside;
mod cases;
mod compile;
mod outcome;
mod processors;
mod queue;
mod report;
mod room;
mod side_by_side;
#[cfg(test)]
mod side_by_side_tests;

use std::{fmt, sync::mpsc::channel, thread};

use anyhow::{Result, ensure};
use clap::{Args, ValueEnum};
use lab::{cargo::building, clients, images, setup};

use super::{chaos, failover, image, setup::Setup, show, upgrade, verify};
use aside::Aside;
use cases::Case;
use queue::{Queue, queue};
use report::Report;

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
    /// Every package's own tests
    Unit,
    /// Whole clusters, by the docker command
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
        let (tests, coming) = queue(report);
        thread::scope(|scope| {
            if self.wants(Part::Setup) {
                // Packages mostly wait for the disk, so they are installed while processors compile.
                scope.spawn(|| report.part(Part::Setup, || self.install_for_tests()));
            }
            if let Some(part) = CLUSTERS.into_iter().find(|part| self.wants(*part)) {
                report.part(part, || self.begin(&tests));
            }
        });
        let aside = match self.only.as_slice() {
            [_] => Aside::Alone,
            _ => Aside::Behind,
        };
        thread::scope(|scope| {
            if self.wants(Part::E2e) {
                scope.spawn(fetch_clients);
            }
            scope.spawn(move || self.compile_the_rest(aside, report, &tests));
            side_by_side::run_all(coming, report);
        });
        if self.wants(Part::Vm) {
            // Last: beside other work, daemons on emulated processors miss their heartbeats.
            for args in [&["all"][..], &failover::IN_CI] {
                side_by_side::run_alone(&Case::of_script(Part::Vm, VM).with_args(args), report);
            }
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
        if self.wants(Part::Vm) {
            show(building(VM).arg("prepare"))?;
        }
        images::make().map(drop)
    }

    /// Compiles what clusters need, and has their tests begin.
    fn begin(&self, tests: &Queue<'_>) -> Result<()> {
        let mut programs = compile::clusters()?;
        // Last, as their clients are still fetched.
        programs.sort_by_key(|program| program.folder.ends_with("clients"));
        if self.wants(Part::Chaos) {
            // The longest goes first.
            tests.add(Case::of_lab(Part::Chaos, &chaos::IN_CI));
        }
        if self.wants(Part::E2e) {
            for program in programs.iter().filter(|program| program.clusters) {
                for case in Case::each(Part::E2e, program)? {
                    tests.add(case);
                }
            }
        }
        Ok(())
    }

    /// Compiles all else, and sends the tests among it to be run.
    fn compile_the_rest(&self, aside: Aside, report: &Report, tests: &Queue<'_>) {
        // Each build leaves a processor idle at times, and they share no files.
        thread::scope(|scope| {
            scope.spawn(|| self.compile_for_boards(aside, report, tests));
            self.compile_last_release(aside, report, tests);
            // Last: its many small jobs keep both processors busy while the image is built and boots.
            self.compile_for_this_machine(aside, report, tests);
        });
    }

    fn compile_last_release(&self, aside: Aside, report: &Report, tests: &Queue<'_>) {
        if self.wants(Part::Upgrade) {
            report.part(Part::Upgrade, || {
                if upgrade::build_released(|command| aside.show(command))? {
                    tests.add(Case::of_lab(Part::Upgrade, &["upgrade"]));
                }
                Ok(())
            });
        }
    }

    /// Compiles the aarch64 binary, and makes an image with it.
    fn compile_for_boards(&self, aside: Aside, report: &Report, tests: &Queue<'_>) {
        if self.wants(Part::Image) {
            report.part(Part::Image, || {
                let image = image::build(|command| aside.show(command))?;
                let image = image.to_string_lossy();
                let args = ["image", "--only", "boot", "--image", &*image];
                tests.add(Case::of_lab(Part::Image, &args));
                Ok(())
            });
        }
        if self.wants(Part::Cross) {
            report.part(Part::Cross, || {
                aside.show(building("cross/test").arg("--build"))?;
                tests.add(Case::of_script(Part::Cross, "cross/test"));
                Ok(())
            });
        }
    }

    /// Compiles all packages, with lints or without.
    fn compile_for_this_machine(&self, aside: Aside, report: &Report, tests: &Queue<'_>) {
        if self.wants(Part::Verify) {
            report.part(Part::Verify, || {
                verify::check(|| self.compile_packages(aside, tests))
            });
        } else if self.wants(Part::Unit) {
            report.part(Part::Unit, || self.compile_packages(aside, tests));
        }
    }

    /// Compiles all packages with their own tests, which begin as they are compiled.
    fn compile_packages(&self, aside: Aside, tests: &Queue<'_>) -> Result<()> {
        let problems = compile::everything(aside, |program| {
            if self.wants(Part::Unit) && !program.clusters {
                tests.add(Case::all(Part::Unit, &program));
            }
        })?;
        let problems: Vec<String> = problems.into_iter().collect();
        ensure!(
            problems.is_empty() || !self.wants(Part::Verify),
            "clippy found:\n{}",
            problems.join("\n")
        );
        Ok(())
    }
}

/// Fetches what the last tests of clusters need, so that they don't wait for it.
fn fetch_clients() {
    if let Err(error) = clients::fetch_all() {
        println!("clients are not fetched, which their tests will try again: {error:#}");
    }
}
