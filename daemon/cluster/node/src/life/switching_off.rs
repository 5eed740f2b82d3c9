//! Shutdown of the whole board, as opposed to the daemon: tasks stop while the network is still up, then volumes are closed.
//!
//! systemd would stop the tasks after the network is down. A program that writes to a replicated volume would then hang, and block the
//! shutdown.

use super::Parts;
use agent::Worker;
use std::time::Duration;

/// The longest time for all tasks to stop, one after another.
const TASKS_TIMEOUT: Duration = Duration::from_secs(10 * 60);

/// The time that the daemon needs afterwards, to close volumes and its store.
const REST: Duration = Duration::from_secs(90);

impl Parts {
    /// Ends tasks and closes volumes if the board is being restarted or switched off; nothing if only the daemon stops.
    pub(super) async fn switch_off(&self, tasks: &Worker) {
        if !appliance::slots::restart::is_under_way(self.node.installer.paths()).await {
            return;
        }
        tracing::info!("the board is shutting down: stopping its tasks");
        appliance::slots::restart::extend_stop_timeout(TASKS_TIMEOUT + REST);

        // During a slow stop, the leader would count its own board as down and replace the tasks, which have no other board to go to.
        let is_alone = self
            .node
            .store()
            .is_some_and(|store| store.view().nodes().count() == 1);
        if is_alone {
            self.quorum.close().await;
        }

        tasks.switch_off(TASKS_TIMEOUT).await;
        self.engine.replication.switch_off().await;
    }
}
