//! Work on this board's volumes, on the blocking pool.

use crate::Backend;
use model::errdefs::Reason;
use server::Error;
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
    /// Runs work on volumes, which may block for as long as the card takes.
    pub async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(Volumes) -> Result<T, VolumeError> + Send + 'static,
    ) -> Result<T, Error> {
        let place = self.volume_requests.clone().acquire_owned().await;
        let volumes = self.runtime.volumes().clone();
        // The work outlives a cancelled caller, so the permit is held until the work ends.
        let work = move || {
            let done = work(volumes);
            drop(place);
            done
        };
        let done = tokio::task::spawn_blocking(work).await;
        done.map_err(Error::internal)?.map_err(refused)
    }
}
