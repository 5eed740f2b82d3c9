//! A shutdown and a boot without either: the board stops its tasks before a UPS runs out, and stays on.
//!
//! A Pi that has halted starts only when its power is cut, which never happens if mains power returns in time. So the drivers pause, the
//! tasks stop in a shutdown's order, and later come back as after a boot. Managers see them as running throughout, and replace none.
//! A file on the card keeps the suspension across a restart of the daemon or the board.

use crate::order;
use crate::worker::Worker;
use model::ups::Dependants;
use model::{Task, TaskState};
use serde::{Deserialize, Serialize};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::watch;

const FILE: &str = "suspended.json";
/// A card that hangs must not keep the tasks running.
const WRITE_TIMEOUT: Duration = Duration::from_secs(5);

/// The content of [`FILE`].
#[derive(Clone, Serialize, Deserialize)]
struct Record {
    /// The boot in which the tasks were stopped.
    boot: String,
    /// The port of the NUT server. A task that publishes the port is that server, and has to report the power's return.
    spared_port: u16,
}

impl Record {
    fn covers(&self, task: &Task) -> bool {
        let mut ports = task.origin.ports.iter();
        !ports.any(|port| port.published_port == Some(self.spared_port))
    }
}

/// Whether the board's tasks are suspended.
pub(crate) struct Suspension {
    path: PathBuf,
    boot: String,
    record: watch::Sender<Option<Record>>,
    /// True once this daemon has seen the tasks stop.
    is_complete: AtomicBool,
}

impl Suspension {
    /// Reads the file. A damaged file counts as missing: the UPS is asked again in a moment. Blocks.
    pub fn open(dir: &Path, boot: &str) -> Self {
        let path = dir.join(FILE);
        let record = atomicfile::read_json(&path).ok().flatten();
        Self {
            path,
            boot: boot.to_owned(),
            record: watch::Sender::new(record),
            is_complete: AtomicBool::new(false),
        }
    }

    /// True while the task must not run.
    pub fn covers(&self, task: &Task) -> bool {
        self.record
            .borrow()
            .as_ref()
            .is_some_and(|record| record.covers(task))
    }

    /// Waits until [`Self::covers`] has this answer.
    pub async fn until(&self, task: &Task, is_covered: bool) {
        let has_answer =
            |record: &Option<Record>| record.as_ref().is_some_and(|record| record.covers(task)) == is_covered;
        // The sender is ours, so the channel can't close.
        let _ = self.record.subscribe().wait_for(has_answer).await;
    }

    async fn save(&self, record: Option<Record>) {
        let path = self.path.clone();
        let write = tokio::task::spawn_blocking(move || match record {
            Some(record) => atomicfile::write_json(&path, &record),
            None => atomicfile::remove(&path),
        });
        if let Ok(Ok(Err(error))) = tokio::time::timeout(WRITE_TIMEOUT, write).await {
            tracing::warn!(%error, "updating {FILE} failed");
        }
    }
}

impl Worker {
    /// None unless the tasks are suspended; otherwise whether the board has booted since their stop.
    pub fn has_booted_suspended(&self) -> Option<bool> {
        let suspension = &self.state.suspension;
        let record = suspension.record.borrow();
        record.as_ref().map(|record| record.boot != suspension.boot)
    }

    /// Stops the tasks in order, except one that publishes `spared_port`, and starts none until [`Self::resume`]. False if they have
    /// been stopped before.
    pub async fn suspend(&self, spared_port: u16, dependants: &Dependants) -> bool {
        let suspension = &self.state.suspension;
        if suspension.is_complete.load(Ordering::Relaxed) {
            return false;
        }

        // The drivers pause first, or they would report the stops as failures.
        if suspension.record.borrow().is_none() {
            let boot = suspension.boot.clone();
            let record = Some(Record { boot, spared_port });
            suspension.record.send_replace(record.clone());
            suspension.save(record).await;
        }

        let mut tasks = self.tasks();
        tasks.retain(|task| {
            matches!(task.status.state, TaskState::Starting | TaskState::Running) && suspension.covers(task)
        });
        order::suspend_all(&self.state, &tasks, dependants).await;
        suspension.is_complete.store(true, Ordering::Relaxed);
        true
    }

    /// Starts the suspended tasks again, in order. False if none were suspended.
    pub async fn resume(&self) -> bool {
        let suspension = &self.state.suspension;
        if suspension.record.borrow().is_none() {
            return false;
        }
        suspension.save(None).await;
        suspension.is_complete.store(false, Ordering::Relaxed);
        suspension.record.send_replace(None);
        true
    }
}
