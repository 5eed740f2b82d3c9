//! The daemon's connection to a companion.

use std::{io, path::Path, time::Duration};

use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use serde::{Serialize, de::DeserializeOwned};
use tokio::{io::AsyncReadExt, net::UnixStream, time::timeout};

use crate::{
    process_name,
    protocol::{receive, send, send_shutdown},
};

/// For an answer: far longer than rules for hundreds of tasks take on the slowest board.
const TIMEOUT: Duration = Duration::from_secs(60);
/// For a process to end that was asked to.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(3);

/// A connection to a process that runs, as far as is known.
pub struct Connection {
    stream: UnixStream,
    /// Its process id, if the kernel knows it.
    process: Option<i32>,
    kind: &'static str,
}

impl Connection {
    pub(crate) fn new(kind: &'static str, stream: UnixStream, process: Option<i32>) -> Self {
        Connection {
            stream,
            process,
            kind,
        }
    }

    /// To the process that listens there, if there is one.
    pub(crate) async fn to(kind: &'static str, socket: &Path) -> Option<Self> {
        let stream = UnixStream::connect(socket).await.ok()?;
        let process = stream.peer_cred().ok().and_then(|peer| peer.pid());
        Some(Connection::new(kind, stream, process))
    }

    /// Sends a request, and waits for its answer.
    ///
    /// # Errors
    /// If the process is gone, or does not answer in time.
    pub async fn ask<Answer: DeserializeOwned>(&mut self, request: &impl Serialize) -> io::Result<Answer> {
        let exchange = async {
            send(&mut self.stream, request).await?;
            loop {
                if let Some(answer) = receive(&mut self.stream).await? {
                    return Ok(answer);
                }
            }
        };
        timeout(TIMEOUT, exchange).await.map_err(io::Error::from)?
    }

    /// Waits until the process [rings](crate::ring); false if it has exited instead. Cancel safe.
    pub async fn rings(&mut self) -> bool {
        let read = self.stream.read(&mut [0; 64]).await;
        read.is_ok_and(|length| length > 0)
    }

    /// Waits until the process exits. Cancel safe.
    pub async fn ended(&mut self) {
        while self.rings().await {}
    }

    /// Has it answer what it was asked, and end.
    pub async fn shut_down(mut self) {
        // If it is gone already, so much the better.
        let _ = send_shutdown(&mut self.stream).await;
        self.wait_for_end().await;
    }

    /// Waits until it has ended by itself, within reason.
    pub async fn wait_for_end(mut self) {
        if timeout(SHUTDOWN_TIMEOUT, self.ended()).await.is_err() {
            self.kill().await;
        }
    }

    /// Ends it by force, so that none of its sockets is left.
    pub async fn kill(mut self) {
        let Some(process) = self.process else { return };
        // Its number may be another's by now; and a process that a killed daemon had just started did not yet listen itself.
        let name = std::fs::read_to_string(format!("/proc/{process}/comm")).unwrap_or_default();
        if name.trim_end() == process_name(self.kind) && kill(Pid::from_raw(process), Signal::SIGKILL).is_ok()
        {
            let _ = timeout(SHUTDOWN_TIMEOUT, self.ended()).await;
        }
    }
}
