//! The board itself, as the Engine API needs it.

use crate::Error;
use async_trait::async_trait;

/// This board as a piece of hardware.
#[async_trait]
pub trait Hardware: Send + Sync {
    /// Blinks the LED for 30 seconds, to identify the board.
    fn blink(&self);
    /// Reboots the board.
    async fn restart(&self) -> Result<(), Error>;
}
