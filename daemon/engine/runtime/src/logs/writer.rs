//! Writes containers' logs to the card, on one thread that may block as long as the card does.
//!
//! Its queue is bounded. When it is full, the containers' pipes are not read, and a container that fills its pipe blocks until the card
//! catches up, as in Docker's blocking mode. Nothing is lost, and nothing else on the board blocks.
//!
//! Records that a full or broken card rejects are dropped. A record is written completely or not at all, and writing resumes with the
//! next record that fits.

pub(crate) mod log_file;

use log_file::LogFile;
use model::Timestamp;
use model::log::Source;
use parking_lot::Mutex;
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot, watch};

/// Pieces of logs that may wait for the card: 256 KiB, or some megabytes where all lines are empty.
const QUEUE: usize = 16;

/// The handle of the writer thread.
#[derive(Clone)]
pub(crate) struct Writer(mpsc::Sender<Job>);

enum Job {
    /// Whole records of a log.
    Write(Arc<OpenLog>, Vec<u8>),
    /// Answers when all that was given before is written.
    Flush(oneshot::Sender<()>),
}

/// Room in the queue for a piece of a log.
pub(crate) struct Permit<'a>(mpsc::Permit<'a, Job>);

impl Permit<'_> {
    /// Has whole records written.
    pub fn write(self, log: &Arc<OpenLog>, records: Vec<u8>) {
        if !records.is_empty() {
            self.0.send(Job::Write(log.clone(), records));
        }
    }
}

/// A log on the card, while it is written.
pub(crate) struct OpenLog {
    file: Mutex<LogFile>,
    /// Counts what was written; followers wait for it. Closed when nothing more comes.
    pub written: watch::Sender<u64>,
}

impl OpenLog {
    pub fn new(file: LogFile) -> Self {
        Self {
            file: Mutex::new(file),
            written: watch::channel(0).0,
        }
    }
}

impl Writer {
    /// Starts the thread. It exits when all handles are dropped, and the daemon waits for that, so a clean shutdown loses no output
    /// that was read.
    pub fn start() -> Self {
        let (jobs, mut waiting) = mpsc::channel(QUEUE);
        tokio::task::spawn_blocking(move || {
            while let Some(job) = waiting.blocking_recv() {
                match job {
                    Job::Write(log, records) => {
                        log.file.lock().write(&records);
                        log.written.send_modify(|count| *count += 1);
                    }
                    Job::Flush(done) => drop(done.send(())),
                }
            }
        });
        Self(jobs)
    }

    /// Waits for room in the queue. None if the thread has ended.
    pub async fn reserve(&self) -> Option<Permit<'_>> {
        let permit = self.0.reserve().await.ok().map(Permit);
        if permit.is_none() {
            tracing::error!("container output is being dropped: the log writer thread has exited");
        }
        permit
    }

    /// Waits until all is written that was given before.
    pub async fn flush(&self) {
        let (done, flushed) = oneshot::channel();
        if self.0.send(Job::Flush(done)).await.is_ok() {
            let _ = flushed.await;
        }
    }
}

/// Appends a record.
pub(crate) fn encode(records: &mut Vec<u8>, source: Source, line: &[u8]) {
    let nanos = i64::try_from(Timestamp::now().as_nanosecond()).unwrap_or(i64::MAX);
    records.extend_from_slice(&nanos.to_le_bytes());
    records.push(if source == Source::Stdout { 1 } else { 2 });
    records.extend_from_slice(&u32::try_from(line.len()).unwrap_or(u32::MAX).to_le_bytes());
    records.extend_from_slice(line);
}

#[cfg(test)]
mod tests;
