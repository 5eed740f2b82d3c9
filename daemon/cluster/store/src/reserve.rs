//! Disk space reserved for the store.
//!
//! If containers fill the card, the docker command can only clean it up while managers can still commit. So a placeholder file beside
//! the store reserves space, and releases it chunk by chunk when the disk is full. The space is allocated but never written, so it
//! causes no wear.

use nix::fcntl::{PosixFadviseAdvice, posix_fadvise};
use parking_lot::Mutex;
use redb::StorageBackend;
use redb::backends::FileBackend;
use std::fs::{File, OpenOptions};
use std::io::{Error, ErrorKind, Result};
use std::ops::Bound;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The reserve's size in bytes: enough for hours of commits.
const RESERVE: u64 = 8 << 20;
/// Released at a time. Kept small, as other writers may take the space before the store does.
const CHUNK_SIZE: u64 = 256 << 10;
/// The interval between attempts to refill the reserve.
const REFILL_INTERVAL: Duration = Duration::from_secs(60);
/// A disk with less than this many times the reserve free is left alone.
const PLENTY: u64 = 8;

/// Space kept back for the store.
#[derive(Debug)]
pub(crate) struct Reserve {
    path: PathBuf,
    /// The earliest time of the next refill; `None` while the reserve is full.
    refill: Mutex<Option<Instant>>,
}

impl Reserve {
    /// A reserve in the file `path`, which is filled by [`Reserve::fill`].
    pub fn new(path: PathBuf) -> Self {
        Self {
            path,
            refill: Mutex::new(Some(Instant::now())),
        }
    }

    /// Fills the reserve if the disk has plenty of space. Without a reserve the store works until the disk is full.
    pub fn fill(&self) {
        let mut refill = self.refill.lock();
        if refill.is_none_or(|at| at > Instant::now()) {
            return;
        }
        let filled = fill(&self.path);
        if let Err(error) = &filled {
            tracing::debug!(%error, "reserving space for the store failed");
        }
        *refill = (!matches!(filled, Ok(true))).then(|| Instant::now() + REFILL_INTERVAL);
    }

    /// Runs `work`, and retries with released space while the disk is full and the reserve lasts.
    pub fn with(&self, work: impl Fn() -> Result<()>) -> Result<()> {
        self.with_all_but(0, work)
    }

    /// The same for a snapshot. It leaves half of the reserve to the log: the store can do without a new snapshot, but not without its log.
    pub fn with_half(&self, work: impl Fn() -> Result<()>) -> Result<()> {
        self.with_all_but(RESERVE / 2, work)
    }

    fn with_all_but(&self, kept: u64, work: impl Fn() -> Result<()>) -> Result<()> {
        loop {
            match work() {
                Err(error) if error.kind() == ErrorKind::StorageFull && self.give(kept).unwrap_or(false) => {}
                done => return done,
            }
        }
    }

    /// Releases a chunk of the reserve; false if at most `kept` bytes are left.
    fn give(&self, kept: u64) -> Result<bool> {
        let reserve = match OpenOptions::new().write(true).open(&self.path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(false),
            reserve => reserve?,
        };
        let left = reserve.metadata()?.len();
        if left <= kept {
            return Ok(false);
        }
        if left == RESERVE {
            tracing::warn!("the disk is full: the store is using its reserved space");
        }
        reserve.set_len(left.saturating_sub(CHUNK_SIZE).max(kept))?;
        *self.refill.lock() = Some(Instant::now() + REFILL_INTERVAL);
        Ok(true)
    }
}

/// True if the reserve is whole now.
fn fill(path: &Path) -> Result<bool> {
    let reserve = OpenOptions::new()
        .write(true)
        .create(true)
        .truncate(false)
        .mode(0o600)
        .open(path)?;
    if reserve.metadata()?.len() >= RESERVE {
        return Ok(true);
    }
    if free(&reserve)? < PLENTY * RESERVE {
        return Ok(false);
    }
    nix::fcntl::posix_fallocate(&reserve, 0, i64::try_from(RESERVE).map_err(Error::other)?)?;
    Ok(true)
}

/// Bytes that are free on a file's disk.
fn free(file: &File) -> Result<u64> {
    let disk = nix::sys::statvfs::fstatvfs(file)?;
    // Their width differs between 32 and 64 bits.
    #[allow(clippy::useless_conversion)]
    let (size, blocks) = (
        u64::from(disk.fragment_size()),
        u64::from(disk.blocks_available()),
    );
    Ok(size.saturating_mul(blocks))
}

/// The database's file, which may use the reserve.
#[derive(Debug)]
pub(crate) struct ReservedFile {
    file: FileBackend,
    reserve: Arc<Reserve>,
}

impl ReservedFile {
    /// Opens the file, or makes it.
    pub fn open(path: &Path, reserve: Arc<Reserve>) -> Result<Self> {
        let file = OpenOptions::new()
            .read(true)
            .write(true)
            .create(true)
            .truncate(false)
            .open(path)?;
        // After a failed sync, the page cache holds data that never reached the card, and ext4 marks it clean. Entries read from the
        // cache would be acknowledged, then lost in a power cut.
        posix_fadvise(&file, 0, 0, PosixFadviseAdvice::POSIX_FADV_DONTNEED)?;
        let file = FileBackend::new(file);
        reserve.fill();
        Ok(Self { file, reserve })
    }
}

type BackendResult<T> = std::result::Result<T, redb::BackendError>;

impl StorageBackend for ReservedFile {
    fn len(&self) -> BackendResult<u64> {
        self.file.len()
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> BackendResult<()> {
        self.file.read(offset, out)
    }

    fn set_len(&self, len: u64) -> BackendResult<()> {
        Ok(self.reserve.with(|| Ok(self.file.set_len(len)?))?)
    }

    fn sync_data(&self) -> BackendResult<()> {
        // A failed sync may have lost unknown data, so it is not retried.
        self.file.sync_data()?;
        self.reserve.fill();
        Ok(())
    }

    fn write(&self, offset: u64, data: &[u8]) -> BackendResult<()> {
        Ok(self.reserve.with(|| Ok(self.file.write(offset, data)?))?)
    }

    fn close(&self) -> BackendResult<()> {
        self.file.close()
    }

    fn try_lock_range(&self, start: Bound<u64>, end: Bound<u64>) -> BackendResult<bool> {
        self.file.try_lock_range(start, end)
    }

    fn unlock_range(&self, start: Bound<u64>, end: Bound<u64>) -> BackendResult<()> {
        self.file.unlock_range(start, end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn snapshots_leave_half_of_the_reserve_to_the_log() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("reserve");
        File::create(&path).unwrap().set_len(RESERVE).unwrap();
        let reserve = Reserve::new(path.clone());
        let left = || path.metadata().unwrap().len();
        let full = || -> Result<()> { Err(ErrorKind::StorageFull.into()) };
        for _ in 0..2 {
            assert!(reserve.with_half(full).is_err());
            assert_eq!(left(), RESERVE / 2);
        }
        assert!(reserve.with(full).is_err());
        assert_eq!(left(), 0);
    }
}
