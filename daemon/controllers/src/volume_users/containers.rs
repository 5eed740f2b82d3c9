//! The effects on containers that transfers and backups need. The runtime implements them, and so does a fake
//! for tests.

use async_trait::async_trait;
use exec::local::ContainerList as _;
use model::LocalContainer;
use runtime::Local;
use server::Error;
use std::time::Duration;

/// A board's containers.
#[async_trait]
pub(crate) trait Containers: Send + Sync {
    /// All containers, or at least those with a process.
    async fn list(&self) -> Result<Vec<LocalContainer>, Error>;

    /// Stops a container's process gracefully, while its task counts as running.
    async fn hold(&self, container: &LocalContainer) -> Result<Held, Error>;

    /// Pauses or resumes a container. [`Error::Conflict`] if its process has ended.
    async fn set_paused(&self, container: &LocalContainer, is_paused: bool) -> Result<(), Error>;

    /// Runs a shell command in a container.
    async fn run_line(&self, container: &LocalContainer, line: &str, timeout: Duration)
    -> Result<(), String>;
}

/// A container that [`Containers::hold`] has stopped.
pub(crate) type Held = Box<dyn Hold>;

/// The end of a hold.
#[async_trait]
pub(crate) trait Hold: Send {
    /// Ends the hold, and starts the process again if `restart` is true.
    async fn release(self: Box<Self>, restart: bool);
}

#[async_trait]
impl Containers for Local {
    async fn list(&self) -> Result<Vec<LocalContainer>, Error> {
        // Volumes must be able to leave a board whose containerd is broken.
        if self.runs_nothing().await {
            return Ok(Vec::new());
        }
        self.containers().await
    }

    async fn hold(&self, container: &LocalContainer) -> Result<Held, Error> {
        Ok(Box::new(Box::pin(Local::hold(self, container)).await?))
    }

    async fn set_paused(&self, container: &LocalContainer, is_paused: bool) -> Result<(), Error> {
        self.pause(container, is_paused).await
    }

    async fn run_line(
        &self,
        container: &LocalContainer,
        line: &str,
        timeout: Duration,
    ) -> Result<(), String> {
        Local::run_line(self, container, line, timeout).await
    }
}

#[async_trait]
impl Hold for runtime::Held {
    async fn release(self: Box<Self>, restart: bool) {
        runtime::Held::release(*self, restart).await;
    }
}
