//! The units that run as one test: a test of whole clusters, a program with many others, or a command.

use std::{env, path::PathBuf, process::Command};

use anyhow::Result;
use lab::{
    CommandOutput,
    cargo::{building, daemon_binary},
    repository, run,
};

use super::{
    Part,
    aside::ONCE,
    compile::{Program, WITH_LINTS},
};

/// Time limits are so many times longer than for a test that has the machine for itself (`LAB_PATIENCE`).
const TIME_FACTOR: &str = "3";

/// A test, or all tests of one program.
#[derive(Debug, PartialEq, Eq)]
pub struct Case {
    pub part: Part,
    pub title: String,
    program: PathBuf,
    args: Vec<String>,
    /// The folder of the package whose test it is; none for a command.
    package: Option<PathBuf>,
}

impl Case {
    /// Each test of a program by itself.
    ///
    /// # Errors
    /// When the program can't list them.
    pub fn each(part: Part, program: &Program) -> Result<Vec<Self>> {
        let mut list = Command::new(&program.path);
        let listed = run(list
            .args(["--list", "--format", "terse"])
            .current_dir(&program.folder))
        .ok()?;
        let case = |name: &str| Case {
            title: match name.contains("::") {
                // Several files are one program.
                true => name.to_owned(),
                false => format!("{}::{name}", file_of(program)),
            },
            args: ["--exact", "--nocapture", name].map(str::to_owned).into(),
            ..Case::all(part, program)
        };
        Ok(listed
            .lines()
            .filter_map(|line| line.strip_suffix(": test"))
            .map(case)
            .collect())
    }

    /// All tests of a program.
    pub fn all(part: Part, program: &Program) -> Self {
        Case {
            part,
            title: file_of(program),
            program: program.path.clone(),
            args: Vec::new(),
            package: Some(program.folder.clone()),
        }
    }

    /// A command of `cargo lab` that is a test.
    pub fn of_lab(part: Part, args: &[&str]) -> Self {
        Case {
            title: format!("cargo lab {}", args.join(" ")),
            args: args.iter().map(|&word| word.to_owned()).collect(),
            // A newer build may have taken the place of this one.
            ..Case::of_script(part, &format!("/proc/{}/exe", std::process::id()))
        }
    }

    /// A script of the repository that is a test.
    pub fn of_script(part: Part, path: &str) -> Self {
        Case {
            part,
            title: path.to_owned(),
            program: repository().join(path),
            args: Vec::new(),
            package: None,
        }
    }

    /// The same command with these arguments.
    pub fn with_args(self, args: &[&str]) -> Self {
        Case {
            title: format!("{} {}", self.title, args.join(" ")),
            args: args.iter().map(|&word| word.to_owned()).collect(),
            ..self
        }
    }

    /// An ignored test of this program.
    #[cfg(test)]
    pub fn of_ignored(part: Part, name: &str) -> Self {
        let program = env::current_exe().unwrap();
        Case::of_script(part, &program.to_string_lossy()).with_args(&[
            "--ignored",
            "--exact",
            "--nocapture",
            name,
        ])
    }

    /// True for commands. They take minutes, and their output is worth reading also when they pass.
    pub fn is_command(&self) -> bool {
        self.package.is_none()
    }

    /// Runs it to its end.
    pub fn run(&self) -> CommandOutput {
        let mut command = match &self.package {
            // As cargo does.
            Some(folder) => {
                let mut command = Command::new(&self.program);
                command.current_dir(folder).env("CARGO_MANIFEST_DIR", folder);
                command
            }
            None => building(&self.program),
        };
        command
            .args(&self.args)
            .env("BRAMBLE_BIN", daemon_binary())
            .envs(ONCE);
        if self.part == Part::Vm {
            // Its script sets a longer patience, and asks cargo for the programs that are compiled already.
            command.envs(WITH_LINTS);
        } else if env::var_os("LAB_PATIENCE").is_none() {
            command.env("LAB_PATIENCE", TIME_FACTOR);
        }
        if self.part == Part::E2e {
            // All is built that they would build: they need not wait for the cargo that compiles beside them.
            command.env("CARGO", "true");
        }
        run(&mut command)
    }
}

/// The file with a program's tests, as `cargo test` names it.
fn file_of(program: &Program) -> String {
    let file = program.path.file_name().unwrap_or_default().to_string_lossy();
    file.rsplit_once('-').map_or(&*file, |(file, _)| file).to_owned()
}
