//! The dedicated thread for the store's disk I/O.
//!
//! A card may take seconds for a write, and clients can occupy the shared blocking threads indefinitely. Neither may block the store's
//! writes or the rest of the daemon.

use super::Disk;
use crate::failure::{Failure, Result};
use crate::snapshot::Files;
use model::DiskFault;
use std::time::Duration;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::timeout;

/// The queue's capacity; further callers wait.
const WAITING: usize = 64;
/// Cards occasionally stall for seconds. After this long, the card counts as failing until it responds.
const MAX_PAUSE: Duration = Duration::from_secs(30);

type Work = Box<dyn FnOnce(&Disk) + Send>;

/// A disk and the thread that runs its work in order. Cheap to clone; dropping the last clone ends the thread and closes the file.
#[derive(Clone)]
pub(crate) struct DiskThread {
    work: mpsc::Sender<Work>,
    files: Files,
    failure: watch::Sender<Option<DiskFault>>,
    hang: watch::Sender<Option<DiskFault>>,
}

impl DiskThread {
    /// Starts the thread.
    pub fn start(disk: Disk) -> std::io::Result<Self> {
        let (work, mut wanted) = mpsc::channel::<Work>(WAITING);
        let files = disk.files.clone();
        let run = move || {
            while let Some(work) = wanted.blocking_recv() {
                work(&disk);
            }
        };
        std::thread::Builder::new()
            .name("raft-disk".to_owned())
            .spawn(run)?;
        Ok(Self {
            work,
            files,
            failure: watch::Sender::default(),
            hang: watch::Sender::default(),
        })
    }

    /// Does work on the disk.
    pub async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Disk) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let (answer, answered) = oneshot::channel();
        let work: Work = Box::new(move |disk| drop(answer.send(work(disk))));
        let done = async {
            match self.work.send(work).await {
                Ok(()) => answered.await.ok(),
                Err(_) => None,
            }
        };
        let done = self.note_hang(done).await;
        let gone = || {
            Err(Failure::Disk(DiskFault::Failing(
                "the store's disk thread has exited".to_owned(),
            )))
        };
        done.unwrap_or_else(gone).inspect_err(|error| self.note(error))
    }

    /// Waits for disk work, and reports the disk as hung while the work is overdue.
    async fn note_hang<T>(&self, work: impl Future<Output = T>) -> T {
        tokio::pin!(work);
        let done = loop {
            match timeout(MAX_PAUSE, &mut work).await {
                Ok(done) => break done,
                // Report it each time: other work that completed in the meantime has cleared the report.
                Err(_) => {
                    let text = format!(
                        "a write has been blocked for more than {} seconds",
                        MAX_PAUSE.as_secs()
                    );
                    let fault = DiskFault::Failing(text);
                    if self.hang.send_if_modified(|hang| hang.replace(fault).is_none()) {
                        tracing::error!("the store's disk is not responding: a write is blocked");
                    }
                }
            }
        };
        self.hang.send_if_modified(|hang| hang.take().is_some());
        done
    }

    /// Runs work on snapshot files on another thread, so that commits don't wait for large files. A failure leaves the database usable:
    /// the caller decides whether it is fatal, and reports it with [`DiskThread::note`].
    pub async fn run_off_thread<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Files) -> Result<T> + Send + 'static,
    ) -> Result<T> {
        let files = self.files.clone();
        let done = tokio::task::spawn_blocking(move || work(&files)).await;
        done.unwrap_or_else(|error| Err(Failure::Disk(DiskFault::Failing(error.to_string()))))
    }

    /// Snapshots' files.
    pub fn files(&self) -> &Files {
        &self.files
    }

    /// Records a fatal failure. Only the first one is kept: it is the cause, and the file stays closed after it.
    pub fn note(&self, error: &Failure) {
        let fault = match error {
            Failure::Disk(fault) => fault.clone(),
            other => DiskFault::Failing(other.to_string()),
        };
        let is_first = self
            .failure
            .send_if_modified(|first| first.is_none() && first.replace(fault).is_none());
        if is_first {
            tracing::error!(%error, "the store's disk failed");
        }
    }

    /// Watches for the first failure, after which the file has to be reopened.
    pub fn failure(&self) -> watch::Receiver<Option<DiskFault>> {
        self.failure.subscribe()
    }

    /// Watches whether the disk is hung. The file stays open.
    pub fn hang(&self) -> watch::Receiver<Option<DiskFault>> {
        self.hang.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::TestSeal;
    use std::sync::Arc;

    /// It gives no error, and nobody would know why this manager is silent.
    #[tokio::test(start_paused = true)]
    async fn a_disk_that_hangs_counts_as_failing_until_it_answers() {
        let dir = tempfile::tempdir().unwrap();
        let disk = Disk::open(dir.path(), Arc::new(TestSeal), Arc::new(|_| true)).unwrap();
        let disk = DiskThread::start(disk).unwrap();
        let mut hang = disk.hang();
        let (answer, answered) = std::sync::mpsc::channel::<()>();
        let write = disk.run(move |_| {
            let _ = answered.recv();
            Ok(())
        });
        let noted = async {
            let noted = timeout(2 * MAX_PAUSE, hang.wait_for(Option::is_some)).await;
            drop(answer);
            noted.is_ok()
        };
        let (written, noted) = tokio::join!(write, noted);
        assert_eq!((written, noted), (Ok(()), true));
        assert_eq!(*disk.hang().borrow(), None);
        assert_eq!(*disk.failure().borrow(), None);
    }
}
