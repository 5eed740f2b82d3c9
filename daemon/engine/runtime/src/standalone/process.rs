//! Starting and stopping a standalone container's process. Each operation runs to completion, even if the client disconnects.

use super::restart_policy::{RestartState, STEADY};
use crate::container::Container;
use crate::container_files;
use crate::engine::Engine;
use crate::errors::shell_exit_code;
use crate::exit_status::ExitStatus;
use crate::holds;
use crate::locks::ContainerLock;
use containerd_client::types::v1::Status as State;
use exec::{Controller as _, Error};
use fsutil::threads::run_blocking;
use model::{Task, Timestamp, container_id};
use std::path::PathBuf;
use std::sync::Arc;

/// The exit code of a process that was lost with its board's power, or with containerd (Docker's).
const LOST: i64 = 255;

/// A standalone container as it was wanted at a moment. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Process {
    engine: Arc<Engine>,
    pub task: Arc<Task>,
    pub lock: Arc<ContainerLock>,
}

fn disk(error: std::io::Error) -> Error {
    Error::Temporary(format!("saving a container's state: {error}"))
}

impl Process {
    pub fn of(engine: Arc<Engine>, task: Arc<Task>) -> Self {
        Self {
            lock: engine.locks.get(&container_id(&task.id)),
            engine,
            task,
        }
    }

    pub fn container(&self) -> Container {
        Container::new(self.engine.clone(), (*self.task).clone())
    }

    pub(super) fn standalone(&self) -> model::Standalone {
        self.task.origin.standalone.clone().unwrap_or_default()
    }

    pub(super) fn folder(&self) -> PathBuf {
        self.engine.folder(&container_id(&self.task.id))
    }

    /// Starts it for a user; nothing happens if it runs.
    ///
    /// # Errors
    /// [`Error`] if it can't be started. Then its restart policy does not apply.
    pub async fn start_by_user(self) -> Result<(), Error> {
        self.begin(RestartState::for_user).await
    }

    /// Starts it again, unless a user has stopped it meanwhile. If that fails, its restart policy applies. One that is held is tried again in any
    /// case.
    ///
    /// # Errors
    /// [`Error`] if it can't be started.
    pub async fn start_again(self) -> Result<(), Error> {
        self.begin(RestartState::again).await
    }

    pub(super) async fn save_task(&self) -> Result<(), Error> {
        let (folder, task) = (self.folder(), self.task.clone());
        run_blocking(move || container_files::update_task(&folder, &task))
            .await?
            .map_err(disk)
    }

    pub(super) async fn state(&self) -> Result<RestartState, Error> {
        let folder = self.folder();
        run_blocking(move || RestartState::find(&folder))
            .await?
            .map_err(disk)
    }

    pub(super) async fn save_state(&self, state: RestartState) -> Result<(), Error> {
        let folder = self.folder();
        run_blocking(move || state.save(&folder)).await?.map_err(disk)
    }

    async fn save_exit_status(&self, ended: ExitStatus) -> Result<(), Error> {
        let folder = self.folder();
        run_blocking(move || ended.save(&folder)).await?.map_err(disk)
    }

    /// Marks it as stopped by a user: its restart policy does not apply until a user starts it. False if it has no process that could be
    /// stopped.
    ///
    /// # Errors
    /// [`Error::Temporary`] if the disk can't be written.
    pub async fn stop_by_user(&self) -> Result<bool, Error> {
        let _lock = self.lock.lock().await;
        self.save_state(RestartState {
            stopped_by_user: true,
            ..self.state().await?
        })
        .await?;
        self.lock.notify_request();
        let process = self.container().process().await;
        // A process in an unknown state, as on a busy board, may be running: a signal will tell.
        Ok(!matches!(process, Ok(None | Some((State::Stopped, _)))))
    }

    /// Records the end of its process, if that has ended.
    ///
    /// # Errors
    /// [`Error::Temporary`] if containerd can't be asked.
    pub async fn record_exit(&self) -> Result<(), Error> {
        let _lock = self.lock.lock().await;
        self.reconcile().await.map(drop)
    }

    /// Starts the process with the state that `change` derives from the last one; a no-op if it is running, or `change` returns `None`.
    async fn begin(self, change: fn(RestartState) -> Option<RestartState>) -> Result<(), Error> {
        // The client may disconnect in the middle.
        let begun = tokio::spawn(async move {
            let lock = self.lock.lock().await;
            let begun = match (self.reconcile().await?, change(self.state().await?)) {
                (true, _) | (_, None) => Ok(()),
                (false, Some(state)) => Box::pin(self.start(state)).await,
            };
            drop(lock);
            self.lock.notify_request();
            begun
        });
        begun.await.map_err(|error| Error::Temporary(error.to_string()))?
    }

    /// Callers have the lock, and know that there is no process.
    async fn start(&self, state: RestartState) -> Result<(), Error> {
        let container = self.container();
        // On the first start everything is prepared, unless the container was changed since.
        let mut networks = self.task.spec.networks.iter().flatten();
        // The prepared spec may name an outdated address, or a container that was not running.
        let moves = networks.any(|network| network.endpoint.is_some());
        let again = state.started || self.standalone().edition > 0 || moves || container.joins_namespaces();
        let state = RestartState {
            started: true,
            ..state
        };
        self.save_state(state.clone()).await?;
        let started = async {
            container.can_join().await?;
            container.can_join_namespaces().await?;
            if again {
                self.engine.events.forget(container.id());
                self.engine.health.forget(container.id());
                Box::pin(container.make()).await?;
            }
            let folder = self.folder();
            // The note of a hold stays until there is a process.
            run_blocking(move || ExitStatus::forget(&folder))
                .await?
                .map_err(disk)?;
            container.run().await
        };
        let started = started.await;
        self.lock.set_running(started.is_ok());
        match &started {
            Ok(()) => container.forget_hold().await,
            Err(error) => {
                let ended = ExitStatus {
                    error: error.to_string(),
                    ..without_process(shell_exit_code(error.reason()).unwrap_or(128))
                };
                self.save_exit_status(ended).await?;
                self.save_state(state.failed()).await?;
            }
        }
        self.lock.notify_transition();
        started
    }

    /// Records an end that is not recorded yet; true if there is a process. Callers have the lock.
    async fn reconcile(&self) -> Result<bool, Error> {
        let container = self.container();
        let noted = container.exit_status().await?;
        match container.process().await? {
            Some((State::Running | State::Paused | State::Pausing, _)) => return Ok(true),
            // A start that the daemon's exit interrupted.
            Some((State::Created, _)) => container.delete_process().await?,
            Some(_) => {
                let ended = container.record_exit().await?;
                if noted.is_some() {
                    // The daemon exited before it had cleaned up.
                    container.clean_up().await?;
                }
                self.reset_restarts(&ended).await?;
            }
            None if noted.is_none() && self.state().await?.started => {
                container.clean_up().await?;
                self.save_exit_status(lost()).await?;
                container.publish(
                    "die",
                    &[("exitCode", LOST.to_string()), ("execDuration", "0".to_owned())],
                );
            }
            None => return Ok(false),
        }
        self.lock.set_running(false);
        self.lock.notify_transition();
        Ok(false)
    }

    /// Waits while there is a process; returns the exit status of the last one.
    pub(super) async fn wait_exit(&self) -> Result<ExitStatus, Error> {
        loop {
            let lock = self.lock.lock().await;
            let runs = self.reconcile().await?;
            if !runs {
                return Ok(self.container().exit_status().await?.unwrap_or_else(lost));
            }
            self.rejoin_default_network().await;
            drop(lock);
            let container = self.container();
            container.attach_logs()?;
            container.defer_end().await?;
            // Found by a new daemon, perhaps.
            self.lock.set_running(true);
            tokio::select! {
                exited = container.wait_exit() => exited?,
                () = container.watch_health() => {}
                () = container.network_restarted() => self.restart_with_network().await?,
            }
        }
    }

    /// Attaches a container that a new daemon finds running: daemons of earlier releases did not save that it is in the default network.
    /// Callers have the lock.
    async fn rejoin_default_network(&self) {
        let is_known = *self.lock.running().borrow();
        if !is_known
            && self.task.is_in_default_network()
            && let Err(error) = self.container().attach().await
        {
            tracing::warn!(%error, "attaching a running container to the default network failed");
        }
    }

    /// Starts it again, because the container whose network it shares has another one now. Unless a user stops it meanwhile.
    async fn restart_with_network(&self) -> Result<(), Error> {
        let folder = self.folder();
        run_blocking(move || holds::note(&folder)).await?.map_err(disk)?;
        {
            let _lock = self.lock.lock().await;
            self.container().shutdown().await?;
        }
        if let Err(error) = self.clone().start_again().await {
            tracing::warn!(%error, "restarting a container that shares a restarted container's network failed");
        }
        Ok(())
    }

    /// Resets the count of restarts of one that ran steadily.
    async fn reset_restarts(&self, ended: &ExitStatus) -> Result<(), Error> {
        let steadily = ended.lasted() >= STEADY;
        let state = self.state().await?;
        if !steadily || state.restarts_in_a_row == 0 {
            return Ok(());
        }
        self.save_state(RestartState {
            restarts_in_a_row: 0,
            ..state
        })
        .await
    }
}

fn lost() -> ExitStatus {
    without_process(LOST)
}

/// The exit status of a process that never ran, or was lost.
fn without_process(exit_code: i64) -> ExitStatus {
    ExitStatus {
        exit_code,
        out_of_memory: false,
        started: None,
        finished: Some(Timestamp::now()),
        error: String::new(),
    }
}
