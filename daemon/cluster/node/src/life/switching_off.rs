//! The end of the whole board, not of the daemon alone: tasks end while the network is there, and volumes are closed after them.
//!
//! systemd would end them once the network is gone. A program that writes to a replicated volume could not end then, nor could the board.

use super::Parts;
use agent::Worker;
use std::time::Duration;

/// For tasks to end by themselves. The daemon's unit gives all of it 90 seconds.
const TASKS_TIMEOUT: Duration = Duration::from_secs(25);

impl Parts {
    /// Ends tasks and closes volumes if the board is being restarted or switched off; nothing if only the daemon stops.
    pub(super) async fn switch_off(&self, tasks: &Worker) {
        if !appliance::slots::restart::is_under_way(self.node.installer.paths()).await {
            return;
        }
        tracing::info!("the board is shutting down: stopping its tasks");
        tasks.switch_off(TASKS_TIMEOUT).await;
        self.engine.replication.switch_off().await;
    }
}
