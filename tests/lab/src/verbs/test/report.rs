//! The results of all pieces, and the table at the end.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, MutexGuard, PoisonError},
};

use anyhow::{Result, ensure};
use lab::{CommandOutput, Stopwatch};
use verdict::Note;

use super::{
    groups::all_pieces,
    outcome,
    pieces::{NAMED, Piece, Work},
    processors::ProcessorTime,
};

/// The lines of a failed test's error that are repeated at the end: a CI service may show only the end of a
/// log.
const ERROR_LINES: usize = 12;

/// Results so far.
#[derive(Debug)]
pub struct Report {
    since: Stopwatch,
    rows: Mutex<BTreeMap<&'static str, Row>>,
}

/// The result of a piece. Times are in seconds.
#[derive(Debug, Default)]
struct Row {
    began: Option<f64>,
    took: f64,
    passed: usize,
    /// The failed tests, each with its error.
    failures: Vec<(String, String)>,
    /// Tests that passed only when retried, with the output of their first run.
    flaky: Vec<(String, String)>,
    skipped: Vec<Note>,
    /// The names of the tests that passed on another kernel.
    passed_there: BTreeSet<String>,
}

impl Report {
    /// No results yet; the time begins now.
    pub fn begin() -> Self {
        Report {
            since: Stopwatch::now(),
            rows: Mutex::default(),
        }
    }

    /// Does a piece, or a step of it, unless a piece that it needs has failed.
    pub fn piece(&self, piece: &Piece, act: impl FnOnce() -> Result<()>) {
        let (began, before) = (self.since.seconds(), ProcessorTime::now());
        println!("=== {}, after {:.0} minutes", piece.name, began / 60.0);
        let done = self.check_needs(piece).and_then(|()| act());
        let took = self.since.seconds() - began;
        let meanwhile = ProcessorTime::now().since(before);
        println!("=== {}: ended after {took:.0} s; {meanwhile}", piece.name);
        self.note(piece, |row| {
            row.began.get_or_insert(began);
            row.took += took;
            if let Err(error) = done {
                println!("=== {}: FAILED: {error:#}", piece.name);
                row.failures.push((piece.name.to_owned(), format!("{error:#}")));
            }
        });
    }

    fn check_needs(&self, piece: &Piece) -> Result<()> {
        let rows = self.rows();
        piece.needs.iter().try_for_each(|Piece { name, .. }| {
            let has_failed = rows.get(name).is_some_and(|row| !row.failures.is_empty());
            ensure!(!has_failed, "not run, as the piece {name} has failed");
            Ok(())
        })
    }

    /// Notes the final result of a piece's test or command.
    pub fn test(&self, piece: &Piece, title: &str, ran: &CommandOutput) {
        let skipped = outcome::skipped(ran);
        self.note(piece, |row| {
            if !ran.success() {
                row.failures.push((title.to_owned(), error_of(ran)));
            } else if skipped.iter().all(|note| !title.ends_with(&note.test)) {
                row.passed += 1;
            }
            if matches!(piece.work, Work::Vm(_)) {
                row.passed_there.extend(outcome::passed(ran));
            }
            row.skipped.extend(skipped);
        });
    }

    /// Notes that a test passed only when retried.
    pub fn flaky(&self, piece: &Piece, title: &str, first: &CommandOutput) {
        let output = format!("{}{}", first.stdout, first.stderr);
        self.note(piece, |row| row.flaky.push((title.to_owned(), output)));
    }

    /// Fails each skipped test that has not passed on another kernel.
    pub fn fail_skipped(&self) {
        let mut rows = self.rows();
        let passed: BTreeSet<String> = rows.values().flat_map(|row| row.passed_there.clone()).collect();
        for row in rows.values_mut() {
            let untested = row.skipped.iter().filter(|note| !passed.contains(&note.test));
            row.failures
                .extend(untested.map(|note| (note.test.clone(), "skipped in every piece".to_owned())));
        }
    }

    /// The first output of flaky tests, the skipped tests, the errors of failed tests, and a line for each
    /// piece.
    pub fn table(&self) -> String {
        let rows = self.rows();
        let flaky = rows.values().flat_map(|row| &row.flaky);
        let flaky =
            flaky.map(|(title, output)| format!("flaky: {title} timed out in its first run:\n{output}"));
        let skipped = rows.values().flat_map(|row| &row.skipped).map(Note::to_string);
        let errors = rows.values().flat_map(|row| &row.failures);
        let errors = errors.map(|(title, error)| format!("failed: {title}\n{error}"));
        let heading = format!("\n{:17} {:>7} {:>7}", "piece", "began", "took");
        let pieces = all_pieces()
            .chain([&NAMED])
            .filter_map(|piece| Some(rows.get(piece.name)?.line(piece)));
        let lines: Vec<String> = flaky
            .chain(skipped)
            .chain(errors)
            .chain([heading])
            .chain(pieces)
            .collect();
        lines.join("\n")
    }

    /// Prints the table, and returns [`Report::result`].
    pub fn end(self) -> Result<()> {
        println!("\n{}\n{:.0} s in all", self.table(), self.since.seconds());
        self.result()
    }

    /// An error if a piece failed. Tests call this: in their output, the table's lines would count as their
    /// own notes.
    pub fn result(&self) -> Result<()> {
        let rows = self.rows();
        let failed = rows.values().filter(|row| !row.failures.is_empty()).count();
        ensure!(failed == 0, "{failed} of {} pieces failed", rows.len());
        Ok(())
    }

    fn note(&self, piece: &Piece, result: impl FnOnce(&mut Row)) {
        result(self.rows().entry(piece.name).or_default());
    }

    fn rows(&self) -> MutexGuard<'_, BTreeMap<&'static str, Row>> {
        self.rows.lock().unwrap_or_else(PoisonError::into_inner)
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
    fn line(&self, piece: &Piece) -> String {
        let failed: Vec<&str> = self.failures.iter().map(|(title, _)| title.as_str()).collect();
        let mut verdict = match failed.is_empty() {
            true => "good".to_owned(),
            false => format!("FAILED: {}", failed.join(", ")),
        };
        if self.passed > 0 {
            verdict = format!("{verdict} ({} passed)", self.passed);
        }
        if !self.skipped.is_empty() {
            verdict = format!("{verdict}; {} skipped", self.skipped.len());
        }
        for (title, _) in &self.flaky {
            verdict = format!("{verdict}; flaky: {title}");
        }
        let began = self.began.unwrap_or_default();
        format!("{:17} {began:5.0} s {:5.0} s  {verdict}", piece.name, self.took)
    }
}

#[cfg(test)]
mod tests {
    use super::super::pieces::{BUILD, CHAOS, E2E, UNIT, VERIFY};
    use super::*;
    use anyhow::bail;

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
        let vm = all_pieces().find(|piece| piece.name == "vm").unwrap();
        let passes = |in_machine: &str| {
            let report = Report::begin();
            report.test(
                &UNIT,
                "devices",
                &ran(0, "test drbd skipped: no module\ntest drbd ... ok"),
            );
            report.test(vm, "all", &ran(0, in_machine));
            report.fail_skipped();
            assert!(report.table().contains("test drbd skipped: no module"));
            report.result().is_ok()
        };
        assert!(passes("test drbd ... ok"));
        assert!(!passes("test other ... ok"));
        assert!(!passes("test drbd skipped: no module\ntest drbd ... ok"));
    }

    #[test]
    fn a_line_tells_what_passed_and_what_failed() {
        let report = Report::begin();
        report.test(&E2E, "mesh::turns", &ran(0, ""));
        assert!(
            report
                .table()
                .ends_with("\ne2e                   0 s     0 s  good (1 passed)")
        );
        report.test(&E2E, "names::own", &ran(101, ""));
        assert!(report.table().ends_with(" s  FAILED: names::own (1 passed)"));
    }

    #[test]
    fn a_failure_stops_only_the_pieces_that_need_the_failed_piece() {
        let (report, mut ran) = (Report::begin(), Vec::new());
        report.piece(&BUILD, || bail!("not compiled"));
        for piece in [&E2E, &VERIFY] {
            report.piece(piece, || {
                ran.push(piece.name);
                Ok(())
            });
        }
        assert_eq!(ran, ["verify"]);
        assert_eq!(report.result().unwrap_err().to_string(), "2 of 3 pieces failed");
    }

    #[test]
    fn the_table_repeats_the_error_of_a_failed_test() {
        let (report, mut failed) = (Report::begin(), ran(1, ""));
        failed.stderr = format!(
            "{}error: c1-17 is lost\n\nStack backtrace:\n   0: main\n",
            "progress\n".repeat(100)
        );
        report.test(&CHAOS, "chaos", &failed);
        let table = report.table();
        assert!(table.contains("error: c1-17 is lost\n\npiece"), "{table}");
        assert!(table.lines().count() < 2 * ERROR_LINES, "{table}");
    }
}
