//! Images of containers.

use super::LocalContainers;
use crate::Error;
use exec::local::{Action, Commit};
use model::{LocalContainer, LocalState};

impl LocalContainers {
    /// Makes an image of a container, which is paused meanwhile if `pauses`: files that are half written would stay so in the image. The
    /// image's id.
    ///
    /// # Errors
    /// Those of the runtime.
    pub async fn commit(
        &self,
        container: LocalContainer,
        commit: Commit,
        pauses: bool,
    ) -> Result<String, Error> {
        let pauses = pauses && container.state == LocalState::Running;
        let runtime = self.runtime.clone();
        // Done to its end, also if whoever asked goes away: the container would stay paused.
        let made = tokio::spawn(async move {
            let is_paused = pauses && took_effect(runtime.act(&container, Action::Pause).await)?;
            let made = runtime.commit(&container, commit).await;
            if is_paused {
                let paused = LocalContainer {
                    state: LocalState::Paused,
                    ..container
                };
                took_effect(runtime.act(&paused, Action::Unpause).await)?;
            }
            made
        });
        made.await.map_err(Error::internal)?
    }
}

/// False if the container's process has ended meanwhile, which is no reason for a commit to fail.
fn took_effect(action: Result<(), Error>) -> Result<bool, Error> {
    match action {
        Ok(()) => Ok(true),
        Err(Error::Conflict(_)) => Ok(false),
        Err(error) => Err(error),
    }
}
