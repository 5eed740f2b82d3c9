//! A board's slot for backup jobs.

use model::errdefs::Error;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, Notify, OwnedMutexGuard};
use tokio::time::timeout;

/// How often a waiting job makes the holder check that its step is still current.
const REMINDER_INTERVAL: Duration = Duration::from_secs(1);

/// Admits one backup job at a time, which is all that a small board's memory allows. The planner orders the steps; this lock also covers
/// the jobs of clients, and steps that are still cleaning up.
#[derive(Clone, Default)]
pub struct BackupSlot {
    lock: Arc<Mutex<()>>,
    contention: Arc<Notify>,
}

impl BackupSlot {
    /// Waits for the slot.
    pub async fn acquire(&self) -> OwnedMutexGuard<()> {
        let mut locking = pin!(self.lock.clone().lock_owned());
        loop {
            match timeout(REMINDER_INTERVAL, &mut locking).await {
                Ok(guard) => return guard,
                Err(_) => self.contention.notify_waiters(),
            }
        }
    }

    /// Takes the slot if it is free.
    ///
    /// # Errors
    /// 409 if another job has the slot.
    pub fn try_acquire(&self) -> Result<OwnedMutexGuard<()>, Error> {
        self.lock.clone().try_lock_owned().map_err(|_| {
            self.contention.notify_waiters();
            Error::Conflict(
                "this board is already running a backup job: try again when it is done".to_owned(),
            )
        })
    }

    /// Completes when a job wants the slot and does not get it.
    pub(crate) async fn contended(&self) {
        self.contention.notified().await;
    }
}
