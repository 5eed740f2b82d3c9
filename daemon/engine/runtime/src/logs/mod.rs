//! Containers' output: read from fifos, written to log files that are rotated, and sent to clients that follow it. This
//! module must not know containerd.
//!
//! ```text
//!  fifo ── output (async, a task for each) ── writer (one thread, bounded) ── file
//!             └ subscribers (docker attach)                                    └ reader (docker logs)
//! ```
//! The shim holds both ends of a container's fifos open, so a daemon that restarts loses nothing: the container goes on
//! until 64 KiB wait, then waits itself, and the next daemon reads on.
//!
//! A record is the time (nanoseconds, 8 bytes, little-endian), the stream (1 or 2), the length (4 bytes) and the data.

mod limits;
mod output;
mod reader;
mod records;
mod subscribers;
mod writer;

pub use limits::LogLimits;
pub use output::{fifo, make_fifo};
pub use records::repair;

use bytes::Bytes;
use exec::{Error, LogStream};
use futures::StreamExt as _;
use model::log::Source;
use model::{LogOptions, TaskId};
use output::Output;
use reader::Reader;
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use subscribers::OutputSubscribers;
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;
use writer::Writer;

/// Tells whether the container of a folder has ended. It may block.
pub type HasEnded = fn(&Path) -> bool;

/// All containers' logs on this board.
pub struct Logs {
    writer: Writer,
    has_ended: HasEnded,
    /// Those that are written now. Followers of a container that is yet to start wait here for it.
    open: watch::Sender<Open>,
    subscribers: Arc<OutputSubscribers>,
}

/// Containers that run, by their ids.
type Open = HashMap<String, Arc<Output>>;

impl Logs {
    /// Starts the thread that writes them.
    pub fn start(has_ended: HasEnded) -> Self {
        Self {
            writer: Writer::start(),
            has_ended,
            open: watch::Sender::default(),
            subscribers: Arc::default(),
        }
    }

    /// Reads a container's fifos (made if they are not there) into its log; does nothing if that is going on already.
    ///
    /// # Errors
    /// [`Error::Temporary`] if there can be no fifos.
    pub fn attach(&self, id: &str, fifos: &Path, folder: &Path, limits: LogLimits) -> Result<(), Error> {
        let mut outcome = Ok(());
        self.open.send_if_modified(|open| {
            if open.contains_key(id) {
                return false;
            }
            let (writer, subscribers) = (self.writer.clone(), self.subscribers.clone());
            match Output::open(id, fifos, folder, limits, writer, subscribers) {
                Ok(output) => drop(open.insert(id.to_owned(), output)),
                Err(error) => outcome = Err(error),
            }
            outcome.is_ok()
        });
        outcome
    }

    /// Closes the log of a container that has ended, with all that it wrote. Followers come to their end.
    pub async fn close(&self, id: &str) {
        let Some(output) = self.open.borrow().get(id).cloned() else {
            return;
        };
        output.finish().await;
        self.writer.flush().await;
        self.open.send_modify(|open| drop(open.remove(id)));
        self.close_output(id);
    }

    /// Waits until the log of a container that has ended is closed: its process may be gone while its last lines are on their way.
    pub async fn closed(&self, id: &str) {
        let mut open = self.open.subscribe();
        // This fails only when `Logs` is gone.
        drop(open.wait_for(|open| !open.contains_key(id)).await);
    }

    /// Subscribes to what a container writes from now on, piece by piece, until its process ends. It may be yet to start.
    pub fn subscribe(&self, id: &str) -> mpsc::Receiver<(Source, Bytes)> {
        self.subscribers.subscribe(id)
    }

    /// Ends the output of a container that is gone for its subscribers.
    pub fn close_output(&self, id: &str) {
        self.subscribers.close(id);
    }

    /// Reads lines of some containers: (task, its id, folder of its log). One that is followed may be yet to start, or be started once
    /// more: it is waited for until it has ended, or nobody reads any more.
    pub fn read(&self, options: LogOptions, containers: Vec<(TaskId, String, PathBuf)>) -> LogStream {
        self.stream(options, containers, true)
    }

    /// The same of one container, which is followed only as long as it runs.
    pub fn read_running(&self, options: LogOptions, container: (TaskId, String, PathBuf)) -> LogStream {
        self.stream(options, vec![container], false)
    }

    fn stream(
        &self,
        options: LogOptions,
        containers: Vec<(TaskId, String, PathBuf)>,
        waits: bool,
    ) -> LogStream {
        let (out, lines) = mpsc::channel(64);
        // Sent last, and there is room for one of each: a log that can't be read hides no other's lines.
        let (failed, errors) = mpsc::channel(containers.len().max(1));
        for (task, id, folder) in containers {
            let mut reader = Reader {
                task,
                id,
                folder,
                options,
                waits,
                has_ended: self.has_ended,
                open: self.open.subscribe(),
                out: out.clone(),
            };
            let failed = failed.clone();
            tokio::spawn(async move {
                if let Err(error) = reader.run().await {
                    let _ = failed.try_send(Err(format!("logs: {error}")));
                }
            });
        }
        Box::pin(ReceiverStream::new(lines).chain(ReceiverStream::new(errors)))
    }
}

#[cfg(test)]
mod tests;
