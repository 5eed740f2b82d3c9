//! This board.

use crate::Error;
use crate::backend::Backend;
use async_trait::async_trait;
use containers::volumes::NewVolume;
use containers::{Board, BoardContainer, BoardImage, images};
use exec::local::Action;
use model::{LocalContainer, LocalState, Volume, WaitCondition};
use std::sync::Arc;

/// This board.
pub(super) struct LocalBoard(pub Arc<dyn Backend>);

fn no_such(id: &str) -> Error {
    Error::NotFound(format!("No such container: {id}"))
}

impl LocalBoard {
    async fn find(&self, id: &str) -> Result<LocalContainer, Error> {
        self.0.runtime().container(id).await?.ok_or_else(|| no_such(id))
    }
}

#[async_trait]
impl Board for LocalBoard {
    async fn container(&self, id: &str, edition: u64) -> Result<BoardContainer, Error> {
        let container = self.0.runtime().container_since(id, edition).await?;
        let container = container.ok_or_else(|| no_such(id))?;
        let standalone = container.task.origin.standalone.as_ref();
        Ok(BoardContainer {
            state: container.state,
            edition: standalone.map_or(0, |standalone| standalone.edition),
            refused_limits: container.refused_limits,
            mounts: container.mounts,
        })
    }

    async fn written_bytes(&self, id: &str) -> Result<u64, Error> {
        let container = self.find(id).await?;
        let sizes = self.0.runtime().sizes(&[&container]).await?;
        Ok(sizes.first().map_or(0, |(written, _)| *written))
    }

    async fn kill(&self, id: &str) -> Result<(), Error> {
        let container = self.find(id).await?;
        if container.state == LocalState::Paused {
            self.0.runtime().act(&container, Action::Unpause).await?;
        }
        self.0
            .runtime()
            .act(&container, Action::Kill(String::new()))
            .await
    }

    async fn wait_removed(&self, id: &str) -> Result<(), Error> {
        let ended = self
            .0
            .runtime()
            .wait_for_exit(&self.find(id).await?, WaitCondition::Removed)
            .await;
        ended.map(drop)
    }

    async fn image(&self, name: &str) -> Result<BoardImage, Error> {
        let image = images::find(self.0.runtime().images().await?, name)?;
        Ok(BoardImage::new(&image, name))
    }

    async fn volumes(&self) -> Result<Vec<Volume>, Error> {
        self.0.volumes().list().await
    }

    async fn create_volume(&self, volume: NewVolume) -> Result<Volume, Error> {
        self.0.volumes().create(volume).await
    }

    async fn remove_volume(&self, name: &str, force: bool) -> Result<(), Error> {
        self.0.volumes().remove(name, force).await
    }
}
