//! Runs suites, and decides on retries.
//!
//! Tests run side by side, so each has less of the machine than it was written for. If a wait times out, the test is retried once by
//! itself, and listed as flaky if it passes then. Any other failure is final. Nextest's own retries can't tell the two apart.

use std::sync::{Mutex, MutexGuard, PoisonError};

use anyhow::{Context, Result};

use super::{
    nextest::{Suite, TestRun},
    outcome,
    pieces::Piece,
    report::Report,
};

/// Runs tests, and keeps those that timed out for [`Runner::retry_timeouts`].
pub struct Runner<'r> {
    report: &'r Report,
    timed_out: Mutex<Vec<(&'static Piece, Suite, TestRun)>>,
}

impl<'r> Runner<'r> {
    pub fn new(report: &'r Report) -> Self {
        Runner {
            report,
            timed_out: Mutex::default(),
        }
    }

    /// Runs the tests of a suite that a filter of nextest selects.
    pub fn suite(&self, piece: &'static Piece, suite: &Suite, filter: &str) -> Result<()> {
        for run in suite.run(filter)? {
            match outcome::has_timed_out(&run.output) {
                true => self.timed_out().push((piece, suite.clone(), run)),
                false => self.report.test(piece, &run.title, &run.output),
            }
        }
        Ok(())
    }

    /// Retries the tests that have timed out so far, one at a time. Call it while nothing else runs.
    pub fn retry_timeouts(&self) {
        let timed_out = std::mem::take(&mut *self.timed_out());
        for (piece, suite, first) in timed_out {
            println!("retrying by itself after a timeout: {}", first.title);
            self.report.piece(piece, || {
                let second = suite.run(&first.filter)?.pop();
                let second = second.with_context(|| format!("nextest has not run {}", first.title))?;
                if second.output.success() {
                    self.report.flaky(piece, &first.title, &first.output);
                }
                self.report.test(piece, &second.title, &second.output);
                Ok(())
            });
        }
    }

    fn timed_out(&self) -> MutexGuard<'_, Vec<(&'static Piece, Suite, TestRun)>> {
        self.timed_out.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
