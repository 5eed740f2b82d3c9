//! The outcome of a test's run, read from its exit code, the harness's summary and its notes. Pure.

use lab::CommandOutput;
use verdict::{Kind, Note};

/// How a run ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    Passed,
    /// Each test that failed did so because a wait timed out.
    TimedOut,
    Failed,
}

impl Outcome {
    pub fn of(ran: &CommandOutput) -> Self {
        if ran.success() {
            return Outcome::Passed;
        }
        let has = |test: &str, kind| notes(ran).any(|note| note.test == test && note.kind == kind);
        let timed_out = |test: &&str| has(test, Kind::TimedOut) && !has(test, Kind::WrongValue);
        match failed_tests(&ran.stdout).iter().all(timed_out) {
            true => Outcome::TimedOut,
            false => Outcome::Failed,
        }
    }
}

/// The tests that could not run.
pub fn skipped(ran: &CommandOutput) -> Vec<Note> {
    notes(ran).filter(|note| note.kind == Kind::Skipped).collect()
}

/// The names of the tests that ran and passed. The harness says "ok" of skipped tests too.
pub fn passed(ran: &CommandOutput) -> Vec<String> {
    let skipped = skipped(ran);
    let lines = ran.stdout.lines();
    let names = lines.filter_map(|line| line.strip_prefix("test ")?.strip_suffix(" ... ok"));
    let names = names.filter(|name| skipped.iter().all(|note| note.test != *name));
    names.map(str::to_owned).collect()
}

fn notes(ran: &CommandOutput) -> impl Iterator<Item = Note> {
    let lines = ran.stdout.lines().chain(ran.stderr.lines());
    lines.filter_map(Note::parse)
}

/// The names in the harness's lists of failures; `main` if there is no list, as for a command or a crash.
fn failed_tests(stdout: &str) -> Vec<&str> {
    let (mut failed, mut listed) = (Vec::new(), Vec::new());
    for line in stdout.lines() {
        // The first such heading is followed by the tests' output, the second by their names.
        if line == "failures:" {
            listed.clear();
        } else if line.starts_with("test result: FAILED") {
            failed.append(&mut listed);
        } else {
            listed.extend(line.strip_prefix("    "));
        }
    }
    if failed.is_empty() {
        failed.push("main");
    }
    failed
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ran(code: i32, stdout: &str, stderr: &str) -> CommandOutput {
        CommandOutput {
            command: String::new(),
            code: Some(code),
            stdout: stdout.to_owned(),
            stderr: stderr.to_owned(),
        }
    }

    #[test]
    fn a_program_has_timed_out_only_if_all_its_failed_tests_have() {
        let stdout = "failures:\n\n---- a stdout ----\n    left: 1\n\nfailures:\n    a\n    b\n\ntest result: FAILED. 0 passed";
        let outcome = |stderr| Outcome::of(&ran(101, stdout, stderr));
        assert_eq!(
            outcome("test a timed out: x\ntest b timed out: y"),
            Outcome::TimedOut
        );
        assert_eq!(outcome("test a timed out: x"), Outcome::Failed);
        assert_eq!(outcome("Error: a: not within 90 s, timed out"), Outcome::Failed);
    }

    #[test]
    fn a_crash_is_no_timeout_of_a_test_before_it() {
        assert_eq!(Outcome::of(&ran(134, "", "test a timed out: x")), Outcome::Failed);
        assert_eq!(
            Outcome::of(&ran(1, "", "test main timed out: x")),
            Outcome::TimedOut
        );
    }

    #[test]
    fn a_skipped_test_has_not_passed() {
        let ran = ran(0, "test a ... ok\ntest b ... ok", "test b skipped: no DRBD");
        assert_eq!(passed(&ran), ["a"]);
        assert_eq!(skipped(&ran)[0].reason, "no DRBD");
    }
}
