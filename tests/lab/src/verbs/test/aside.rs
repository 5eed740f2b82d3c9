//! Commands that compile while clusters are tested: those wait more than they compute, and must not be disturbed.

use std::{
    io::{BufRead, BufReader, Read},
    process::{Command, Stdio},
    thread,
};

use anyhow::{Context, Result, ensure};
use lab::{CommandOutput, run, typed};

use crate::verbs::show;

/// The kernel shares processors by session first: only in one of its own is a command out of the clusters' way. It is killed with the
/// thread that waits for it.
const BEHIND_ALL: [&str; 7] = [
    "setsid",
    "setpriv",
    "--pdeathsig=KILL",
    "sh",
    "-c",
    "echo 19 >/proc/self/autogroup; exec nice -n 19 \"$@\"",
    "sh",
];

/// Settings of cargo for what is built once, on a clean machine: no files for a next build, no debug information.
pub const ONCE: [(&str, &str); 2] = [("CARGO_INCREMENTAL", "0"), ("CARGO_PROFILE_DEV_DEBUG", "0")];

/// The way that commands run in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Aside {
    /// Behind all others, with their output when they have ended.
    Behind,
    /// As any command: nothing else runs.
    Alone,
}

impl Aside {
    /// Runs a command whose output people see.
    pub fn show(self, command: &mut Command) -> Result<()> {
        command.envs(ONCE);
        if self == Aside::Alone {
            return show(command);
        }
        let ran = run(&mut behind_all(command));
        println!("{}\n{}{}", typed(command), ran.stdout, ran.stderr);
        ensure!(ran.success(), "`{}` failed", typed(command));
        Ok(())
    }

    /// Runs a command whose standard output is not for people: `each` gets it line by line.
    pub fn lines(self, command: &mut Command, mut each: impl FnMut(&str)) -> Result<CommandOutput> {
        let shown = typed(command);
        let mut behind = behind_all(command);
        let command = match self {
            // Whoever watches sees what is compiled.
            Aside::Alone => command.stderr(Stdio::inherit()),
            Aside::Behind => behind.stderr(Stdio::piped()),
        };
        let mut child = command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .spawn()
            .with_context(|| format!("cannot start {shown}"))?;
        let (stdout, stderr) = (child.stdout.take(), child.stderr.take());
        let stderr = thread::scope(|scope| {
            let stderr = scope.spawn(|| stderr.map(read_all).unwrap_or_default());
            for line in stdout
                .into_iter()
                .flat_map(|stdout| BufReader::new(stdout).split(b'\n'))
            {
                each(&String::from_utf8_lossy(&line?));
            }
            anyhow::Ok(stderr.join().unwrap_or_default())
        })?;
        Ok(CommandOutput {
            command: shown,
            code: child.wait()?.code(),
            stdout: String::new(),
            stderr,
        })
    }
}

/// Runs a command whose output people see as it comes, and returns that output too.
pub fn shown_and_kept(command: &mut Command) -> Result<CommandOutput> {
    let mut stdout = String::new();
    let ran = Aside::Alone.lines(command, |line| {
        println!("{line}");
        stdout.extend([line, "\n"]);
    })?;
    Ok(CommandOutput { stdout, ..ran })
}

/// The content of a stream, as far as it can be read.
fn read_all(mut stream: impl Read) -> String {
    let mut bytes = Vec::new();
    let _ = stream.read_to_end(&mut bytes);
    String::from_utf8_lossy(&bytes).into_owned()
}

/// The same command, behind all others.
fn behind_all(of: &Command) -> Command {
    let mut command = Command::new(BEHIND_ALL[0]);
    command
        .args(&BEHIND_ALL[1..])
        .arg(of.get_program())
        .args(of.get_args())
        // Hundreds of crates' names, all at once, are of no use.
        .env("CARGO_TERM_QUIET", "true");
    if let Some(folder) = of.get_current_dir() {
        command.current_dir(folder);
    }
    for (name, value) in of.get_envs() {
        match value {
            Some(value) => command.env(name, value),
            None => command.env_remove(name),
        };
    }
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_behind_all_others_is_the_same_command() {
        let mut command = Command::new("sh");
        command
            .args([
                "-c",
                "pwd; echo \"$0 $A\"; nice; cat /proc/self/autogroup",
                "two words",
            ])
            .current_dir("/usr")
            .env("A", "b");
        let mut lines = Vec::new();
        let ran = Aside::Behind.lines(&mut command, |line| lines.push(line.to_owned()));
        assert_eq!(lines[..3], ["/usr", "two words b", "19"], "{ran:?}");
        // Some kernels have none.
        let group = lines.get(3);
        assert!(group.is_none_or(|line| line.ends_with("nice 19")), "{group:?}");
    }
}
