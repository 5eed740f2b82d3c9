//! The board's own ssh, connected to a server's SFTP, as restic does it.
//!
//! All boards use the same key, which the cluster stores with the repository's key, and pin the host key that a user saw when the
//! repository was set up. The ssh settings and keys of a board's users are ignored, as they differ between boards.

use crate::place::{Access, SftpAddress};
use crate::tries::{Failure, Tries};
use rustix::fs::{MemfdFlags, memfd_create};
use serde::Serialize;
use std::fs::{File, Permissions};
use std::io::{Error, ErrorKind, Result, Write as _};
use std::net::IpAddr;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, Join};
use tokio::process::{Child, ChildStderr, ChildStdin, ChildStdout, Command};
use tokio::task::JoinHandle;

/// The name by which ssh knows the server's key, whatever its address. The cluster's key has it too.
const NAME: &str = "bramble-backup";
/// A folder in memory.
const MEMORY: &str = "/dev/shm";
/// The grace period for ssh to exit and give its reason.
const GRACE: Duration = Duration::from_secs(2);
/// Most bytes of ssh's error output that are kept.
const MAX_REASON: usize = 4096;
/// Settings that are the same for all servers. A server that is silent for a minute is given up.
const OPTIONS: [&str; 8] = [
    "BatchMode=yes",
    "ConnectTimeout=10",
    "ServerAliveInterval=20",
    "PreferredAuthentications=publickey",
    "IdentitiesOnly=yes",
    "IdentityAgent=none",
    "GlobalKnownHostsFile=/dev/null",
    "UpdateHostKeys=no",
];

/// A connection's input and output.
pub(crate) type Stream = Join<ChildStdout, ChildStdin>;

/// The settings of ssh for a server.
pub(crate) struct Ssh {
    pub(crate) program: PathBuf,
    address: SftpAddress,
    public_key: String,
    private_key: File,
    host_key: File,
}

/// The key of a server that the cluster didn't know, for it to keep.
#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct Introduction {
    /// The server's key, and a new one for the cluster.
    pub access: Access,
    /// The server's key as people compare it: `ED25519 SHA256:…`.
    pub fingerprint: String,
}

impl Ssh {
    /// For the server at an address.
    ///
    /// # Errors
    /// If the board has no memory left.
    pub fn new(address: &SftpAddress, access: &Access) -> Result<Self> {
        Ok(Self {
            program: "ssh".into(),
            address: address.clone(),
            public_key: access.public_key.clone(),
            private_key: in_memory(&access.private_key)?,
            host_key: in_memory(&access.host_key)?,
        })
    }

    /// The command for a connection. `unknown`: what ssh does with a key of the server that it doesn't know.
    async fn command(&self, unknown: &str) -> std::result::Result<Command, Failure> {
        let mut command = Command::new(&self.program);
        command.args(["-F", "none", "-s"]);
        for option in OPTIONS {
            command.args(["-o", option]);
        }
        for option in [
            format!("HostKeyAlias={NAME}"),
            format!("StrictHostKeyChecking={unknown}"),
            format!("UserKnownHostsFile={}", path(&self.host_key)),
            format!("IdentityFile={}", path(&self.private_key)),
        ] {
            command.arg("-o").arg(option);
        }
        let SftpAddress { user, host, port, .. } = &self.address;
        if let Some(address) = on_lan(host).await? {
            command.arg("-o").arg(format!("HostName={address}"));
        }
        if let Some(user) = user {
            command.arg("-l").arg(user);
        }
        if let Some(port) = port {
            command.arg("-p").arg(port.to_string());
        }
        command.args([host.as_str(), "sftp"]);
        Ok(command)
    }

    /// Connects to the server's SFTP.
    ///
    /// # Errors
    /// If ssh can't be started. Whether the server lets it in shows later.
    pub async fn connect(&self) -> std::result::Result<(Stream, Connection), Failure> {
        let mut command = self.command("yes").await?;
        let started = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn();
        let mut child = started.map_err(not_started)?;
        let (Some(input), Some(output), Some(errors)) =
            (child.stdin.take(), child.stdout.take(), child.stderr.take())
        else {
            return Err(Failure(Error::other("ssh has no standard streams"), false));
        };
        let errors = tokio::spawn(last_line(errors));
        Ok((tokio::io::join(output, input), Connection { child, errors }))
    }

    /// The reason why a connection failed, by the last line that ssh wrote, and by what was seen of it here.
    pub fn explain(&self, said: &str, seen: &str) -> Failure {
        let (text, again) = if said.contains("Host key verification failed") {
            let text = "the server shows another host key than the one the cluster has stored. If the server was reinstalled, run \
                 bramble backup init again";
            (text.to_owned(), false)
        } else if said.contains("Permission denied") {
            let key = &self.public_key;
            let text = format!(
                "the server does not accept the cluster's key. Add this line to the user's .ssh/authorized_keys on the server: {key}"
            );
            (text, false)
        } else if said.is_empty() {
            (format!("the connection was lost: {seen}"), true)
        } else {
            (said.to_owned(), true)
        };
        Failure(Error::other(text), again)
    }

    /// Fetches the server's host key, and generates a key for the cluster.
    ///
    /// # Errors
    /// If the server does not answer.
    pub fn introduce(&self) -> Result<Introduction> {
        // The login fails, but ssh has recorded the host key by then.
        let ended = Tries::new()?.run(async || {
            let mut command = self.command("accept-new").await?;
            command.stdin(Stdio::null()).output().await.map_err(not_started)
        })?;
        let host_key = std::fs::read_to_string(path(&self.host_key))?;
        if host_key.is_empty() {
            return Err(Error::other(last_of(&ended.stderr)));
        }
        let shown = ssh_keygen(&["-l", "-f", &path(&self.host_key)])?;
        let words: Vec<&str> = shown.split_whitespace().collect();
        let fingerprint = match words[..] {
            [_, hash, .., kind] => format!("{} {hash}", kind.trim_matches(['(', ')'])),
            _ => shown.clone(),
        };
        let (private_key, public_key) = new_key()?;
        let access = Access {
            private_key,
            public_key,
            host_key,
            ..Access::default()
        };
        Ok(Introduction { access, fingerprint })
    }
}

/// An ssh that runs.
pub(crate) struct Connection {
    child: Child,
    errors: JoinHandle<String>,
}

impl Connection {
    /// Ends it. Returns the last line that it wrote to its standard error.
    pub async fn end(mut self) -> String {
        if tokio::time::timeout(GRACE, self.child.wait()).await.is_err() {
            // It fails only if it has just ended.
            let _ = self.child.kill().await;
        }
        self.errors.await.unwrap_or_default()
    }
}

/// A file in memory, which ssh opens by its path: so a key is on no disk, and is gone with this process, however that ends.
fn in_memory(content: &str) -> Result<File> {
    let mut file = File::from(memfd_create(NAME, MemfdFlags::CLOEXEC)?);
    // ssh refuses a key that others may read.
    file.set_permissions(Permissions::from_mode(0o600))?;
    file.write_all(content.as_bytes())?;
    Ok(file)
}

fn path(file: &File) -> String {
    format!("/proc/{}/fd/{}", std::process::id(), file.as_raw_fd())
}

fn not_started(error: Error) -> Failure {
    match error.kind() {
        ErrorKind::NotFound => {
            let text = "ssh is not installed on this board: apt-get install openssh-client";
            Failure(Error::new(ErrorKind::NotFound, text), false)
        }
        _ => Failure(error, false),
    }
}

/// The address of a host that only the LAN knows by its name, such as `nas.local`: ssh asks name servers alone.
async fn on_lan(host: &str) -> std::result::Result<Option<IpAddr>, Failure> {
    if !host.ends_with(".local") {
        return Ok(None);
    }
    let found = resolver::addresses(host).await;
    let found = found.map_err(|reason| Failure(Error::other(reason), true))?;
    let first = found.iter().find(|address| address.is_ipv4()).or(found.first());
    Ok(first.copied())
}

async fn last_line(mut errors: ChildStderr) -> String {
    let mut end = Vec::new();
    while errors.read_buf(&mut end).await.is_ok_and(|read| read > 0) {
        let surplus = end.len().saturating_sub(MAX_REASON);
        end.drain(..surplus);
    }
    last_of(&end)
}

fn last_of(output: &[u8]) -> String {
    let text = String::from_utf8_lossy(output);
    let last = text.lines().map(str::trim).rfind(|line| !line.is_empty());
    last.unwrap_or_default().to_owned()
}

/// A new key, its private part first.
fn new_key() -> Result<(String, String)> {
    // ssh-keygen writes it to a folder only.
    let folder = tempfile::Builder::new()
        .permissions(Permissions::from_mode(0o700))
        .tempdir_in(MEMORY)?;
    let file = folder.path().join("key");
    let name = file.to_string_lossy();
    ssh_keygen(&["-q", "-t", "ed25519", "-N", "", "-C", NAME, "-f", &name])?;
    let public = std::fs::read_to_string(file.with_extension("pub"))?;
    Ok((std::fs::read_to_string(&file)?, public.trim().to_owned()))
}

fn ssh_keygen(words: &[&str]) -> Result<String> {
    let ended = std::process::Command::new("ssh-keygen").args(words).output()?;
    match ended.status.success() {
        true => Ok(String::from_utf8_lossy(&ended.stdout).trim().to_owned()),
        false => Err(Error::other(last_of(&ended.stderr))),
    }
}
