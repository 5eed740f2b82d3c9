//! Apps that sleep. Their processes end; their tasks keep running, with their networks, files and logs.
//!
//! ```text
//!  agent ── track ──→ Board ←── supervisor (one for each app): measures, sets the gates, decides when the app sleeps and wakes
//!                       ↑
//!                   container/sleep.rs (in each task's driver): stops and starts the process when its turn has come
//! ```
//! The rules in `board`, `activity` and `room` are pure. Tasks that may not sleep have no entry and no supervisor.

mod activity;
mod board;
mod hours;
mod markers;
mod room;
mod supervisor;
#[cfg(test)]
mod tests;

pub(crate) use activity::Work;
pub(crate) use board::{Board, Member, Phase};
pub(crate) use markers::Marker;

use crate::engine::Engine;
use model::{Task, TaskState, container_id};
use std::sync::Arc;
use tokio::sync::{OwnedMutexGuard, watch};
use tokio::time::Instant;

/// The shared [`Board`].
#[derive(Default)]
pub(crate) struct Sleep(watch::Sender<Board>);

/// Wakes a container's app, and keeps the app awake until this guard is dropped.
pub(crate) struct WakeLock {
    board: watch::Sender<Board>,
    id: String,
}

impl Drop for WakeLock {
    fn drop(&mut self) {
        self.board
            .send_modify(|board| board.release_wake_lock(&self.id, Instant::now()));
    }
}

impl Sleep {
    pub fn read<T>(&self, read: impl FnOnce(&Board) -> T) -> T {
        read(&self.0.borrow())
    }

    /// Changes the board, and notifies all waiters.
    pub fn change<T: Default>(&self, change: impl FnOnce(&mut Board) -> T) -> T {
        let mut result = T::default();
        self.0.send_modify(|board| result = change(board));
        result
    }

    /// Changes a container's entry, if it has one.
    pub fn change_member(&self, id: &str, change: impl FnOnce(&mut Member)) {
        self.0
            .send_if_modified(|board| board.members.get_mut(id).map(change).is_some());
    }

    pub fn set_phase(&self, id: &str, phase: Phase) {
        self.change_member(id, |member| member.phase = phase);
    }

    /// `None` for a container that may not sleep.
    pub fn phase(&self, id: &str) -> Option<Phase> {
        self.read(|board| board.phase(id))
    }

    pub fn is_asleep(&self, id: &str) -> bool {
        self.phase(id) == Some(Phase::Asleep)
    }

    pub async fn until(&self, condition: impl FnMut(&Board) -> bool) {
        let mut board = self.0.subscribe();
        // The channel can't close: `self` is a sender.
        let _ = board.wait_for(condition).await;
    }

    /// Keeps a container from being stopped for sleep or started from sleep, until the guard is dropped.
    pub async fn lock(&self, id: &str) -> Option<OwnedMutexGuard<()>> {
        let lock = self.read(|board| board.members.get(id).map(|member| member.lock.clone()))?;
        Some(lock.lock_owned().await)
    }

    pub fn wake_lock(&self, id: &str) -> Option<WakeLock> {
        self.phase(id)?;
        self.change_member(id, |member| member.wake_locks += 1);
        Some(WakeLock {
            board: self.0.clone(),
            id: id.to_owned(),
        })
    }

    pub fn forget(&self, id: &str) {
        self.0
            .send_if_modified(|board| board.members.remove(id).is_some());
    }
}

/// Takes a task's newest assignment and status, and starts the supervisor of a new app.
pub(crate) fn track(engine: &Arc<Engine>, task: &Task) {
    let id = container_id(&task.id);
    if task.status.state.is_final() {
        return engine.sleep.forget(&id);
    }
    let is_tracked = task.origin.sleep.is_some()
        || engine.sleep.phase(&id).is_some()
        // The previous daemon ended before it had woken a task that lost its permission.
        || task.status.state == TaskState::Running && Marker::Gated.is_set(&engine.run_folder(&id));
    if is_tracked
        && let Some(gates) = engine.network.gates()
        && let Some(app) = engine.sleep.change(|board| board.track(id, task, Instant::now()))
    {
        tokio::spawn(supervisor::run(engine.clone(), gates, app));
    }
}
