//! Locks of standalone containers, which users, the restart policy and managers change at the same time.

use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};
use tokio::sync::{Mutex as AsyncMutex, OwnedMutexGuard, watch};

/// The locks of all standalone containers of this board, by their ids.
#[derive(Default)]
pub(crate) struct ContainerLocks(Mutex<HashMap<String, Arc<ContainerLock>>>);

/// Keeps others from starting or ending a container's process, until it is dropped.
pub(crate) type Guard = OwnedMutexGuard<()>;

/// The lock of one container, and notices for those who wait for a change of it.
#[derive(Default)]
pub(crate) struct ContainerLock {
    /// Held while its process is started or ended, or the end of one is noted.
    lock: Arc<AsyncMutex<()>>,
    /// Counts requests of users.
    requests: watch::Sender<u64>,
    /// Counts beginnings and ends of its processes.
    transitions: watch::Sender<u64>,
    /// Its restart policy waits before the next start.
    backing_off: AtomicBool,
    /// Users who are restarting it.
    restarts: AtomicUsize,
    /// True while it has a process that reads.
    running: watch::Sender<bool>,
}

/// The wait before the next start by the restart policy; over when dropped.
pub(crate) struct BackOff<'a>(&'a ContainerLock);

impl Drop for BackOff<'_> {
    fn drop(&mut self) {
        self.0.backing_off.store(false, Relaxed);
    }
}

/// A restart by a user, until it is dropped.
pub(crate) struct Restarting(Arc<ContainerLock>);

impl Drop for Restarting {
    fn drop(&mut self) {
        self.0.restarts.fetch_sub(1, Relaxed);
        self.0.notify_request();
    }
}

impl ContainerLocks {
    /// Returns the lock of a container.
    pub fn get(&self, id: &str) -> Arc<ContainerLock> {
        self.0.lock().entry(id.to_owned()).or_default().clone()
    }

    /// True while a container is to be started again though its process has ended: its restart policy waits before that, a user
    /// restarts it, or its volume is moved.
    pub fn will_start_again(&self, id: &str) -> bool {
        let all = self.0.lock();
        all.get(id)
            .is_some_and(|lock| lock.backing_off.load(Relaxed) || lock.is_restarting())
    }

    /// Removes the lock of a container that is gone.
    pub fn forget(&self, id: &str) {
        self.0.lock().remove(id);
    }
}

impl ContainerLock {
    /// Waits for the lock.
    pub async fn lock(&self) -> Guard {
        self.lock.clone().lock_owned().await
    }

    /// Notifies those who wait for a request of a user.
    pub fn notify_request(&self) {
        self.requests.send_modify(|count| *count += 1);
    }

    /// Returns a receiver that changes with each request of a user.
    pub fn requests(&self) -> watch::Receiver<u64> {
        self.requests.subscribe()
    }

    /// Notifies those who wait for the beginning or end of a process.
    pub fn notify_transition(&self) {
        self.transitions.send_modify(|count| *count += 1);
    }

    /// Returns a receiver that changes whenever a process begins or ends.
    pub fn transitions(&self) -> watch::Receiver<u64> {
        self.transitions.subscribe()
    }

    /// Begins the wait before the next start by the restart policy.
    pub fn back_off(&self) -> BackOff<'_> {
        self.backing_off.store(true, Relaxed);
        BackOff(self)
    }

    /// Begins a restart by a user: the end of the process is not the container's.
    pub fn restart(self: &Arc<Self>) -> Restarting {
        self.restarts.fetch_add(1, Relaxed);
        Restarting(self.clone())
    }

    /// True while a user restarts it.
    pub fn is_restarting(&self) -> bool {
        self.restarts.load(Relaxed) > 0
    }

    /// Notes whether it has a process.
    pub fn set_running(&self, running: bool) {
        self.running
            .send_if_modified(|known| std::mem::replace(known, running) != running);
    }

    /// Returns a receiver of whether it has a process.
    pub fn running(&self) -> watch::Receiver<bool> {
        self.running.subscribe()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `docker compose up` ends with its last container, and looks at each that has ended.
    #[test]
    fn a_container_that_a_user_restarts_has_not_ended() {
        let locks = ContainerLocks::default();
        let lock = locks.get("c");
        assert!(!locks.will_start_again("c"));
        let restarting = lock.restart();
        assert!(locks.will_start_again("c") && !locks.will_start_again("other"));
        drop(restarting);
        assert!(!locks.will_start_again("c"));
    }
}
