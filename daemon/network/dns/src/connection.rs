//! The daemon's connection to a names process.

use std::{
    collections::BTreeMap,
    io::{self, ErrorKind},
    path::Path,
    time::Duration,
};

use model::TaskId;
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use tokio::{io::AsyncReadExt, net::UnixStream, time::timeout};

use crate::{
    process,
    protocol::{Answer, receive, send, send_shutdown},
    state::{State, StateChange},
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
    /// The state that was sent last.
    sent: State,
}

impl Connection {
    /// A new connection, over which no state was sent yet.
    pub fn new(stream: UnixStream, process: Option<i32>) -> Self {
        let sent = State::default();
        Connection {
            stream,
            process,
            sent,
        }
    }

    /// To the process that listens there, if there is one.
    pub async fn to(socket: &Path) -> Option<Self> {
        let stream = UnixStream::connect(socket).await.ok()?;
        let process = stream.peer_cred().ok().and_then(|peer| peer.pid());
        Some(Connection::new(stream, process))
    }

    /// Brings the process to a state. Returns the tasks that are not answered, with the reasons.
    ///
    /// # Errors
    /// If it is gone, or does not answer in time.
    pub async fn apply(&mut self, mut wanted: State) -> io::Result<BTreeMap<TaskId, String>> {
        // The map that it has stays until another is known.
        wanted.network_map = wanted.network_map.or_else(|| self.sent.network_map.clone());
        let change = StateChange::between(&self.sent, &wanted);
        let exchange = async {
            send(&mut self.stream, &change).await?;
            receive::<Answer>(&mut self.stream).await
        };
        let answer = timeout(TIMEOUT, exchange).await.map_err(io::Error::from)??;
        self.sent = wanted;
        let answer = answer.ok_or_else(|| io::Error::from(ErrorKind::InvalidData))?;
        Ok(answer.failed)
    }

    /// Ends when the process does: it writes nothing unasked.
    pub async fn ended(&mut self) {
        while self
            .stream
            .read(&mut [0; 64])
            .await
            .is_ok_and(|length| length > 0)
        {}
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
        if name.trim_end() == process::NAME && kill(Pid::from_raw(process), Signal::SIGKILL).is_ok() {
            let _ = timeout(SHUTDOWN_TIMEOUT, self.ended()).await;
        }
    }
}
