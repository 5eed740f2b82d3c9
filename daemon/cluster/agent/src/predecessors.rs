//! Keeps a task from starting on data that its predecessor on this board still has open.
//!
//! The leader can't ensure that alone. It doesn't wait for the tasks of a board that is down, which may return with them running, nor for
//! those of a removed service, whose data another service may take over at once, as after a rename in a compose file.

use crate::order;
use crate::worker_state::WorkerState;
use model::{Task, TaskState};
use std::time::Duration;

/// The wait for a predecessor that hangs, beyond its grace period.
const STOP_TIMEOUT: Duration = Duration::from_secs(60);

/// A replica and the data that it writes. It outlasts the task's assignment, as the container does.
pub(crate) struct Writer {
    service_name: String,
    slot: Option<u64>,
    /// Names of volumes, and paths of the board.
    sources: Vec<String>,
    grace: Duration,
}

impl Writer {
    /// None for a task without such data, and for a standalone container, whose user decides when it starts.
    pub fn of(task: &Task) -> Option<Box<Self>> {
        let mounts = task.spec.container_spec.as_ref()?.mounts.iter().flatten();
        let written = mounts.filter(|mount| mount.read_only != Some(true) && !mount.is_anonymous());
        let sources: Vec<String> = written.filter_map(|mount| mount.source.clone()).collect();

        (!sources.is_empty() && !task.is_standalone()).then(|| {
            Box::new(Self {
                service_name: task.origin.service_name.clone(),
                slot: task.slot,
                sources,
                grace: order::grace(task),
            })
        })
    }

    /// True if this writer takes over from a writer that stops. Replicas and services that stay share their data on purpose.
    fn succeeds(&self, other: &Self, is_removed: bool) -> bool {
        let takes_place = if self.service_name == other.service_name {
            self.slot == other.slot
        } else {
            is_removed
        };
        takes_place && self.sources.iter().any(|source| other.sources.contains(source))
    }
}

/// Waits until a task's predecessors have ended.
pub(crate) async fn await_stop(worker: &WorkerState, task: &Task) {
    let Some(writer) = Writer::of(task) else { return };
    let mut statuses = worker.changed.subscribe();
    let Some(grace) = longest_grace(worker, &writer) else {
        return;
    };

    tracing::info!("waiting for the task's predecessor to stop");
    let stopped =
        async { while statuses.changed().await.is_ok() && longest_grace(worker, &writer).is_some() {} };
    if tokio::time::timeout(grace.saturating_add(STOP_TIMEOUT), stopped)
        .await
        .is_err()
    {
        tracing::warn!("starting beside the task's predecessor, which does not stop");
    }
}

/// The longest grace period among a writer's predecessors; none once all have ended.
fn longest_grace(worker: &WorkerState, writer: &Writer) -> Option<Duration> {
    let entries = worker.entries.lock();
    let graces = entries.values().filter_map(|entry| {
        let other = entry.writer.as_deref()?;
        let desired = entry
            .assigned
            .borrow()
            .as_ref()
            .map_or(TaskState::Remove, |task| task.desired_state);

        // A start-first update wants the old task until the new task runs, so its tasks overlap as the user has asked.
        let may_have_process = matches!(entry.status.state, TaskState::Starting | TaskState::Running);
        let is_stopping = may_have_process && desired >= TaskState::Shutdown;
        (is_stopping && writer.succeeds(other, desired == TaskState::Remove)).then_some(other.grace)
    });
    graces.max()
}
