//! This board's volumes.

use crate::Error;
use async_trait::async_trait;
use containers::volumes::NewVolume;
use model::Volume;

/// True of volumes that are to be removed.
pub type VolumeFilter = Box<dyn Fn(&Volume) -> bool + Send>;

/// This board's volumes.
#[async_trait]
pub trait Volumes: Send + Sync {
    /// All volumes.
    async fn list(&self) -> Result<Vec<Volume>, Error>;
    /// All volumes with their sizes and reference counts (`docker system df`). Walks every file.
    async fn usage(&self) -> Result<Vec<Volume>, Error>;
    /// Creates a volume, or returns the existing one.
    async fn create(&self, new: NewVolume) -> Result<Volume, Error>;
    /// Mounts a share for a moment.
    async fn try_share(&self, source: model::ShareSource) -> model::ShareTrial;

    /// Removes an unused volume. With `force`, a missing volume is no error.
    async fn remove(&self, name: &str, force: bool) -> Result<(), Error>;
    /// Removes the unused volumes that match, and returns their names and the bytes freed.
    async fn prune(&self, filter: VolumeFilter) -> Result<(Vec<String>, i64), Error>;
}
