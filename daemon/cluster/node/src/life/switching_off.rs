//! Shutdown of the whole board, as opposed to the daemon: tasks stop while the network is still up, then volumes are closed.
//!
//! systemd would stop the tasks after the network is down. A program that writes to a replicated volume would then hang, and block the
//! shutdown.

use super::Parts;
use agent::{Ended, Worker};
use std::time::Duration;
use tokio::task::JoinSet;

/// The longest time for all tasks to stop, one after another.
const TASKS_TIMEOUT: Duration = Duration::from_secs(10 * 60);

/// The time that the daemon needs afterwards, to close volumes and its store.
const REST: Duration = Duration::from_secs(90);

impl Parts {
    /// Ends the session when the daemon stops. If the board is being restarted or switched off, its tasks stop and its volumes close too.
    pub(super) async fn shut_down(&self, tasks: &Worker, session: &mut JoinSet<Ended>) {
        if !appliance::slots::restart::is_under_way(self.node.installer.paths()).await {
            session.shutdown().await;
            return tasks.close().await;
        }
        tracing::info!("the board is shutting down: stopping its tasks");
        appliance::slots::restart::extend_stop_timeout(TASKS_TIMEOUT + REST);

        // No board can reach this daemon any more. As the leader, it would count all boards as down and replace their tasks.
        self.quorum.close().await;

        // The session outlasts the tasks, or the leader would start their replacements while they still write.
        tasks.close().await;
        tasks.switch_off(TASKS_TIMEOUT).await;
        session.shutdown().await;

        self.engine.replication.switch_off().await;
    }
}
