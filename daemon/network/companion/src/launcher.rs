//! Finds and starts the companions of one kind.

use crate::Connection;
use std::io;
use std::os::fd::OwnedFd;
use std::os::unix::fs::MetadataExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use tokio::process::Command;

/// The running executable, even if another file has replaced it.
const PROGRAM: &str = "/proc/self/exe";

/// Finds and starts the companions of one kind.
pub struct Launcher {
    kind: &'static str,
    arguments: Vec<String>,
    folder: PathBuf,
    socket: PathBuf,
}

impl Launcher {
    /// `folder` holds the sockets, and must not survive a reboot. `arguments` make the executable call [`begin`](crate::begin).
    ///
    /// # Errors
    /// If the executable can't be inspected.
    pub fn new(kind: &'static str, folder: &Path, arguments: Vec<String>) -> io::Result<Self> {
        let program = std::fs::metadata(PROGRAM)?;
        Ok(Self {
            kind,
            arguments,
            folder: folder.to_owned(),
            socket: folder.join(format!("{kind}-{:x}-{:x}.sock", program.dev(), program.ino())),
        })
    }

    /// Connects to the companion that an earlier daemon of this version started.
    pub async fn find(&self) -> Option<Connection> {
        Connection::to(self.kind, &self.socket).await
    }

    /// Starts a companion. Its socket exists first, so the connection is usable at once.
    ///
    /// # Errors
    /// If the socket or the process can't be created.
    pub fn start(&self) -> io::Result<Connection> {
        self.forget();
        let listener = UnixListener::bind(&self.socket)?;
        let stream = UnixStream::connect(&self.socket)?;
        stream.set_nonblocking(true)?;
        let stream = tokio::net::UnixStream::from_std(stream)?;
        // A reader of the daemon's output must not wait for this process to exit.
        let process = Command::new(PROGRAM)
            .arg0("bramble")
            .args(&self.arguments)
            .current_dir("/")
            .stdin(OwnedFd::from(listener))
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()?;
        let process = process.id().and_then(|id| id.try_into().ok());
        Ok(Connection::new(self.kind, stream, process))
    }

    /// Removes the socket of a companion that has exited.
    pub fn forget(&self) {
        // A missing socket is fine.
        let _ = std::fs::remove_file(&self.socket);
    }

    /// Shuts down the companions of other versions. Returns their number.
    pub async fn shut_down_others(&self) -> usize {
        let entries = std::fs::read_dir(&self.folder).into_iter().flatten().flatten();
        let (prefix, mut count) = (format!("{}-", self.kind), 0);
        for path in entries.map(|entry| entry.path()) {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            if path == self.socket || !(name.starts_with(&prefix) && name.ends_with(".sock")) {
                continue;
            }
            if let Some(connection) = Connection::to(self.kind, &path).await {
                connection.shut_down().await;
                count += 1;
            }
            let _ = std::fs::remove_file(&path);
        }
        count
    }
}
