//! A task as the managers want it now.

use model::{Task, TaskState};
use tokio::sync::watch;

/// The newest assignment of one task; none once it is no longer this node's.
pub(super) struct Assignment(watch::Receiver<Option<Task>>);

impl Assignment {
    pub fn new(newest: watch::Receiver<Option<Task>>) -> Self {
        Self(newest)
    }

    /// The newest assignment.
    pub fn newest(&mut self) -> Option<Task> {
        self.0.borrow_and_update().clone()
    }

    /// Ends with the next assignment; false if the worker closes.
    pub async fn changed(&mut self) -> bool {
        self.0.changed().await.is_ok()
    }

    /// Ends when a step of the task has lost its meaning: the task is to end, is no longer this node's, has other addresses, or,
    /// being a standalone container's, is wanted otherwise.
    pub async fn interrupted(&mut self, task: &Task) {
        self.wait_for(|newest| {
            newest.desired_state >= TaskState::Shutdown
                || newest.networks_attachments != task.networks_attachments
                || task.is_standalone() && differs(newest, task)
        })
        .await;
    }

    /// Ends when the task is to end, or is no longer this node's.
    pub async fn ending(&mut self) {
        self.wait_for(|newest| newest.desired_state >= TaskState::Shutdown)
            .await;
    }

    async fn wait_for(&mut self, over: impl Fn(&Task) -> bool) {
        let over = |newest: &Option<Task>| newest.as_ref().is_none_or(&over);
        if self.0.wait_for(over).await.is_err() {
            // The worker closes: it stops us from outside.
            std::future::pending::<()>().await;
        }
    }
}

/// True if a task is assigned otherwise than it is: only the fields that a manager may change of one that was given.
pub(crate) fn differs(assigned: &Task, task: &Task) -> bool {
    (
        assigned.desired_state,
        &assigned.networks_attachments,
        &assigned.origin.standalone,
    ) != (
        task.desired_state,
        &task.networks_attachments,
        &task.origin.standalone,
    )
}
