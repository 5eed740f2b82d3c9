//! Work on this board's volumes, on the blocking pool.

use model::errdefs::Reason;
use server::Error;
use std::sync::Arc;
use tokio::sync::Semaphore;
use volumes::{VolumeError, Volumes};

/// The most work on volumes that runs at once, so that other parts of the daemon get to the card.
const MAX_CONCURRENT: usize = 4;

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

/// Async code's access to the board's volumes. Clones share one limit of concurrent work.
#[derive(Clone)]
pub struct VolumeAccess {
    volumes: Volumes,
    permits: Arc<Semaphore>,
}

impl VolumeAccess {
    pub(crate) fn new(volumes: Volumes) -> Self {
        Self {
            volumes,
            permits: Arc::new(Semaphore::new(MAX_CONCURRENT)),
        }
    }

    /// The volumes, for their functions that don't block.
    pub(crate) fn direct(&self) -> &Volumes {
        &self.volumes
    }

    /// Runs work on volumes, which may block for as long as the card takes.
    pub async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(Volumes) -> Result<T, VolumeError> + Send + 'static,
    ) -> Result<T, Error> {
        let permit = self.permits.clone().acquire_owned().await;
        let volumes = self.volumes.clone();

        // The work outlives a cancelled caller, so the permit is held until the work ends.
        let work = move || {
            let done = work(volumes);
            drop(permit);
            done
        };
        let done = tokio::task::spawn_blocking(work).await;
        done.map_err(Error::internal)?.map_err(refused)
    }
}
