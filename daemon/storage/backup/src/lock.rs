//! restic's locks, which `rustic_core` neither takes nor reads.
//!
//! Saving and reading take a shared lock, removing and repairing an exclusive one. A job writes its lock file, then lists the others, and backs
//! off on a conflict. It replaces the file every five minutes; a lock that is older than 30 minutes is stale. Once its own lock may look
//! stale to others, a job changes nothing more.
//!
//! A lock that the server refuses to delete is overwritten with an empty file, which restic ignores too.

use crate::cipher::{Cipher, SEAL_OVERHEAD, id_of};
use crate::error::Error;
use crate::kind::Kind;
use crate::repository::Opened;
use crate::storage::{Listing, Storage, is_damage};
use parking_lot::Mutex;
use rustic_core::Id;
use rustic_core::jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::sync::mpsc::{self, RecvTimeoutError, SyncSender};
use std::thread::JoinHandle;
use std::time::Duration;
use tokio::time::Instant;

const REFRESH_INTERVAL: Duration = Duration::from_secs(5 * 60);
const STALE_AFTER: SignedDuration = SignedDuration::from_mins(30);
/// A job relies on its lock for this long after a refresh. The rest is for clock skew.
const VALID_FOR: Duration = Duration::from_secs(25 * 60);
/// Outlasts the lock of a program that has died.
pub(crate) const LONG_WAIT: Duration = Duration::from_secs(60 * 60);
/// For work that can be left to the next night.
pub(crate) const SHORT_WAIT: Duration = Duration::from_secs(10);
/// The pause between attempts doubles from the first value to the second.
const BACKOFF: (Duration, Duration) = (Duration::from_millis(100), Duration::from_secs(2));
/// Bramble's shared locks are padded to this size, far above that of other locks, so a listing identifies them. They pile up on a server
/// that neither deletes nor overwrites, and must not cost a request each.
const SHARED_SIZE: usize = 1021;
/// A job that takes a shared lock reads this many other shared locks, only to remove stale ones.
const MAX_SHARED_READS: usize = 4;
/// The user name in Bramble's locks.
const USER: &str = "bramble";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    Shared,
    Exclusive,
}

/// The content of a lock file.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct LockFile {
    pub time: Timestamp,
    pub exclusive: bool,
    pub hostname: String,
    pub username: String,
    pub pid: u32,
    /// The kernel's boot id; only in Bramble's locks.
    pub boot: String,
}

impl LockFile {
    pub fn of_this_process(mode: Mode) -> Self {
        let kernel = |name: &str| {
            let value = std::fs::read_to_string(format!("/proc/sys/kernel/{name}"));
            value.unwrap_or_default().trim().to_owned()
        };
        Self {
            time: Timestamp::now(),
            exclusive: mode == Mode::Exclusive,
            hostname: kernel("hostname"),
            username: USER.to_owned(),
            pid: std::process::id(),
            boot: kernel("random/boot_id"),
        }
    }

    pub fn seal(&self, cipher: &Cipher) -> io::Result<Vec<u8>> {
        let mut json = serde_json::to_vec(self)?;
        if !self.exclusive {
            json.resize(json.len().max(SHARED_SIZE - SEAL_OVERHEAD), b' ');
        }
        cipher.seal(&json).map_err(io::Error::other)
    }

    fn is_brambles(&self) -> bool {
        !self.boot.is_empty()
    }

    /// True if its holder is dead. A lock from the future counts too: a board whose clock was a year ahead must not block backups for a year.
    fn is_stale(&self, own: &Self, is_running: impl Fn(u32) -> bool) -> bool {
        let is_local = self.is_brambles() && self.hostname == own.hostname;
        own.time.duration_since(self.time).abs() > STALE_AFTER
            || (is_local && (self.boot != own.boot || !is_running(self.pid)))
    }

    fn holder(&self) -> String {
        match self.is_brambles() {
            true => format!("a backup job on {}", self.hostname),
            false => format!(
                "restic ({}@{}, process {})",
                self.username, self.hostname, self.pid
            ),
        }
    }
}

fn is_running(pid: u32) -> bool {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"));
    status.is_ok_and(|status| !status.contains("State:\tZ"))
}

/// The lock that this process holds on a repository.
#[derive(Default)]
pub(crate) struct Lease {
    /// The current lock file. The mutex is held while the file is replaced.
    file: Mutex<Option<Id>>,
    /// When the lock runs out; `None` without a lock.
    valid_until: Mutex<Option<Instant>>,
}

impl Lease {
    pub fn set_valid_until(&self, end: Option<Instant>) {
        *self.valid_until.lock() = end;
    }

    /// Refuses a change of the repository if the lock has run out.
    pub fn check(&self) -> io::Result<()> {
        match *self.valid_until.lock() {
            Some(end) if end <= Instant::now() => Err(io::Error::other(
                "the repository's lock could not be refreshed for 25 minutes, so other programs may have removed data in the meantime",
            )),
            _ => Ok(()),
        }
    }
}

impl Storage {
    /// Writes a new lock file, and removes the one before.
    pub(crate) fn write_lock(&self, cipher: &Cipher, mode: Mode) -> io::Result<Id> {
        let mut current = self.lease.file.lock();
        self.lease.check()?;
        let start = Instant::now();
        let content = LockFile::of_this_process(mode).seal(cipher)?;
        let id = id_of(&content);
        self.files.write(Kind::Lock, &id, content.into())?;
        if let Some(before) = current.replace(id) {
            self.release_lock_file(&before);
        }
        // A lock that ran out during the write stays lost.
        self.lease.check()?;
        self.lease.set_valid_until(Some(start + VALID_FOR));
        Ok(id)
    }

    /// If this fails, the lock becomes stale.
    fn release_lock_file(&self, id: &Id) {
        let removed = self.files.remove(Kind::Lock, id);
        if removed.is_err_and(|error| error.kind() == ErrorKind::PermissionDenied) {
            let _ = self.files.write(Kind::Lock, id, Vec::<u8>::new().into());
        }
    }

    fn list_locks(&self) -> io::Result<Listing> {
        // Either there is no folder for locks, or a lock was removed during the listing.
        for _ in 0..2 {
            match self.files.list(Kind::Lock) {
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                listed => return listed,
            }
        }
        Ok(Vec::new())
    }

    /// Removes the empty files of locks that were released while the server refused to delete. Needs the exclusive lock.
    pub(crate) fn remove_released_locks(&self) {
        for (id, size) in self.list_locks().unwrap_or_default() {
            if size == 0 && self.files.remove(Kind::Lock, &id).is_err() {
                return;
            }
        }
    }

    fn remove_lock(&self) {
        if let Some(id) = self.lease.file.lock().take() {
            self.release_lock_file(&id);
        }
    }

    /// Removes the lock while other threads may still be working. They can change nothing afterwards.
    pub(crate) fn abandon_lock(&self) {
        self.lease.set_valid_until(Some(Instant::now()));
        self.remove_lock();
    }
}

/// A lock that is refreshed until it is dropped.
pub(crate) struct Lock {
    storage: Arc<Storage>,
    refresher: Option<(SyncSender<()>, JoinHandle<()>)>,
}

impl Drop for Lock {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.refresher.take() {
            drop(stop);
            let _ = thread.join();
        }
        self.storage.remove_lock();
        self.storage.lease.set_valid_until(None);
    }
}

impl Opened {
    /// Locks the repository, waiting up to `wait` for conflicting locks.
    pub(crate) fn lock(&self, mode: Mode, wait: Duration) -> Result<Lock, Error> {
        // A board of an earlier release serves its disk without the folder for locks.
        self.acquire(mode, wait, |error| error.kind() == ErrorKind::NotFound)
    }

    /// A shared lock, or none if the repository can't be written: a restore must work from a read-only or full disk.
    pub(crate) fn lock_for_reading(&self) -> Result<Lock, Error> {
        self.acquire(Mode::Shared, LONG_WAIT, |_| true)
    }

    fn acquire(&self, mode: Mode, wait: Duration, may_skip: fn(&io::Error) -> bool) -> Result<Lock, Error> {
        let (start, wait) = (Instant::now(), wait.min(self.max_lock_wait));
        let mut pause = BACKOFF.0;
        loop {
            let expects_conflict = mode == Mode::Exclusive || pause > BACKOFF.0;
            let holder = match self.try_acquire(mode, expects_conflict, may_skip) {
                Ok(Ok(lock)) => return Ok(lock),
                Ok(Err(holder)) => holder,
                Err(error) => return Err(self.storage.error(format!("locking failed: {error}"))),
            };
            if start.elapsed() >= wait {
                let place = self.storage.name.clone();
                return Err(Error::Locked { place, holder });
            }
            self.report.waiting(&format!(
                "waiting for the repository, which is locked by {holder}"
            ));
            // Jitter, or two jobs could back off for each other again and again.
            let jitter = pause * (Id::random().as_u32() % 50) / 100;
            std::thread::park_timeout(pause + jitter);
            pause = BACKOFF.1.min(pause * 2);
        }
    }

    /// Returns the lock, or the holder of a conflicting one. Only the listing after the write is needed for exclusion. A listing before
    /// the write keeps a job that has to wait from disturbing others.
    fn try_acquire(
        &self,
        mode: Mode,
        expects_conflict: bool,
        may_skip: fn(&io::Error) -> bool,
    ) -> io::Result<Result<Lock, String>> {
        if expects_conflict && let Some(holder) = self.conflict(mode, None)? {
            return Ok(Err(holder));
        }
        let mut lock = Lock {
            storage: self.storage.clone(),
            refresher: None,
        };
        let own = match self.storage.write_lock(&self.cipher, mode) {
            Err(error) if may_skip(&error) => return Ok(self.conflict(mode, None)?.map_or(Ok(lock), Err)),
            written => written?,
        };
        if let Some(holder) = self.conflict(mode, Some(own))? {
            return Ok(Err(holder));
        }
        let (stop, stopped) = mpsc::sync_channel(0);
        let (storage, cipher) = (self.storage.clone(), self.cipher.clone());
        let thread = std::thread::Builder::new().spawn(move || {
            while stopped.recv_timeout(REFRESH_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                // If this keeps failing, the lease runs out, and the job fails at its next write.
                let _ = storage.write_lock(&cipher, mode);
            }
        })?;
        lock.refresher = Some((stop, thread));
        Ok(Ok(lock))
    }

    /// The holder of a lock that excludes `mode`. Removes stale locks of Bramble on the way: restic would fail on them.
    fn conflict(&self, mode: Mode, own: Option<Id>) -> io::Result<Option<String>> {
        let mut seen = BTreeSet::from_iter(own);
        loop {
            let mut listed = self.storage.list_locks()?;
            listed.retain(|(id, size)| *size > 0 && seen.insert(*id));
            let (this, mut is_outdated) = (LockFile::of_this_process(mode), false);
            for (id, _) in worth_reading(listed, mode) {
                let content = match self.storage.files.read(Kind::Lock, &id, None) {
                    Err(error) if is_damage(&error) => None,
                    read => Some(read?),
                };
                let Some(other) = content.and_then(|content| self.cipher.open_json::<LockFile>(&content))
                else {
                    // A lock that was refreshed after the listing has another name.
                    is_outdated = true;
                    continue;
                };
                if !other.is_stale(&this, is_running) {
                    if other.exclusive || this.exclusive {
                        return Ok(Some(other.holder()));
                    }
                } else if other.is_brambles() {
                    self.storage.release_lock_file(&id);
                }
            }
            if !is_outdated {
                return Ok(None);
            }
        }
    }
}

/// All locks that may exclude `mode`, and a few of the others.
fn worth_reading(locks: Listing, mode: Mode) -> Listing {
    let (compatible, mut chosen): (Listing, Listing) = locks
        .into_iter()
        .partition(|(_, size)| mode == Mode::Shared && *size as usize == SHARED_SIZE);
    chosen.extend(compatible.into_iter().take(MAX_SHARED_READS));
    chosen
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lock_is_stale_when_it_is_old_or_its_job_on_this_board_is_dead() {
        let own = LockFile::of_this_process(Mode::Shared);
        let is_stale = |minutes_ago: i64, hostname: &str, boot: &str, pid: u32| {
            let other = LockFile {
                time: own.time - SignedDuration::from_mins(minutes_ago),
                hostname: hostname.to_owned(),
                boot: boot.to_owned(),
                pid,
                ..LockFile::default()
            };
            other.is_stale(&own, |pid| pid == 7)
        };
        assert!(!is_stale(29, "elsewhere", "b", 8) && !is_stale(-29, "elsewhere", "b", 8));
        assert!(is_stale(31, "elsewhere", "b", 7) && is_stale(-31, "elsewhere", "", 7));
        assert!(!is_stale(1, &own.hostname, &own.boot, 7));
        assert!(is_stale(1, &own.hostname, &own.boot, 8));
        assert!(is_stale(1, &own.hostname, "before the restart", 7));
        // restic may run in a container, with process ids of its own.
        assert!(!is_stale(1, &own.hostname, "", 8));
    }
}
