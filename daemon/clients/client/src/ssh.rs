//! The Engine API of another computer, through the program `ssh` and `docker system dial-stdio`.
//!
//! Each connection has a process of its own. All processes share one login, so a password is asked for once. Windows' `ssh` can't share
//! a login, so each connection logs in there.

use crate::host::Connection;
use anyhow::{Context as _, ensure};
use std::process::{Child, Command, Stdio};

const REMOTE_COMMAND: [&str; 3] = ["docker", "system", "dial-stdio"];
/// The shell's exit code for a program that it can't find.
const NOT_FOUND: i32 = 127;
const OPTIONS: [&str; 3] = [
    "ConnectTimeout=15",
    // Without these, a transfer over a dead connection would wait for hours.
    "ServerAliveInterval=10",
    "ServerAliveCountMax=3",
];
/// The login outlasts a question to the user.
const SHARING: [&str; 2] = ["ControlMaster=auto", "ControlPersist=30m"];
/// Waits for the end of its input, which also comes when this process is killed. It then runs its arguments, and removes the folder `$0`.
const LOG_OUT: &str = r#"read -r _; "$@"; rm -rf "$0""#;

/// Whether `ssh` may use the terminal for questions and errors.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Prompts {
    /// A person runs the command.
    Allowed,
    /// A shell asks for completions.
    Never,
}

/// A login on another computer. Dropping it logs out.
pub struct SshLogin {
    /// `ssh://user@host:port`
    url: String,
    /// A private folder for the socket of the shared login.
    folder: Option<tempfile::TempDir>,
    /// The shell that runs [`LOG_OUT`].
    watcher: Option<Child>,
}

impl SshLogin {
    /// Logs in, and blocks meanwhile.
    pub(crate) fn open(url: &str, prompts: Prompts) -> anyhow::Result<Self> {
        let url = url.trim_end_matches('/');
        ensure!(
            !url.trim_start_matches("ssh://").contains('/'),
            "the address has a path: write ssh://USER@HOST or ssh://USER@HOST:PORT"
        );

        let mut login = Self {
            url: url.to_owned(),
            folder: None,
            watcher: None,
        };
        if cfg!(unix) {
            login.share()?;
        }

        let status = login.command(&[], prompts).args(REMOTE_COMMAND).status();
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
            "docker system dial-stdio failed there: it needs Docker 18.09 or later, a daemon that runs, and root or a user in the group docker"
        );
        Ok(login)
    }

    fn share(&mut self) -> anyhow::Result<()> {
        // A socket's path has about 100 bytes, which TMPDIR may exceed.
        let folder = tempfile::tempdir_in("/tmp").context("creating a folder in /tmp")?;
        let mut watcher = Command::new("sh");
        watcher.args(["-c", LOG_OUT]).arg(folder.path());
        self.folder = Some(folder);

        let log_out = self.command(&["-O", "exit"], Prompts::Never);
        watcher.arg(log_out.get_program()).args(log_out.get_args());
        watcher
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null());
        self.watcher = Some(shield(&mut watcher).spawn().context("running sh")?);
        Ok(())
    }

    pub(crate) fn url(&self) -> &str {
        &self.url
    }

    fn command(&self, arguments: &[&str], prompts: Prompts) -> Command {
        let mut command = Command::new("ssh");
        command.args(OPTIONS.into_iter().flat_map(|option| ["-o", option]));
        if let Some(folder) = &self.folder {
            command.args(SHARING.into_iter().flat_map(|option| ["-o", option]));
            command.arg("-S").arg(folder.path().join("socket"));
        }
        if prompts == Prompts::Never {
            command.args(["-o", "BatchMode=yes"]).stderr(Stdio::null());
        }
        command.args(arguments).args(["-T", "--", self.url.as_str()]);
        command.stdin(Stdio::null()).stdout(Stdio::null());
        command
    }

    /// A new connection to the Engine API. The process ends when its pipes are closed.
    pub(crate) fn connect(&self) -> anyhow::Result<Box<dyn Connection>> {
        let prompts = match self.folder {
            Some(_) => Prompts::Never,
            None => Prompts::Allowed,
        };
        let mut command = self.command(&[], prompts);
        shield(&mut command)
            .args(REMOTE_COMMAND)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());

        let mut child = tokio::process::Command::from(command)
            .spawn()
            .context("running ssh")?;
        let pipes = child.stdout.take().zip(child.stdin.take());
        let (output, input) = pipes.context("ssh has no pipes")?;
        Ok(Box::new(tokio::io::join(output, input)))
    }
}

/// Keeps Ctrl-C from a process, so that a command can still clean up by its requests.
fn shield(command: &mut Command) -> &mut Command {
    #[cfg(unix)]
    return std::os::unix::process::CommandExt::process_group(command, 0);
    #[cfg(windows)]
    {
        const CREATE_NEW_PROCESS_GROUP: u32 = 0x200;
        std::os::windows::process::CommandExt::creation_flags(command, CREATE_NEW_PROCESS_GROUP)
    }
}

impl Drop for SshLogin {
    fn drop(&mut self) {
        if let Some(watcher) = &mut self.watcher {
            // This closes the watcher's input. The watcher only asks a local process; if that fails, the login expires.
            let _ = watcher.wait();
        }
    }
}
