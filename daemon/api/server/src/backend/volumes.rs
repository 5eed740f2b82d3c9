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
    /// All of them.
    async fn list(&self) -> Result<Vec<Volume>, Error>;
    /// All of them with what they take and how many containers use them (`docker system df`): takes as long as there are files.
    async fn usage(&self) -> Result<Vec<Volume>, Error>;
    /// Makes one, or finds it.
    async fn create(&self, new: NewVolume) -> Result<Volume, Error>;
    /// Removes one that nobody uses; `force`: one that is not there is gone already.
    async fn remove(&self, name: &str, force: bool) -> Result<(), Error>;
    /// Removes volumes that fit and that nobody uses: their names, and the bytes that they took.
    async fn prune(&self, filter: VolumeFilter) -> Result<(Vec<String>, i64), Error>;
}
