//! Another board, reached by calls to its node.

use crate::Error;
use crate::backend::Backend;
use crate::peers::{Call, PeerClient, Target, calls};
use async_trait::async_trait;
use containers::volumes::NewVolume;
use containers::{Board, BoardContainer, BoardImage};
use model::{Node, Volume};
use std::sync::Arc;

/// Another board.
pub(super) struct RemoteBoard {
    pub backend: Arc<dyn Backend>,
    pub node: Node,
}

impl RemoteBoard {
    async fn call<T>(&self, call: Call<T>) -> Result<T, Error> {
        PeerClient(&*self.backend)
            .call(Target::Node(&self.node), call)
            .await
    }
}

#[async_trait]
impl Board for RemoteBoard {
    async fn container(&self, id: &str, edition: u64) -> Result<BoardContainer, Error> {
        self.call(calls::container_status(id, edition)).await
    }

    async fn written_bytes(&self, id: &str) -> Result<u64, Error> {
        let size = self.call(calls::container_size(id)).await?;
        Ok(size.size_rw.unwrap_or_default())
    }

    async fn kill(&self, id: &str) -> Result<(), Error> {
        self.call(calls::kill_container(id)).await
    }

    async fn wait_removed(&self, id: &str) -> Result<(), Error> {
        self.call(calls::wait_until_removed(id)).await.map(drop)
    }

    async fn image(&self, name: &str) -> Result<BoardImage, Error> {
        self.call(calls::image(name)).await
    }

    async fn volumes(&self) -> Result<Vec<Volume>, Error> {
        Ok(self.call(calls::volumes()).await?.volumes)
    }

    async fn create_volume(&self, volume: NewVolume) -> Result<Volume, Error> {
        self.call(calls::create_volume(&volume)).await
    }

    async fn remove_volume(&self, name: &str, force: bool) -> Result<(), Error> {
        self.call(calls::remove_volume(name, force)).await
    }
}
