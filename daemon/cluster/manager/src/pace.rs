//! The pace of the leader's loops that every change wakes.

use std::time::Duration;

/// Work may also take long because the processors were busy with something else.
const MAX_REST: Duration = Duration::from_millis(250);

/// Rests `times` as long as a loop has worked, so that a busy leader takes fewer and larger steps.
pub(crate) async fn rest(worked: Duration, times: u32) {
    tokio::time::sleep(worked.saturating_mul(times).min(MAX_REST)).await;
}
