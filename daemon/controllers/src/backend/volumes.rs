//! This board's volumes.

use super::leader::NOT_A_MANAGER;
use crate::Backend;
use async_trait::async_trait;
use containers::volumes::NewVolume;
use model::errdefs::Reason;
use model::{REPLICATED, Volume};
use server::Error;
use server::backend::volumes::VolumeFilter;
use volumes::{VolumeError, Volumes};

fn refused(error: VolumeError) -> Error {
    let text = error.to_string();
    match error {
        VolumeError::Invalid(_) => Error::Invalid(text),
        VolumeError::NotFound(_) => Error::NotFound(text),
        VolumeError::InUse { .. } => Error::Conflict(text).because(Reason::VolumeInUse),
        VolumeError::MayBeInUse { .. } => Error::Conflict(text),
        VolumeError::Failed(_) => Error::Internal(text),
    }
}

impl Backend {
    /// They work on files, which takes as long as a card takes.
    pub(crate) async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(Volumes) -> Result<T, VolumeError> + Send + 'static,
    ) -> Result<T, Error> {
        let place = self.volume_requests.clone().acquire_owned().await;
        let volumes = self.runtime.volumes().clone();
        // It goes on when whoever asked is gone, and takes its place until then.
        let work = move || {
            let done = work(volumes);
            drop(place);
            done
        };
        let done = tokio::task::spawn_blocking(work).await;
        done.map_err(Error::internal)?.map_err(refused)
    }
}

#[async_trait]
impl server::backend::volumes::Volumes for Backend {
    async fn list(&self) -> Result<Vec<Volume>, Error> {
        self.on_disk(|volumes| Ok(volumes.list())).await
    }

    async fn usage(&self) -> Result<Vec<Volume>, Error> {
        let turn = self.measuring.clone().acquire_owned().await;
        self.on_disk(move |volumes| {
            let usage = volumes.usage();
            drop(turn);
            Ok(usage)
        })
        .await
    }

    async fn create(&self, new: NewVolume) -> Result<Volume, Error> {
        if new.driver == REPLICATED && self.is_worker() {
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
        self.on_disk(|volumes| volumes.create(new)).await
    }

    async fn remove(&self, name: &str, force: bool) -> Result<(), Error> {
        let name = name.to_owned();
        self.on_disk(move |volumes| volumes.remove(&name, force)).await
    }

    async fn prune(&self, filter: VolumeFilter) -> Result<(Vec<String>, i64), Error> {
        self.on_disk(move |volumes| volumes.prune(filter)).await
    }
}
