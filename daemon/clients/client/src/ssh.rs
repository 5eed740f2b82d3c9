//! The Engine API of another computer, through the program `ssh` and `docker system dial-stdio`.
//!
//! Each request has a process of its own. All processes share one login, so a password is asked for once.

use crate::host::Connection;
use anyhow::{Context as _, ensure};
use std::process::{Command, Stdio};

const REMOTE_COMMAND: [&str; 3] = ["docker", "system", "dial-stdio"];
/// The shell's exit code for a program that it can't find.
const NOT_FOUND: i32 = 127;
const OPTIONS: [&str; 5] = [
    "ControlMaster=auto",
    // The login outlasts a question to the user, and ends by itself if this process is killed.
    "ControlPersist=30m",
    "ConnectTimeout=15",
    // Without these, a transfer over a dead connection would wait for hours.
    "ServerAliveInterval=10",
    "ServerAliveCountMax=3",
];

/// A login on another computer. Dropping it logs out.
pub struct SshLogin {
    /// `ssh://user@host:port`
    url: String,
    /// A private folder for the socket of the shared connection.
    folder: tempfile::TempDir,
}

impl SshLogin {
    /// Logs in. `ssh` asks its questions on the terminal, and prints its own errors.
    pub(crate) async fn open(url: &str) -> anyhow::Result<Self> {
        // A socket's path has about 100 bytes, which TMPDIR may exceed.
        let folder = tempfile::tempdir_in("/tmp").context("creating a folder in /tmp")?;
        let login = Self {
            url: url.trim_end_matches('/').to_owned(),
            folder,
        };
        let mut command = tokio::process::Command::from(login.command(&[]));
        let status = command.args(REMOTE_COMMAND).kill_on_drop(true).status().await;
        let status = status.context("running ssh, which is in the package openssh-client")?;
        ensure!(
            status.code() != Some(255),
            "ssh could not log in: check the address, the user, and the key or password"
        );
        ensure!(
            status.code() != Some(NOT_FOUND),
            "docker is not in the PATH of ssh's commands there, as on a Synology: link it, with sudo ln -s \"$(command -v docker)\" /usr/bin/"
        );
        ensure!(
            status.success(),
            "docker system dial-stdio failed there: it needs Docker 18.09 or later, and root or a user in the group docker"
        );
        Ok(login)
    }

    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("ssh");
        command.args(OPTIONS.into_iter().flat_map(|option| ["-o", option]));
        command.arg("-S").arg(self.folder.path().join("socket"));
        command.args(arguments).args(["-T", "--", self.url.as_str()]);
        command.stdin(Stdio::null()).stdout(Stdio::null());
        command
    }

    /// A new connection to the Engine API. The process ends when its pipes are closed.
    pub(crate) fn connect(&self) -> anyhow::Result<Box<dyn Connection>> {
        let mut command = tokio::process::Command::from(self.command(&["-o", "BatchMode=yes"]));
        command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::null());
        // Ctrl-C must not cut off the requests with which a command cleans up.
        command.args(REMOTE_COMMAND).process_group(0);
        let mut child = command.spawn().context("running ssh")?;
        let pipes = child.stdout.take().zip(child.stdin.take());
        let (output, input) = pipes.context("ssh has no pipes")?;
        Ok(Box::new(tokio::io::join(output, input)))
    }
}

impl Drop for SshLogin {
    fn drop(&mut self) {
        if self.folder.path().join("socket").exists() {
            // Only a local process is asked. If that fails, the login expires.
            let _ = self.command(&["-O", "exit"]).stderr(Stdio::null()).status();
        }
    }
}
