//! Starting, stopping and pausing containers. When a task's container stops, the managers' policy decides what follows; a standalone
//! container is also started here, and stays in the state that users leave it in.

use super::Local;
use crate::container::Container;
use crate::errors::not_running;
use crate::sleep::Marker;
use crate::standalone::Process;
use containerd_client::services::v1::{PauseTaskRequest, ResizePtyRequest};
use exec::local::LocalEvents as _;
use fsutil::threads::run_blocking;
use model::errdefs::Error;
use model::{LocalContainer, LocalState, WaitCondition};
use std::sync::Arc;
use std::time::Duration;

/// The timeout for a killed process to exit.
const KILL_TIMEOUT: Duration = Duration::from_secs(10);
const SIGKILL: u32 = 9;

impl Local {
    /// Sends a signal: a name or a number. After SIGKILL it waits for the exit, as Docker does: clients remove the container next.
    ///
    /// # Errors
    /// [`Error::Invalid`] for an invalid signal, [`Error::Conflict`] if the container is not running.
    pub async fn kill(&self, container: &LocalContainer, signal: &str) -> Result<(), Error> {
        let number = if signal.is_empty() {
            Some(SIGKILL)
        } else {
            model::signal(signal)
        };
        let is_misspelt = signal
            .strip_prefix("SIG")
            .is_some_and(|rest| rest.parse::<u32>().is_ok());
        let number = number.filter(|number| (1..=64).contains(number) && !is_misspelt);
        let number = number.ok_or_else(|| Error::Invalid(format!("invalid signal: {signal}")))?;
        let own = Container::from_local(&self.engine, container);
        let ends = number == SIGKILL || number == own.signal().await;
        if ends {
            own.note_stop().await;
        }
        if ends && let Some(process) = self.standalone(container) {
            process.stop_by_user().await?;
        }
        if container.state == LocalState::Restarting {
            // No process runs that could get the signal. If it was to end the container, nothing is started again.
            return Ok(());
        }
        let _awake = match ends {
            true => Box::pin(own.prepare_stop()).await?,
            false => Box::pin(own.keep_awake()).await?,
        };
        self.publish_event(container, "kill", &[("signal", number.to_string())]);
        match self.send(container, number).await {
            Err(Error::Conflict(_)) if ends && container.is_asleep => return Ok(()),
            sent => sent?,
        }
        if ends {
            self.thaw(container).await;
        }
        if number == SIGKILL {
            let ended = self.exit_code(container, WaitCondition::NotRunning);
            match killed(&self.engine.volumes, container, ended).await {
                // A container that is removed at its exit can't be waited for any more.
                Err(_) if !self.is_there(&container.id).await? => {}
                ended => drop(ended?),
            }
        }
        Ok(())
    }

    /// Resumes a paused container, so that its processes receive the stop signal.
    async fn thaw(&self, container: &LocalContainer) {
        if container.state == LocalState::Paused
            && let Err(error) = self.pause(container, false).await
        {
            tracing::debug!(container = %container.id, %error, "a paused container that is to end can't go on");
        }
    }

    pub(super) fn standalone(&self, container: &LocalContainer) -> Option<Process> {
        let task = || Arc::new(container.task.clone());
        container
            .task
            .is_standalone()
            .then(|| Process::of(self.engine.clone(), task()))
    }

    /// Starts a standalone container; nothing happens if it runs.
    ///
    /// # Errors
    /// [`Error::Invalid`] if it can't be started.
    pub async fn start(&self, container: &LocalContainer) -> Result<(), Error> {
        let Some(process) = self.standalone(container) else {
            return Err(Error::Conflict(format!(
                "container {} belongs to a service",
                container.id
            )));
        };
        let mut refusal = None;
        if !matches!(container.state, LocalState::Running | LocalState::Paused) {
            let joined = process.container().can_join().await;
            let joined = joined.map_err(|error| Error::Conflict(error.to_string()));
            // The client of `--rm` waits for the removal, which follows only a start that has failed.
            if !container
                .task
                .origin
                .standalone
                .as_ref()
                .is_some_and(|standalone| standalone.auto_remove)
            {
                joined.clone()?;
            }
            let shared = process.container().can_join_namespaces().await;
            refusal = joined.and(shared.map_err(Error::from)).err();
        }
        let started = process.start_by_user().await;
        started.map_err(|error| {
            refusal.unwrap_or_else(|| match error {
                // Docker responds with 500 if, for example, a port is taken.
                exec::Error::Temporary(text) => Error::Internal(text),
                error => Error::Invalid(error.to_string()).because(error.reason()),
            })
        })
    }

    /// Restarts a standalone container's process. The container is kept in between, regardless of what should follow its exit.
    ///
    /// # Errors
    /// As for [`Self::stop`] and [`Self::start`].
    pub async fn restart(
        &self,
        container: &LocalContainer,
        signal: &str,
        grace: Option<Duration>,
    ) -> Result<(), Error> {
        let _restarting = self.standalone(container).map(|process| process.lock.restart());
        self.stop(container, signal, grace).await?;
        self.start(container).await?;
        self.publish_event(container, "restart", &[]);
        Ok(())
    }

    async fn send(&self, container: &LocalContainer, signal: u32) -> Result<(), Error> {
        let sent = self.engine.client.kill(&container.id, "", signal, false).await;
        sent.map_err(not_running(&container.id))
    }

    /// Sends a signal after which a container's process is to end; false if there is none any more.
    pub(super) async fn ask_to_end(&self, container: &LocalContainer, signal: u32) -> Result<bool, Error> {
        self.publish_event(container, "kill", &[("signal", signal.to_string())]);
        match self.send(container, signal).await {
            Ok(()) => {
                self.thaw(container).await;
                Ok(true)
            }
            Err(Error::Conflict(_)) => Ok(false),
            Err(error) => Err(error),
        }
    }

    /// Waits for the end of a process that was asked to end, and kills it if that takes longer than `grace`.
    pub(super) async fn kill_after<T>(
        &self,
        grace: Duration,
        container: &LocalContainer,
        ended: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        tokio::pin!(ended);
        if let Ok(ended) = tokio::time::timeout(grace, &mut ended).await {
            return ended;
        }
        self.ask_to_end(container, SIGKILL).await?;
        killed(&self.engine.volumes, container, ended).await
    }

    /// Asks it to end and kills it after a while: the service's grace period unless `grace` says another one.
    ///
    /// # Errors
    /// If it can't be ended.
    pub async fn stop(
        &self,
        container: &LocalContainer,
        signal: &str,
        grace: Option<Duration>,
    ) -> Result<(), Error> {
        let own = Container::from_local(&self.engine, container);
        let signal = match signal {
            "" => own.signal().await,
            name => model::signal(name).ok_or_else(|| Error::Invalid(format!("invalid signal: {name}")))?,
        };
        let process = self.standalone(container);
        let mut container = container;
        let running;
        if let Some(process) = &process {
            if !process.stop_by_user().await? {
                return Ok(());
            }
            if container.state != LocalState::Paused {
                // It may have been about to start when it was looked at.
                running = LocalContainer {
                    state: LocalState::Running,
                    ..container.clone()
                };
                container = &running;
            }
        }
        own.note_stop().await;
        let _awake = Box::pin(own.prepare_stop()).await?;
        if !self.ask_to_end(container, signal).await? {
            return Ok(());
        }
        let grace = grace.unwrap_or_else(|| own.grace());
        let ended = self.exit_code(container, WaitCondition::NotRunning);
        self.kill_after(grace, container, ended).await?;
        if let Some(process) = process {
            // The next `docker inspect` is to show its exit code.
            process.record_exit().await?;
        }
        self.publish_event(container, "stop", &[]);
        Ok(())
    }

    /// Pauses or resumes all its processes. A container paused for a backup stays paused afterwards if a user pauses it too.
    /// A sleeping container does not wake while it is paused.
    ///
    /// # Errors
    /// [`Error::Conflict`] if it does not run, or is so already.
    pub async fn pause(&self, container: &LocalContainer, frozen: bool) -> Result<(), Error> {
        let id = &container.id;
        let own = Container::from_local(&self.engine, container);
        let _lock = self.engine.sleep.lock(id).await;
        let _change = self.engine.pause_counts.begin(id);
        // A process that is about to be stopped could still write.
        if own.is_asleep() {
            Box::pin(own.stop_for_sleep()).await?;
        }
        let run = self.engine.run_folder(id);
        match (container.state, frozen) {
            (LocalState::Running, true) => {
                if own.is_asleep() {
                    Marker::Paused.set(&run)?;
                } else {
                    let request = PauseTaskRequest {
                        container_id: id.clone(),
                    };
                    let paused = self.engine.client.tasks().pause(request).await;
                    if paused.is_err() {
                        // runc gives up on a process that waits for a file server, but leaves the others frozen.
                        let group = crate::oci::control_group(&container.task, id);
                        run_blocking(move || crate::cgroup::thaw(&group)).await.ok();
                    }
                    paused.map_err(not_running(id))?;
                }
                self.engine
                    .sleep
                    .change_member(id, |member| member.is_paused = true);
                self.publish_event(container, "pause", &[]);
            }
            (LocalState::Paused, false) if own.is_asleep() => {
                Marker::Paused.clear(&run)?;
                own.note_resumed().await;
            }
            (LocalState::Paused, false) => own.resume().await.map_err(not_running(id))?,
            (LocalState::Paused, true) => {
                if !own.forget_backup().await {
                    return Err(Error::Conflict(format!("container {id} is already paused")));
                }
            }
            (LocalState::Running, false) => {
                return Err(Error::Conflict(format!("container {id} is not paused")));
            }
            _ => return Err(Error::Conflict(format!("container {id} is not running"))),
        }
        Ok(())
    }

    /// Gives its terminal another size.
    ///
    /// # Errors
    /// [`Error::Conflict`] if it does not run.
    pub async fn resize(
        &self,
        container: &LocalContainer,
        exec: &str,
        height: u32,
        width: u32,
    ) -> Result<(), Error> {
        let request = ResizePtyRequest {
            container_id: container.id.clone(),
            exec_id: exec.to_owned(),
            width,
            height,
        };
        let resized = self.engine.client.tasks().resize_pty(request).await;
        resized.map_err(not_running(&container.id))?;
        // As with Docker, a command's terminal has no such event.
        if exec.is_empty() {
            let size = [("height", height.to_string()), ("width", width.to_string())];
            self.publish_event(container, "resize", &size);
        }
        Ok(())
    }
}

/// Waits for the end of a process that was sent SIGKILL.
async fn killed<T>(
    volumes: &volumes::Volumes,
    container: &LocalContainer,
    ended: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let ended = Box::pin(volumes.exit_despite_shares(&container.id, KILL_TIMEOUT, ended)).await;
    let name = container.task.name();
    ended.ok_or_else(|| Error::Internal(format!("container {name} did not exit after SIGKILL")))?
}
