//! The steps of a task, as [`exec::Controller`] has them.

use super::Container;
use crate::exit_status::ExitStatus;
use crate::logs::LogLimits;
use crate::oci;
use crate::sleep::Marker;
use async_trait::async_trait;
use containerd_client::types::v1::Status as State;
use exec::{Controller, Error, HostPort, Observation};
use model::errdefs::Reason;
use model::{ContainerStatus, PortConfig, PortStatus, PublishMode, Task, TaskState};
use std::time::Duration;

/// The timeout for a killed process to exit.
const KILL_TIMEOUT: Duration = Duration::from_secs(10);

/// The marker in a container's folder that [`Container::note_stop`] writes.
const STOPPED: &str = "stopped-by-user";

impl Container {
    async fn end_gracefully(&self) -> Result<(), Error> {
        let state = match self.process().await? {
            None => return self.clean_up().await,
            // It was killed or exited by itself, not stopped.
            Some((State::Stopped, _)) => return self.finish().await,
            Some((state, _)) => state,
        };
        let signal = self.signal().await;
        self.publish("kill", &[("signal", signal.to_string())]);
        self.kill(signal, false).await?;
        // A paused process only gets the signal once it is resumed.
        if state == State::Paused
            && let Err(status) = self.resume().await
        {
            tracing::debug!(
                error = status.message(),
                "a paused container that is to end can't go on"
            );
        }
        match tokio::time::timeout(self.grace(), self.wait_exit()).await {
            Ok(ended) => {
                ended?;
                self.finish().await?;
            }
            Err(_) => self.terminate().await?,
        }
        self.publish("stop", &[]);
        Ok(())
    }

    /// Kills all processes, and waits for the first process to exit.
    pub(super) async fn kill_and_wait(&self) -> Result<(), Error> {
        self.kill(9, true).await?;
        let ended = self
            .engine
            .volumes
            .exit_despite_shares(&self.id, KILL_TIMEOUT, self.wait_exit());
        match Box::pin(ended).await {
            Some(ended) => ended,
            None => {
                self.hang_watch().note();
                Err(Error::Temporary(
                    "a killed process has not exited yet: waiting for the kernel".to_owned(),
                ))
            }
        }
    }

    pub(super) async fn wait_for_valid_data(&self) {
        if let Some(container) = self.spec() {
            Box::pin(self.engine.volumes.wait_before_start(&self.id, container)).await;
        }
    }

    /// Records that a user ends the process of a task whose exit with 0 would be final.
    pub async fn note_stop(&self) {
        if self.task.may_finish()
            && let Err(error) = tokio::fs::write(self.folder().join(STOPPED), "").await
        {
            tracing::warn!(container = %self.id, %error, "recording the stop of a task failed");
        }
    }

    /// A server that `docker stop` or `docker restart` has ended exits with 0 too, but has not finished its work.
    pub(super) async fn final_result(&self, outcome: Result<(), Error>) -> Result<(), Error> {
        outcome?;
        if self.task.may_finish()
            && tokio::fs::try_exists(self.folder().join(STOPPED))
                .await
                .unwrap_or(false)
        {
            return Err(Error::Fatal("a user has stopped the container".to_owned()));
        }
        Ok(())
    }
}

#[async_trait]
impl Controller for Container {
    async fn update(&self, _: &Task) -> Result<(), Error> {
        // Of the fields that a manager may change, the agent handles all but the addresses.
        if self.is_asleep() || self.process().await?.is_some() {
            self.attach().await?;
            self.keep_addresses().await?;
        }
        Ok(())
    }

    async fn prepare(&self) -> Result<(), Error> {
        check(&self.task)?;
        // In a box, as every task holds this future.
        let task = Box::new(self.expanded()?);
        if let Some(container) = &task.spec.container_spec {
            self.engine.volumes.wait_while_held(container).await;
        }
        // This is the largest future of this crate.
        Box::pin(self.make()).await
    }

    fn progress(&self) -> Option<String> {
        let container = self.task.spec.container_spec.as_ref()?;
        let image = self.engine.images.progress(container.image.as_deref()?);
        let of_volumes = image.or_else(|| self.engine.volumes.progress(container));
        of_volumes.or_else(|| self.engine.volumes.share_wait(container))
    }

    fn lacks_share(&self) -> bool {
        let wait = self
            .spec()
            .and_then(|container| self.engine.volumes.share_wait(container));
        wait.is_some() && wait == self.progress()
    }

    fn lacks_data(&self) -> bool {
        self.spec()
            .is_some_and(|container| self.engine.volumes.lacks_data(container))
    }

    fn download(&self) -> Option<model::Download> {
        let image = self.task.spec.container_spec.as_ref()?.image.as_deref()?;
        let (current, total) = self.engine.images.pulled_bytes(image)?;
        Some(model::Download { current, total })
    }

    async fn start(&self) -> Result<(), Error> {
        match self.process().await? {
            // A crash interrupted the start: its leftovers are in the way.
            Some((State::Created, _)) => self.delete_process().await?,
            // It has run: a job must not do its work twice.
            Some((State::Stopped, _)) => return result(&self.record_exit().await?),
            Some(_) => {
                self.attach_logs()?;
                return self.wait_healthy().await;
            }
            None => {}
        }
        if let Some(ended) = self.exit_status().await? {
            return result(&ended);
        }
        if Box::pin(self.start_asleep()).await? {
            return Ok(());
        }
        self.wake_app().await;
        self.wait_for_valid_data().await;
        self.run().await?;
        self.wait_healthy().await
    }

    async fn wait(&self) -> Result<(), Error> {
        loop {
            if self.is_asleep() {
                Box::pin(self.sleep_and_wake()).await?;
            }
            let mut has_process = false;
            if self.exit_status().await?.is_none() {
                match self.process().await? {
                    // An interrupted start after a hold: a process that never ran has no exit status.
                    Some((State::Created, _)) => self.delete_process().await?,
                    Some((state, _)) => {
                        has_process = state != State::Stopped;
                        self.attach_logs()?;
                    }
                    None => {}
                }
            }
            let ended = tokio::select! {
                ended = self.record_exit() => ended,
                () = self.sleep_ordered(), if has_process => continue,
                unhealthy = self.check(crate::health::Health::well()) => return self.stop_unhealthy(unhealthy).await,
                () = Box::pin(self.network_restarted()), if self.task.origin.network_of.is_some() => {
                    self.end_gracefully().await?;
                    return Err(Error::Fatal("the service whose network it shares was restarted".to_owned()));
                }
            };
            let outcome = match ended {
                Ok(ended) => result(&ended),
                // A failed start after a hold also leaves neither a process nor an exit status.
                Err(Error::NotFound(_)) => {
                    // Whatever is left of its network is freed all the same.
                    self.clean_up().await?;
                    Err(Error::Fatal(
                        "the container is gone: its shim has ended, it was removed externally, or the board lost power"
                            .to_owned(),
                    ))
                }
                Err(error) => return Err(error),
            };
            if !(self.engine.holds.wait(&self.id).await || self.was_held().await?) {
                return self.final_result(outcome).await;
            }
            self.start_again().await?;
            self.wait_healthy().await?;
        }
    }

    async fn shutdown(&self) -> Result<(), Error> {
        self.end_sleep().await?;
        self.end_gracefully().await?;
        // An ended task takes no part in a hold, and the holder would wait for it.
        if !self.task.is_standalone() {
            self.engine.holds.forget(&self.id);
            if self.was_held().await? {
                self.forget_hold().await;
            }
        }
        Ok(())
    }

    async fn terminate(&self) -> Result<(), Error> {
        self.end_sleep().await?;
        if self.engine.recovery.runs_nothing().await {
            return self.clean_up().await;
        }
        // It is killed also if its state is not known.
        if matches!(
            self.process().await,
            Ok(Some((State::Running | State::Paused, _)))
        ) {
            self.publish("kill", &[("signal", "9".to_owned())]);
        }
        self.kill_and_wait().await?;
        self.finish().await
    }

    fn prepare_removal(&self, task: &Task) {
        if let TaskState::Complete | TaskState::Failed | TaskState::Rejected = task.status.state {
            self.ended_at.get_or_init(|| task.status.timestamp);
        }
    }

    async fn remove(&self) -> Result<(), Error> {
        self.remove_all().await
    }

    async fn reset(&self) -> Result<(), Error> {
        self.remove_damaged().await
    }

    async fn observe(&self) -> Result<Observation, Error> {
        let ended = self.exit_status().await?;
        let process = self.process().await?;
        let ports = self.host_ports();
        let shown = |port: HostPort| PortConfig {
            protocol: Some(port.protocol),
            target_port: port.target,
            published_port: Some(port.published),
            publish_mode: Some(PublishMode::Host),
            name: None,
            host_ip: None,
            following: port.following,
        };
        // Also covers a wake that is under way or will be retried: the agent does not ask again afterwards.
        let will_wake = ended.is_none()
            && self.engine.sleep.phase(&self.id).is_some()
            && Marker::Gated.is_set(&self.run_folder());
        let without_process = if will_wake {
            ContainerStatus::SLEEPING_PID
        } else {
            0
        };
        let running = self.is_asleep() || matches!(process, Some((State::Running | State::Paused, _)));
        Ok(Observation {
            container: Some(ContainerStatus {
                container_id: Some(self.id.clone()),
                pid: process.map_or(without_process, |(_, pid)| pid.into()),
                exit_code: ended.as_ref().map_or(0, |ended| ended.exit_code),
            }),
            running,
            started: running || ended.is_some(),
            ports: running.then_some(PortStatus {
                ports: Some(ports.into_iter().map(shown).collect()),
            }),
        })
    }
}

/// Checks a task before anything is made for it.
fn check(task: &Task) -> Result<(), Error> {
    oci::check(task)?;
    let limits = LogLimits::of(task.spec.log_driver.as_ref());
    limits.map(drop).map_err(Error::Fatal)
}

/// Converts an exit status to the outcome of the task.
pub(crate) fn result(ended: &ExitStatus) -> Result<(), Error> {
    match ended.exit_code {
        0 => Ok(()),
        code => Err(Error::Exit {
            code,
            cause: ended
                .out_of_memory
                .then(|| (Reason::OutOfMemory, "out of memory".to_owned())),
        }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::{ContainerSpec, Driver};

    #[test]
    fn a_log_that_cannot_be_written_is_refused_before_anything_is_made() {
        let mut task = Task::default();
        task.spec.container_spec = Some(ContainerSpec::default());
        assert!(check(&task).is_ok());
        task.spec.log_driver = Some(Driver {
            name: Some("sylog".to_owned()),
            options: None,
        });
        assert!(matches!(check(&task), Err(Error::Fatal(text)) if text.contains("sylog")));
    }
}
