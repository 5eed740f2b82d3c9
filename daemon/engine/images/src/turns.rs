//! Turns of boards at registries: the leader's board gives them out, so that each layer comes from its registry once.
//!
//! Nothing of it lasts: after another leader was elected, two boards may fetch the same for once.

use crate::neighbours::Turn;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::{Arc, Weak};
use tokio::sync::Mutex as AsyncMutex;

/// Turns that are taken or waited for, by the digest of the content.
#[derive(Default)]
pub(crate) struct Turns(Mutex<HashMap<String, Weak<AsyncMutex<()>>>>);

impl Turns {
    /// Waits until nobody else has the turn for this content.
    pub async fn take(&self, digest: &str) -> Turn {
        let turn = self.of(digest);
        Box::new(turn.lock_owned().await)
    }

    fn of(&self, digest: &str) -> Arc<AsyncMutex<()>> {
        let mut all = self.0.lock();
        all.retain(|_, turn| turn.strong_count() > 0);
        if let Some(turn) = all.get(digest).and_then(Weak::upgrade) {
            return turn;
        }
        let turn = Arc::default();
        all.insert(digest.to_owned(), Arc::downgrade(&turn));
        turn
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt as _;

    #[tokio::test]
    async fn one_board_at_a_time_asks_for_the_same() {
        let turns = Turns::default();
        let first = turns.take("a").await;
        assert!(turns.take("a").now_or_never().is_none());
        assert!(turns.take("b").now_or_never().is_some());
        drop(first);
        assert!(turns.take("a").now_or_never().is_some());
        assert_eq!(turns.0.lock().len(), 1);
    }
}
