//! The results of all parts: the progress on the way, and the table at the end.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Mutex, PoisonError,
        mpsc::{Receiver, RecvTimeoutError},
    },
    time::Duration,
};

use anyhow::{Result, bail};
use lab::{CommandOutput, Stopwatch};
use verdict::Note;

use super::{Part, outcome, processors::Used};

/// The time between two lines about the progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(180);
/// The lines of a failed test's error that are repeated at the end: a CI service may show only the end of a log.
const ERROR_LINES: usize = 12;

/// Results so far.
#[derive(Debug)]
pub struct Report {
    since: Stopwatch,
    /// Use of the processors until the beginning.
    used: Used,
    rows: Mutex<BTreeMap<Part, Row>>,
    /// The names of the tests that passed in a QEMU machine.
    in_machine: Mutex<BTreeSet<String>>,
    /// Scripts and parts that run, with the time when each began.
    running: Mutex<BTreeMap<String, f64>>,
}

/// The result of a part. Times are in seconds since the beginning of all.
#[derive(Debug, Default)]
struct Row {
    began: f64,
    ended: f64,
    passed: usize,
    failures: Vec<String>,
    /// The failed tests, each with its error.
    errors: Vec<String>,
    /// Tests that passed only when retried, with the output of their first run.
    flaky: Vec<(String, String)>,
    skipped: Vec<Note>,
}

impl Report {
    /// No results yet; the time begins now.
    pub fn begin() -> Self {
        Report {
            since: Stopwatch::now(),
            used: Used::now(),
            rows: Mutex::default(),
            in_machine: Mutex::default(),
            running: Mutex::default(),
        }
    }

    /// Seconds since the beginning.
    pub fn now(&self) -> f64 {
        self.since.seconds()
    }

    /// Does something that the progress names.
    pub fn during<T>(&self, title: &str, act: impl FnOnce() -> T) -> T {
        let running = || self.running.lock().unwrap_or_else(PoisonError::into_inner);
        running().insert(title.to_owned(), self.now());
        let done = act();
        running().remove(title);
        done
    }

    /// Prints what runs, every few minutes until the other end of the channel is gone.
    pub fn print_progress(&self, ended: &Receiver<()>) {
        let mut before = self.used;
        while ended.recv_timeout(PROGRESS_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            let used = Used::now();
            println!("{}; {}", self.progress(self.now()), used.since(before));
            before = used;
        }
    }

    fn progress(&self, now: f64) -> String {
        let running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        let running = running
            .iter()
            .map(|(title, began)| format!("{title} ({:.0} s)", now - began));
        format!(
            "--- after {:.0} minutes: {}",
            now / 60.0,
            running.collect::<Vec<_>>().join(", ")
        )
    }

    /// Does a part, or what goes before its tests.
    pub fn part(&self, part: Part, act: impl FnOnce() -> Result<()>) {
        let began = self.now();
        println!("=== {part}");
        let done = self.during(&part.to_string(), act);
        let failure = done.err().map(|error| format!("{error:#}"));
        let verdict = failure
            .as_ref()
            .map_or_else(|| "done".to_owned(), |error| format!("FAILED: {error}"));
        println!("=== {part}: {verdict} in {:.0} s", self.now() - began);
        self.note(part, began, |row| row.failures.extend(failure));
    }

    /// Notes the final result of a part's test.
    pub fn test(&self, part: Part, began: f64, title: &str, ran: &CommandOutput) {
        if part == Part::Vm {
            let mut in_machine = self.in_machine.lock().unwrap_or_else(PoisonError::into_inner);
            in_machine.extend(outcome::passed(ran));
        }
        let skipped = outcome::skipped(ran);
        self.note(part, began, |row| {
            if !ran.success() {
                row.failures.push(title.to_owned());
                row.errors.push(format!("failed: {title}\n{}", error_of(ran)));
            } else if skipped.iter().all(|note| !title.ends_with(&note.test)) {
                row.passed += 1;
            }
            row.skipped.extend(skipped);
        });
    }

    /// Notes that a test passed only when retried.
    pub fn flaky(&self, part: Part, title: &str, first: &CommandOutput) {
        let output = format!("{}{}", first.stdout, first.stderr);
        self.note(part, self.now(), |row| row.flaky.push((title.to_owned(), output)));
    }

    /// Fails each skipped test that has not passed in a QEMU machine.
    pub fn fail_skipped(&self) {
        let mut rows = self.rows.lock().unwrap_or_else(PoisonError::into_inner);
        for row in rows.values_mut() {
            let untested = row.skipped.iter().filter(|note| !self.passed_in_machine(note));
            row.failures
                .extend(untested.map(|note| format!("{} (skipped)", note.test)));
        }
    }

    fn passed_in_machine(&self, skipped: &Note) -> bool {
        let in_machine = self.in_machine.lock().unwrap_or_else(PoisonError::into_inner);
        in_machine.contains(&skipped.test)
    }

    fn note(&self, part: Part, began: f64, result: impl FnOnce(&mut Row)) {
        let ended = self.now();
        let mut rows = self.rows.lock().unwrap_or_else(PoisonError::into_inner);
        let row = rows.entry(part).or_insert(Row {
            began,
            ..Row::default()
        });
        row.ended = ended;
        result(row);
    }

    /// The first output of flaky tests, the skipped tests, the errors of failed tests, and a line for each part.
    pub fn table(&self) -> String {
        let rows = self.rows.lock().unwrap_or_else(PoisonError::into_inner);
        let flaky = rows.values().flat_map(|row| &row.flaky);
        let flaky =
            flaky.map(|(title, output)| format!("flaky: {title} timed out in its first run:\n{output}"));
        let skipped = rows.values().flat_map(|row| &row.skipped);
        let skipped = skipped.map(|note| match self.passed_in_machine(note) {
            true => format!("{note}; it passed in QEMU"),
            false => note.to_string(),
        });
        let errors = rows.values().flat_map(|row| row.errors.iter().cloned());
        let parts = rows.iter().map(|(part, row)| row.line(*part));
        let heading = "\npart       from      to".to_owned();
        let lines: Vec<String> = flaky
            .chain(skipped)
            .chain(errors)
            .chain([heading])
            .chain(parts)
            .collect();
        lines.join("\n")
    }

    /// Prints the table, and returns [`Report::result`].
    pub fn end(self) -> Result<()> {
        println!("\n{}", self.table());
        println!("{:.0} s in all; {}", self.now(), Used::now().since(self.used));
        self.result()
    }

    /// An error if a part failed. Tests call this: in their output, the table's lines would count as their own notes.
    pub fn result(&self) -> Result<()> {
        let rows = self.rows.lock().unwrap_or_else(PoisonError::into_inner);
        let failed = rows.values().filter(|row| !row.failures.is_empty()).count();
        if failed > 0 {
            bail!("{failed} of {} parts failed", rows.len());
        }
        Ok(())
    }
}

/// The last lines of a run's output, before a backtrace.
fn error_of(ran: &CommandOutput) -> String {
    let lines = ran.stdout.lines().chain(ran.stderr.lines());
    let lines = lines.filter(|line| !line.is_empty());
    let lines = lines.take_while(|line| !line.eq_ignore_ascii_case("stack backtrace:"));
    let lines: Vec<&str> = lines.collect();
    lines[lines.len().saturating_sub(ERROR_LINES)..].join("\n")
}

impl Row {
    fn line(&self, part: Part) -> String {
        let mut verdict = "good".to_owned();
        if !self.failures.is_empty() {
            // All of it was printed when it happened.
            let first_lines: Vec<&str> = self
                .failures
                .iter()
                .filter_map(|text| text.lines().next())
                .collect();
            verdict = format!("FAILED: {}", first_lines.join(", "));
        }
        if self.passed > 0 {
            verdict = format!("{verdict} ({} passed)", self.passed);
        }
        if !self.skipped.is_empty() {
            verdict = format!("{verdict}; {} skipped", self.skipped.len());
        }
        for (title, _) in &self.flaky {
            verdict = format!("{verdict}; flaky: {title}");
        }
        format!("{part:8} {:4.0} s  {:4.0} s  {verdict}", self.began, self.ended)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ran(code: i32, stdout: &str) -> CommandOutput {
        CommandOutput {
            command: String::new(),
            code: Some(code),
            stdout: stdout.to_owned(),
            stderr: String::new(),
        }
    }

    #[test]
    fn a_skipped_test_fails_the_run_unless_it_passed_in_a_machine() {
        let passes = |in_machine: &str| {
            let report = Report::begin();
            report.test(
                Part::Unit,
                0.0,
                "devices",
                &ran(0, "test drbd skipped: no module\ntest drbd ... ok"),
            );
            report.test(Part::Vm, 0.0, "all", &ran(0, in_machine));
            report.fail_skipped();
            assert!(report.table().contains("test drbd skipped: no module"));
            report.result().is_ok()
        };
        assert!(passes("test drbd ... ok"));
        assert!(!passes("test other ... ok"));
        assert!(!passes("test drbd skipped: no module\ntest drbd ... ok"));
    }

    #[test]
    fn a_line_tells_when_a_part_ran_and_what_failed() {
        let report = Report::begin();
        report.test(Part::E2e, 60.0, "mesh::turns", &ran(0, ""));
        let line = |part| {
            let mut rows = report.rows.lock().unwrap();
            let row = rows.get_mut(&part).unwrap();
            row.ended = 75.0;
            row.line(part)
        };
        assert_eq!(line(Part::E2e), "e2e        60 s    75 s  good (1 passed)");
        report.test(Part::E2e, 70.0, "names::own", &ran(101, ""));
        assert_eq!(
            line(Part::E2e),
            "e2e        60 s    75 s  FAILED: names::own (1 passed)"
        );
        report.part(Part::Verify, || bail!("not formatted"));
        assert!(line(Part::Verify).ends_with("FAILED: not formatted"));
        assert_eq!(report.result().unwrap_err().to_string(), "2 of 2 parts failed");
    }

    #[test]
    fn the_table_repeats_the_error_of_a_failed_test() {
        let (report, mut failed) = (Report::begin(), ran(1, ""));
        failed.stderr = format!(
            "{}error: c1-17 is lost\n\nStack backtrace:\n   0: main\n",
            "progress\n".repeat(100)
        );
        report.test(Part::Chaos, 0.0, "chaos", &failed);
        let table = report.table();
        assert!(table.contains("error: c1-17 is lost\n\npart"), "{table}");
        assert!(table.lines().count() < 2 * ERROR_LINES, "{table}");
    }

    #[test]
    fn the_progress_names_what_runs() {
        let report = Report::begin();
        report.during("names::all", || {
            assert!(report.progress(0.0).contains("names::all"));
        });
        report
            .running
            .lock()
            .unwrap()
            .insert("names::own".to_owned(), 30.0);
        assert_eq!(report.progress(120.0), "--- after 2 minutes: names::own (90 s)");
    }
}
