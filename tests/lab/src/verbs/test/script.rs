//! Commands that are tests, such as `cargo lab chaos` and `tests/vm/run`.

use std::path::PathBuf;

use lab::{CommandOutput, cargo::building, repository, run};

use super::{Part, environment};

/// A command whose exit code is a test's result.
#[derive(Debug)]
pub struct Script {
    pub part: Part,
    pub title: String,
    program: PathBuf,
    args: Vec<String>,
}

impl Script {
    /// A script of the repository.
    pub fn new(part: Part, path: &str, args: &[&str]) -> Self {
        Script {
            part,
            title: [&[path], args].concat().join(" "),
            program: repository().join(path),
            args: args.iter().map(|&word| word.to_owned()).collect(),
        }
    }

    /// A command of `cargo lab`.
    pub fn of_lab(part: Part, args: &[&str]) -> Self {
        Script {
            // A newer build may have replaced this program's file.
            program: format!("/proc/{}/exe", std::process::id()).into(),
            ..Script::new(part, "cargo lab", args)
        }
    }

    /// Runs the command to its end.
    pub fn run(&self) -> CommandOutput {
        run(building(&self.program)
            .args(&self.args)
            .envs(environment(self.part)))
    }
}
