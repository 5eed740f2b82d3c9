//! Runs the docker command against a board.

use std::{
    ffi::OsString,
    io::Read,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::{Arc, Mutex, PoisonError},
    thread::JoinHandle,
    time::Duration,
};

use anyhow::{Context, Result};

use crate::{
    clock::patience,
    command::{CommandOutput, TIMED_OUT, run, typed},
    docker_command, programs,
};

/// Time after which a command that is still waiting has failed.
const LIMIT: Duration = Duration::from_secs(120);
/// As much output of a running command as is kept.
const MOST: usize = 16 << 20;

/// A program on the lab's PATH. Snaps don't count, because they can't see the lab's files.
pub(crate) fn on_path(program: &str) -> Option<PathBuf> {
    std::env::split_paths(&programs::path())
        .filter(|dir| !dir.starts_with("/snap"))
        .map(|dir: PathBuf| dir.join(program))
        .find(|file| file.is_file())
}

/// The value of `PATH` with a folder before all others.
pub(crate) fn path_with(folder: PathBuf) -> Result<OsString> {
    let others = programs::path();
    let folders = std::iter::once(folder).chain(std::env::split_paths(&others));
    Ok(std::env::join_paths(folders)?)
}

/// Points docker commands at an engine, and hides the user's own settings from them.
pub fn without_user_settings(command: &mut Command, host: &str, config: &Path) {
    for theirs in [
        "DOCKER_CONTEXT",
        "DOCKER_TLS",
        "DOCKER_TLS_VERIFY",
        "DOCKER_CERT_PATH",
        "DOCKER_API_VERSION",
    ] {
        command.env_remove(theirs);
    }
    command.env("DOCKER_HOST", host).env("DOCKER_CONFIG", config);
}

fn prepare(mut command: Command, host: &str, config: &Path, args: &[&str]) -> Command {
    without_user_settings(&mut command, host, config);
    command.args(args);
    command
}

/// The beginning of a command, for a program and its arguments, that is ended with the code 124 if it waits too long.
pub fn with_time_limit() -> Command {
    let mut command = Command::new("timeout");
    command.args(["--kill-after=2", &patience(LIMIT).as_secs().to_string()]);
    command
}

pub(crate) fn limited(host: &str, config: &Path, args: &[&str]) -> CommandOutput {
    let mut command = with_time_limit();
    command.arg(docker_command());
    let mut ran = run(&mut prepare(command, host, config, args));
    if ran.code == Some(TIMED_OUT) {
        ran.stderr
            .push_str(&format!("(ended after {:?})\n", patience(LIMIT)));
    }
    ran.command = format!("DOCKER_HOST={host} docker {}", shown(args));
    ran
}

pub(crate) fn spawn(host: &str, config: &Path, args: &[&str]) -> Result<Running> {
    let command = prepare(Command::new(docker_command()), host, config, args);
    Running::start(command, format!("docker {}", shown(args)))
}

fn shown(args: &[&str]) -> String {
    let mut command = Command::new("docker");
    command.args(args);
    typed(&command).split_off("docker ".len().min(typed(&command).len()))
}

/// A command that goes on by itself, with its output collected. Dropping it ends it.
#[derive(Debug)]
pub struct Running {
    child: Child,
    said: Arc<Mutex<String>>,
    readers: Vec<JoinHandle<()>>,
}

impl Running {
    pub(crate) fn start(mut command: Command, shown: String) -> Result<Self> {
        let mut child = command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .with_context(|| format!("cannot start `{shown}`"))?;
        let said = Arc::new(Mutex::new(String::new()));
        let mut readers = Vec::new();
        if let Some(stdout) = child.stdout.take() {
            readers.push(collect(stdout, Arc::clone(&said)));
        }
        if let Some(stderr) = child.stderr.take() {
            readers.push(collect(stderr, Arc::clone(&said)));
        }
        Ok(Running { child, said, readers })
    }

    /// Its output so far, standard output and error mixed.
    pub fn said(&self) -> String {
        self.said.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Its exit code if it has ended (-1 after a signal).
    ///
    /// # Errors
    /// When the system cannot tell.
    pub fn ended(&mut self) -> Result<Option<i32>> {
        Ok(self.child.try_wait()?.map(|status| status.code().unwrap_or(-1)))
    }

    /// Ends it and gives all that it wrote.
    pub fn stop(mut self) -> String {
        self.finish();
        self.said()
    }

    fn finish(&mut self) {
        // Both fail only if it has ended and been waited for.
        let _ = self.child.kill();
        let _ = self.child.wait();
        for reader in self.readers.drain(..) {
            let _ = reader.join();
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        self.finish();
    }
}

fn collect(mut from: impl Read + Send + 'static, said: Arc<Mutex<String>>) -> JoinHandle<()> {
    std::thread::spawn(move || {
        let mut buffer = [0; 4096];
        while let Ok(count @ 1..) = from.read(&mut buffer) {
            let mut said = said.lock().unwrap_or_else(PoisonError::into_inner);
            if said.len() < MOST {
                said.push_str(&String::from_utf8_lossy(&buffer[..count]));
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::wait_for;

    #[test]
    fn what_a_running_command_says_can_be_seen_before_it_ends() {
        let mut command = Command::new("sh");
        command.args(["-c", "echo hello; exec sleep 1000"]);
        let mut running = Running::start(command, "sh".into()).unwrap();
        wait_for("hello", Duration::from_secs(10), || {
            Ok((running.said() == "hello\n").then_some(()))
        })
        .unwrap();
        assert_eq!(running.ended().unwrap(), None);
        assert_eq!(running.stop(), "hello\n");
    }

    #[test]
    fn arguments_are_shown_as_typed() {
        assert_eq!(shown(&["service", "create", "a b"]), "service create 'a b'");
        assert_eq!(shown(&[]), "");
    }
}
