//! The daemon's background tasks. Each runs until shutdown; if one exits early, the daemon shuts down cleanly and is restarted
//! (systemd's `Restart=always`).

use std::collections::HashMap;
use tokio::task::{Id, JoinError, JoinSet};
use tokio_util::sync::CancellationToken;

/// Tasks that run until shutdown.
pub struct Tasks {
    set: JoinSet<()>,
    names: HashMap<Id, &'static str>,
    shutdown: CancellationToken,
}

impl Tasks {
    /// An empty set of tasks, which must run until `shutdown`.
    pub fn new(shutdown: CancellationToken) -> Self {
        Self {
            set: JoinSet::new(),
            names: HashMap::new(),
            shutdown,
        }
    }

    /// Starts a task that is to run until shutdown.
    pub fn spawn(&mut self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        let id = self.set.spawn(task).id();
        self.names.insert(id, name);
    }

    /// Starts an optional task, such as the LED's: it may exit early, and only a panic is a fault.
    pub fn spawn_optional(&mut self, name: &'static str, task: impl Future<Output = ()> + Send + 'static) {
        let shutdown = self.shutdown.clone();
        self.spawn(name, async move {
            task.await;
            shutdown.cancelled().await;
        });
    }

    /// Waits for a task that ends before shutdown, and gives its name.
    pub async fn failed(&mut self) -> &'static str {
        loop {
            match self.next().await {
                Some(name) if !self.shutdown.is_cancelled() => {
                    tracing::error!(task = name, "a background task exited unexpectedly");
                    return name;
                }
                Some(_) => {}
                None => return std::future::pending().await,
            }
        }
    }

    /// Waits for the end of all tasks, after shutdown.
    pub async fn join(mut self) {
        while self.next().await.is_some() {}
    }

    async fn next(&mut self) -> Option<&'static str> {
        let ended: Result<(Id, ()), JoinError> = self.set.join_next_with_id().await?;
        let id = match &ended {
            Ok((id, ())) => *id,
            Err(error) => error.id(),
        };
        let name = self.names.remove(&id).unwrap_or("unnamed");
        if let Err(error) = ended {
            tracing::error!(%error, task = name, "a background task failed");
        }
        Some(name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tasks() -> (Tasks, CancellationToken) {
        let shutdown = CancellationToken::new();
        let mut tasks = Tasks::new(shutdown.clone());
        let stop = shutdown.clone();
        tasks.spawn("lasting", async move { stop.cancelled().await });
        (tasks, shutdown)
    }

    #[tokio::test]
    async fn a_task_that_ends_or_panics_is_noticed_at_once() {
        let (mut tasks, shutdown) = tasks();
        tasks.spawn("short", async {});
        assert_eq!(tasks.failed().await, "short");
        tasks.spawn_optional("broken", async { panic!("on purpose") });
        assert_eq!(tasks.failed().await, "broken");
        shutdown.cancel();
        tasks.join().await;
    }

    #[tokio::test(start_paused = true)]
    async fn an_end_after_shutdown_is_no_fault() {
        let (mut tasks, shutdown) = tasks();
        tasks.spawn_optional("done without", async {});
        let patience = std::time::Duration::from_secs(60);
        assert!(tokio::time::timeout(patience, tasks.failed()).await.is_err());
        shutdown.cancel();
        assert!(tokio::time::timeout(patience, tasks.failed()).await.is_err());
        tasks.join().await;
    }
}
