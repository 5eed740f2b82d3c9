//! Runs the health checks of a container.

use super::Container;
use super::controller::result;
use crate::health::{Check, Haste, Health, with_age};
use crate::health_status::ended_probe;
use crate::probe;
use containerd_client::types::v1::Status as State;
use exec::{Controller as _, Error};
use model::errdefs::Reason;
use model::{LastMessage, TaskState, Timestamp};
use std::time::Duration;

/// The retry interval for reading a health check from the card.
const READ_INTERVAL: Duration = Duration::from_secs(5);

impl Container {
    /// Runs health checks until the container is healthy, or indefinitely if it was healthy already. An error ends the container.
    pub async fn check(&self, mut health: Health) -> Error {
        let until_well = !health.well;
        self.checked(&mut health, tokio::time::Instant::now(), until_well)
            .await
    }

    /// The same from a health that is known, of a container that has run since then.
    async fn checked(&self, health: &mut Health, begun: tokio::time::Instant, until_well: bool) -> Error {
        let mut last_error = LastMessage::default();
        let check = loop {
            match Check::find(self.folder()).await {
                Ok(Some(check)) => break check,
                Ok(None) => return std::future::pending().await,
                Err(error) if last_error.is_news(&error.to_string()) => {
                    tracing::warn!(container = %self.id, %error, "loading a container's health check failed, retrying");
                }
                Err(_) => {}
            }
            tokio::time::sleep(READ_INTERVAL).await;
        };
        self.engine.health.begin(&self.id, health.well);
        loop {
            tokio::time::sleep(health.pause(&check, begun.elapsed())).await;
            if self.engine.holds.is_held(&self.id) {
                continue;
            }

            let (start, pauses) = (Timestamp::now(), self.engine.pause_counts.get(&self.id));
            let (age, asked) = with_age(begun, self.run_check(&check)).await;
            // No command runs in a paused container. Asking only now saves a request for each check that passes.
            let has_passed = matches!(asked, Ok(probe::Answer { code: Some(0), .. }));
            if !has_passed
                && (matches!(self.process().await, Ok(Some((State::Paused, _))))
                    || self.engine.pause_counts.has_changed(&self.id, pauses))
            {
                continue;
            }

            let answer = match asked {
                Ok(answer) => answer,
                // The container has exited, or containerd is unavailable: the wait for its exit will notice.
                Err(Error::NotFound(_) | Error::Temporary(_) | Error::Cancelled) => continue,
                Err(error) => probe::Answer {
                    code: Some(126),
                    output: error.to_string(),
                },
            };
            let verdict = health.take(&check, &answer, age);
            let probe = ended_probe(&check, answer, start);
            let statuses = &self.engine.health;
            let status = statuses.add(&self.id, probe, health, verdict.is_err());
            if let Some(status) = status {
                self.publish(&format!("health_status: {status}"), &[]);
            }
            if let Err(reason) = verdict {
                self.engine.failing_images.note_failure(&self.task);
                return Error::Fatal(reason);
            }
            if health.well && until_well {
                return Error::Cancelled;
            }
        }
    }

    /// Checks its health for ever, and only records the results: a standalone container is not stopped for them.
    pub async fn watch_health(&self) {
        let (mut health, begun) = (Health::default(), tokio::time::Instant::now());
        loop {
            self.checked(&mut health, begun, false).await;
        }
    }

    /// Waits until a newly started container is healthy; without a check, it is healthy immediately.
    pub async fn wait_healthy(&self) -> Result<(), Error> {
        if Check::find(self.folder()).await?.is_none() {
            return Ok(());
        }

        // Only a task that is started again after a power cut is running already.
        let health = match self.task.status.state {
            TaskState::Running => Health::hasty(Haste::BOOT),
            _ => Health::default(),
        };
        loop {
            let ended = tokio::select! {
                ended = self.record_exit() => ended?,
                outcome = self.check(health) => return match outcome {
                    Error::Cancelled => Ok(()),
                    unhealthy => self.stop_unhealthy(unhealthy).await,
                },
            };
            // A volume may move while its program is still starting.
            if !self.engine.holds.wait(&self.id).await {
                // A setup service often has the image of its server, with the server's health check.
                if self.task.may_finish() {
                    return self.final_result(result(&ended)).await;
                }
                return result(&ended).and(Err(Error::Fatal(
                    "the container exited before it became healthy".to_owned(),
                )));
            }
            Box::pin(self.start_again()).await?;
        }
    }

    /// Stops an unhealthy container gracefully, and keeps the failed check as the reason.
    pub async fn stop_unhealthy(&self, unhealthy: Error) -> Result<(), Error> {
        self.shutdown().await?;
        Err(Error::Exit {
            code: self.exit_status().await?.map_or(137, |ended| ended.exit_code),
            cause: Some((Reason::Unhealthy, unhealthy.to_string())),
        })
    }
}
