//! Turns of large transactions.
//!
//! openraft joins all waiting transactions into one write. When thirty large containers are removed at once, the
//! first transaction would be answered only after the last one is on the card, and most would count as unanswered by then.

use state::MAX_TRANSACTION;
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::timeout;

/// Bytes are counted in pieces of this size.
const PIECE: usize = 1 << 10;
/// Pieces that are under way at the same time: one transaction of the largest size, or many small ones.
const MAX_PIECES: usize = MAX_TRANSACTION / PIECE;
/// For earlier transactions to be committed. Without a majority few get here, as users' requests begin with a read.
const TURN_TIMEOUT: Duration = Duration::from_secs(30);

/// Turns of transactions, first come, first served.
pub(crate) struct Turns(Semaphore);

impl Default for Turns {
    fn default() -> Self {
        Self(Semaphore::new(MAX_PIECES))
    }
}

impl Turns {
    /// Waits until a transaction of so many bytes may be given to Raft. Its turn ends with what this returns. None if that takes too long.
    pub async fn take(&self, bytes: usize) -> Option<SemaphorePermit<'_>> {
        let pieces = (bytes / PIECE).clamp(1, MAX_PIECES);
        let turn = self.0.acquire_many(u32::try_from(pieces).unwrap_or(u32::MAX));
        timeout(TURN_TIMEOUT, turn).await.ok()?.ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;

    #[tokio::test]
    async fn large_transactions_take_turns_and_small_ones_go_together() {
        let turns = Turns::default();
        let small = [turns.take(100).await, turns.take(0).await];
        let mut large = Box::pin(turns.take(MAX_TRANSACTION));
        assert!(large.as_mut().now_or_never().is_none());
        drop(small);
        let large = large.await;
        assert!(large.is_some());
        assert!(turns.take(100).now_or_never().is_none());
    }
}
