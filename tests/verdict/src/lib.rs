//! Results of a test that Rust's test harness can't express: the test was skipped, or failed because a wait timed out.
//!
//! A test writes a [`Note`] as one line on its standard error, and `cargo lab test` reads the line there. This also works through the
//! serial console of a QEMU machine.
//!
//! [`check_generated`], [`routes_of`] and [`target_command`] are here because the tests of several crates need them.

mod generated;
mod programs;
mod routes;

pub use generated::check_generated;
pub use programs::{skip_without, target_command};
pub use routes::routes_of;

use std::{fmt, io::Write, thread};

/// The subject of a [`Note`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// The test could not run on this machine.
    Skipped,
    /// The test fails because a wait timed out. The runner may retry it.
    TimedOut,
    /// The test found a wrong value, such as a lost request, before any timeout. The runner must not retry it.
    WrongValue,
}

impl Kind {
    const ALL: [Kind; 3] = [Kind::Skipped, Kind::TimedOut, Kind::WrongValue];

    fn word(self) -> &'static str {
        match self {
            Kind::Skipped => "skipped",
            Kind::TimedOut => "timed out",
            Kind::WrongValue => "found a wrong value",
        }
    }
}

/// A test's message to the runner: `test NAME skipped: REASON`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Note {
    /// The test's name; `main` for a command.
    pub test: String,
    /// The subject.
    pub kind: Kind,
    /// Details for people, in one line.
    pub reason: String,
}

impl Note {
    /// Writes a note. Call it on the test's own thread, whose name is the test's.
    pub fn write(kind: Kind, reason: &str) {
        let note = Note {
            test: thread::current().name().unwrap_or("unnamed").to_owned(),
            kind,
            reason: reason.lines().next().unwrap_or_default().to_owned(),
        };
        // The harness hides `eprintln!` of a test that passes, and may have begun a line of its own.
        let _ = std::io::stderr().write_all(format!("\n{note}\n").as_bytes());
    }

    /// Parses a line of output; `None` if the line is no note.
    pub fn parse(line: &str) -> Option<Self> {
        let (test, rest) = line.strip_prefix("test ")?.split_once(' ')?;
        let (word, reason) = rest.split_once(": ")?;
        Some(Note {
            test: test.to_owned(),
            kind: Kind::ALL.into_iter().find(|kind| kind.word() == word)?,
            reason: reason.to_owned(),
        })
    }
}

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "test {} {}: {}", self.test, self.kind.word(), self.reason)
    }
}

/// Reports that the current test can't run on this machine. The caller returns afterwards.
pub fn skip(reason: &str) {
    Note::write(Kind::Skipped, reason);
}

/// Unwraps the result of a wait with a time limit, such as `tokio::time::timeout`.
pub trait InTime<T> {
    /// The awaited value.
    ///
    /// # Panics
    /// If the time was up; the runner may then retry the test.
    fn in_time(self) -> T;
}

impl<T, E: fmt::Display> InTime<T> for Result<T, E> {
    #[track_caller]
    fn in_time(self) -> T {
        match self {
            Ok(value) => value,
            Err(error) => {
                Note::write(Kind::TimedOut, &error.to_string());
                panic!("not in time: {error}")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notes_are_parsed_and_the_harness_s_own_lines_are_not() {
        for kind in Kind::ALL {
            let note = Note {
                test: "sctp::turns".to_owned(),
                kind,
                reason: "no module: sctp".to_owned(),
            };
            assert_eq!(Note::parse(&note.to_string()), Some(note));
        }
        for line in [
            "test sctp::turns ... ok",
            "test result: FAILED. 0 passed",
            "test owner ... ignored, skipped: by hand",
            "Error: connection timed out: 10.9.0.11",
        ] {
            assert_eq!(Note::parse(line), None, "{line}");
        }
    }
}
