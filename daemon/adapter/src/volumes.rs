//! This board's volumes.

use crate::Adapter;
use async_trait::async_trait;
use containers::volumes::NewVolume;
use controllers::NOT_A_MANAGER;
use model::{REPLICATED, Volume};
use server::Error;
use server::backend::volumes::VolumeFilter;

#[async_trait]
impl server::backend::volumes::Volumes for Adapter {
    async fn list(&self) -> Result<Vec<Volume>, Error> {
        self.backend
            .volumes
            .on_disk(|volumes| Ok(volumes.list_with_lost()))
            .await
    }

    async fn usage(&self) -> Result<Vec<Volume>, Error> {
        let turn = self.measuring.clone().acquire_owned().await;
        self.backend
            .volumes
            .on_disk(move |volumes| {
                let usage = volumes.usage();
                drop(turn);
                Ok(usage)
            })
            .await
    }

    async fn create(&self, new: NewVolume) -> Result<Volume, Error> {
        if new.driver == REPLICATED && self.backend.cluster.is_worker() {
            return Err(Error::Unavailable(NOT_A_MANAGER.to_owned()));
        }
        if !matches!(new.driver.as_str(), "" | "local") {
            return Err(Error::NotFound(format!(
                "error looking up volume plugin {0}: plugin {0:?} not found on a board outside of a cluster",
                new.driver
            )));
        }
        let new = volumes::NewVolume {
            name: new.name,
            labels: new.labels,
            options: new.options,
        };
        self.backend.volumes.on_disk(|volumes| volumes.create(new)).await
    }

    async fn try_share(&self, source: model::ShareSource) -> model::ShareTrial {
        self.backend.runtime.volumes().try_share(source).await
    }

    async fn remove(&self, name: &str, force: bool) -> Result<(), Error> {
        let name = name.to_owned();
        self.backend
            .volumes
            .on_disk(move |volumes| volumes.remove(&name, force))
            .await
    }

    async fn prune(&self, filter: VolumeFilter) -> Result<(Vec<String>, i64), Error> {
        self.backend
            .volumes
            .on_disk(move |volumes| volumes.prune(filter))
            .await
    }
}
