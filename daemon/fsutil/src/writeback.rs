//! Syncs a file system while files are still being written, so that the disk and the processor work at the same time. The kernel by itself
//! begins only once a tenth of the memory is dirty, and leaves the rest to the final sync.

use std::fs::File;
use std::io::{Error, Result};
use std::path::Path;
use std::sync::Arc;
use std::sync::mpsc::{SyncSender, sync_channel};
use std::thread::JoinHandle;

/// The bytes between two syncs. Each sync commits the file system's journal.
const INTERVAL: u64 = 32 << 20;

/// The writes to a folder's file system that are to be durable in the end.
pub struct Writeback {
    /// Opened before the first write: `syncfs` reports a failed write once to each descriptor that was open then.
    folder: Arc<File>,
    unsynced: u64,
    /// Started by the first [`INTERVAL`].
    thread: Option<(SyncSender<()>, JoinHandle<Result<()>>)>,
}

impl Writeback {
    /// Call this before anything is written.
    ///
    /// # Errors
    /// If the folder can't be opened.
    pub fn of(folder: &Path) -> Result<Self> {
        Ok(Self {
            folder: Arc::new(File::open(folder)?),
            unsynced: 0,
            thread: None,
        })
    }

    /// Counts written bytes. Does not block.
    pub fn wrote(&mut self, bytes: u64) {
        self.unsynced = self.unsynced.saturating_add(bytes);
        if self.unsynced < INTERVAL {
            return;
        }
        self.unsynced = 0;
        if self.thread.is_none() {
            let ((wake, wakes), folder) = (sync_channel(1), self.folder.clone());
            let work = move || wakes.iter().try_for_each(|()| sync(&folder));
            // Without a thread, the final sync does all.
            self.thread = std::thread::Builder::new()
                .spawn(work)
                .ok()
                .map(|thread| (wake, thread));
        }
        if let Some((wake, _)) = &self.thread {
            // A sync is due already, or the last one has failed.
            let _ = wake.try_send(());
        }
    }

    /// Waits until all is on the disk.
    ///
    /// # Errors
    /// If any write to the file system has failed meanwhile.
    pub fn finish(mut self) -> Result<()> {
        self.stop()?;
        sync(&self.folder)
    }

    fn stop(&mut self) -> Result<()> {
        let Some((wake, thread)) = self.thread.take() else {
            return Ok(());
        };
        drop(wake);
        thread
            .join()
            .map_err(|_| Error::other("the thread that syncs has panicked"))?
    }
}

/// The thread's descriptor would keep the file system from being unmounted.
impl Drop for Writeback {
    fn drop(&mut self) {
        let _ = self.stop();
    }
}

fn sync(folder: &File) -> Result<()> {
    Ok(nix::unistd::syncfs(folder)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_large_writes_start_a_thread_and_it_ends_with_them() {
        // On a tmpfs, as a sync of the disk would wait for whatever else the machine writes.
        let mut writeback = Writeback::of(Path::new("/dev/shm")).unwrap();
        writeback.wrote(INTERVAL - 1);
        assert!(writeback.thread.is_none());
        writeback.wrote(1);
        assert!(writeback.thread.is_some());
        let folder = Arc::downgrade(&writeback.folder);
        drop(writeback);
        assert!(folder.upgrade().is_none());
    }
}
