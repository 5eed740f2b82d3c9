//! The outcome of a test's run, read from its exit code and its notes. Pure.

use lab::CommandOutput;
use verdict::{Kind, Note};

/// True if a test has failed because a wait timed out, and for no other reason.
pub fn has_timed_out(ran: &CommandOutput) -> bool {
    let has = |kind| notes(ran).any(|note| note.kind == kind);
    !ran.success() && has(Kind::TimedOut) && !has(Kind::WrongValue)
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
    fn only_a_failure_with_a_note_of_a_timeout_and_no_wrong_value_has_timed_out() {
        let timed_out = |code, stderr| has_timed_out(&ran(code, "", stderr));
        assert!(timed_out(101, "test a timed out: x"));
        assert!(!timed_out(0, "test a timed out: x"));
        assert!(!timed_out(
            101,
            "test a timed out: x\ntest a found a wrong value: y"
        ));
        assert!(!timed_out(101, "Error: a: not within 90 s, timed out"));
    }

    #[test]
    fn a_skipped_test_has_not_passed() {
        let ran = ran(0, "test a ... ok\ntest b ... ok", "test b skipped: no DRBD");
        assert_eq!(passed(&ran), ["a"]);
        assert_eq!(skipped(&ran)[0].reason, "no DRBD");
    }
}
