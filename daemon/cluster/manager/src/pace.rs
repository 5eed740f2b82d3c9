//! The pace of the leader's loops that every change wakes.

use std::time::Duration;
use tokio::time::Instant;

/// Work may also take long because the processors were busy with something else.
const MAX_REST: Duration = Duration::from_millis(250);

/// A loop's rest after its work, so that a busy leader takes fewer and larger steps.
pub(crate) struct Rest(Instant);

impl Rest {
    /// A rest from now on, `times` as long as the loop has worked.
    pub fn after(worked: Duration, times: u32) -> Self {
        Self(Instant::now() + worked.saturating_mul(times).min(MAX_REST))
    }

    /// Waits for what is left of it. A loop first waits for its next change, so an idle loop sets no timer.
    pub async fn finish(self) {
        if Instant::now() < self.0 {
            tokio::time::sleep_until(self.0).await;
        }
    }
}
