//! The limit of containers that are started at the same moment.

use std::sync::Arc;
use std::thread::available_parallelism;
use std::time::Duration;
use tokio::sync::Semaphore;
use tokio::task::AbortHandle;

/// For each processor: a start also waits for the card.
const PER_PROCESSOR: usize = 2;

/// A start that takes longer, as its disk hangs perhaps, holds up no others.
const LONGEST: Duration = Duration::from_secs(10);

/// After a power cut all containers of a board start. They are no sooner there if they do so at once, and meanwhile a manager would
/// get no processor time to open its store and to vote.
pub(crate) struct Starts(Arc<Semaphore>);

/// The turn of one start, until it is dropped.
pub(crate) struct Turn(AbortHandle);

impl Default for Starts {
    fn default() -> Self {
        Starts::of(available_parallelism().map_or(1, usize::from) * PER_PROCESSOR)
    }
}

impl Starts {
    fn of(most: usize) -> Self {
        Starts(Arc::new(Semaphore::new(most)))
    }

    /// Waits until so many others have started that one more may.
    pub async fn turn(&self) -> Turn {
        let permit = Arc::clone(&self.0).acquire_owned().await;
        let held = tokio::spawn(async move {
            tokio::time::sleep(LONGEST).await;
            drop(permit);
        });
        Turn(held.abort_handle())
    }
}

impl Drop for Turn {
    fn drop(&mut self) {
        self.0.abort();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;

    #[tokio::test(start_paused = true)]
    async fn a_start_waits_for_others_but_not_for_one_that_hangs() {
        let starts = Starts::of(2);
        let (first, hangs) = (starts.turn().await, starts.turn().await);
        assert!(starts.turn().now_or_never().is_none());
        drop(first);
        let second = starts.turn().await;
        assert!(starts.turn().now_or_never().is_none());
        starts.turn().await;
        drop((second, hangs));
    }
}
