//! The board itself, as the Engine API needs it.

use crate::Error;
use async_trait::async_trait;

/// This board as a piece of hardware.
#[async_trait]
pub trait Hardware: Send + Sync {
    /// Lets its LED blink for half a minute, so that somebody finds it among others.
    fn blink(&self);
    /// Restarts it.
    async fn restart(&self) -> Result<(), Error>;
}
