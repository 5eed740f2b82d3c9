//! Actions on containers: start, stop, kill, pause. A task's container that ends is replaced by its service's policy.

use super::LocalContainers;
use super::find::of_task;
use crate::{Error, is_live};
use exec::local::Action;
use model::{LocalContainer, LocalState};
use std::time::Duration;

impl LocalContainers {
    /// Does something to a container, also if whoever asked for it goes away meanwhile: one that was asked to end is killed in the end.
    ///
    /// # Errors
    /// Those of the runtime.
    pub async fn act(&self, container: LocalContainer, action: Action) -> Result<(), Error> {
        let runtime = self.runtime.clone();
        let done = tokio::spawn(async move { runtime.act(&container, action).await });
        done.await.map_err(Error::internal)?
    }

    /// Sends a signal to a container that lives; SIGKILL if `signal` is empty.
    ///
    /// # Errors
    /// 404 if there is none, 409 if nothing runs in it.
    pub async fn kill(&self, id: &str, signal: String) -> Result<(), Error> {
        let container = self.find(id).await?;
        let outcome = match is_live(container.state) {
            false => Err(Error::Conflict(format!(
                "container {} is not running",
                container.id
            ))),
            true => self.act(container, Action::Kill(signal)).await,
        };
        match outcome {
            Err(Error::Conflict(text)) => {
                Err(Error::Conflict(format!("cannot kill container: {id}: {text}")))
            }
            outcome => outcome,
        }
    }

    /// Ends a container; false if nothing runs in it.
    ///
    /// # Errors
    /// 404 if there is none.
    pub async fn stop(&self, id: &str, signal: String, grace: Option<Duration>) -> Result<bool, Error> {
        let container = self.find(id).await?;
        if !is_live(container.state) {
            return Ok(false);
        }
        self.act(container, Action::Stop { signal, grace }).await?;
        Ok(true)
    }

    /// Starts a standalone container; false if it runs.
    ///
    /// # Errors
    /// 404 if there is none, 409 if it is paused or a task's.
    pub async fn start(&self, id: &str) -> Result<bool, Error> {
        let container = self.find(id).await?;
        match container.state {
            LocalState::Running => Ok(false),
            LocalState::Paused => Err(Error::Conflict(
                "cannot start a paused container, try unpause instead".to_owned(),
            )),
            _ if container.task.is_standalone() => {
                self.act(container, Action::Start).await?;
                Ok(true)
            }
            _ => Err(of_task(&container, "started")),
        }
    }

    /// Ends a container and starts it again. In place of a task's, its service's policy starts another.
    ///
    /// # Errors
    /// 404 if there is none, 409 if it is a task's that has ended.
    pub async fn restart(&self, id: &str, signal: String, grace: Option<Duration>) -> Result<(), Error> {
        let container = self.find(id).await?;
        let action = match container.task.is_standalone() {
            true => Action::Restart { signal, grace },
            false if !is_live(container.state) => return Err(of_task(&container, "started")),
            false => Action::Stop { signal, grace },
        };
        self.act(container, action).await
    }
}
