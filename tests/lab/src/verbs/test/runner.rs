//! Runs suites and scripts, and decides on retries.
//!
//! Tests run side by side, so each has less of the machine than it was written for. If a wait times out, the test is retried once by
//! itself, and listed as flaky if it passes then. Any other failure is final. Nextest's own retries can't tell the two apart.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use anyhow::{Context, Result};
use lab::CommandOutput;

use super::{Part, nextest::Suite, outcome::Outcome, report::Report, script::Script};

/// Runs tests, and keeps those that timed out for [`Runner::retry_timeouts`].
pub struct Runner<'r> {
    report: &'r Report,
    timed_out: Mutex<Vec<TimedOut>>,
    script_lock: Mutex<()>,
}

/// A test whose first run timed out.
struct TimedOut {
    part: Part,
    title: String,
    first: CommandOutput,
    again: Box<dyn FnOnce() -> Result<CommandOutput> + Send>,
}

impl<'r> Runner<'r> {
    pub fn new(report: &'r Report) -> Self {
        Runner {
            report,
            timed_out: Mutex::default(),
            script_lock: Mutex::default(),
        }
    }

    /// Runs the tests of a suite that a filter of nextest selects.
    pub fn suite(&self, part: Part, suite: Suite, filter: &str) -> Result<()> {
        let (began, suite) = (self.report.now(), Arc::new(suite));
        for run in suite.run(filter)? {
            let suite = Arc::clone(&suite);
            self.first_run(part, began, run.title, run.output, move || {
                let again = suite.run(&run.filter)?.pop();
                Ok(again.context("nextest has not run the test")?.output)
            });
        }
        Ok(())
    }

    /// Blocks scripts while the guard exists. Most scripts put a cluster under load, which would starve other clusters.
    pub fn block_scripts(&self) -> MutexGuard<'_, ()> {
        lock(&self.script_lock)
    }

    /// Runs a script, one at a time.
    pub fn script(&self, script: Script) {
        let _guard = self.block_scripts();
        let began = self.report.now();
        let first = self.report.during(&script.title, || run_and_print(&script));
        self.first_run(script.part, began, script.title.clone(), first, move || {
            Ok(run_and_print(&script))
        });
    }

    /// Retries the tests that have timed out so far, one at a time. Call it while nothing else runs.
    pub fn retry_timeouts(&self) {
        let timed_out = std::mem::take(&mut *lock(&self.timed_out));
        for TimedOut {
            part,
            title,
            first,
            again,
        } in timed_out
        {
            println!("retrying by itself after a timeout: {title}");
            let began = self.report.now();
            match self.report.during(&title, again) {
                Ok(second) if second.success() => {
                    self.report.test(part, began, &title, &second);
                    self.report.flaky(part, &title, &first);
                }
                Ok(_) => self.report.test(part, began, &title, &first),
                Err(error) => self.report.part(part, || Err(error.context(title))),
            }
        }
    }

    /// Reports a result, unless the test timed out.
    fn first_run(
        &self,
        part: Part,
        began: f64,
        title: String,
        first: CommandOutput,
        again: impl FnOnce() -> Result<CommandOutput> + Send + 'static,
    ) {
        if Outcome::of(&first) == Outcome::TimedOut {
            lock(&self.timed_out).push(TimedOut {
                part,
                title,
                first,
                again: Box::new(again),
            });
        } else {
            self.report.test(part, began, &title, &first);
        }
    }
}

/// A script takes minutes, and its output is worth reading also when it passes.
fn run_and_print(script: &Script) -> CommandOutput {
    let since = lab::Stopwatch::now();
    let ran = script.run();
    let verdict = match Outcome::of(&ran) {
        Outcome::Passed => "ok",
        Outcome::TimedOut => "TIMED OUT",
        Outcome::Failed => "FAILED",
    };
    println!(
        "test {} ... {verdict} in {:.0} s\n{}{}",
        script.title,
        since.seconds(),
        ran.stdout,
        ran.stderr
    );
    ran
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
