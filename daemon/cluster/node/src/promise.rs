//! The promise of a board that is in no cluster: at most one other may found one with it.

use discovery::founding::{self, Promise};
use parking_lot::Mutex;
use tokio::time::Instant;

/// The board that this one has promised to let found a cluster. In memory only: a board that restarts has not founded anything,
/// and promises are short.
#[derive(Default)]
pub struct FoundingPromise(Mutex<Option<(String, Instant)>>);

impl FoundingPromise {
    /// The promise, while it lasts.
    pub(crate) fn held(&self) -> Option<Promise> {
        let held = self.0.lock().clone();
        let promise = held.map(|(board, at)| Promise {
            board,
            age: at.elapsed(),
        });
        promise.filter(|promise| promise.age < founding::PROMISE_LIFETIME)
    }

    /// Promises this board to `board`.
    ///
    /// # Errors
    /// The other board that it is promised to.
    pub(crate) fn give(&self, board: &str) -> Result<(), String> {
        founding::grant(board, self.held().as_ref())?;
        *self.0.lock() = Some((board.to_owned(), Instant::now()));
        Ok(())
    }

    /// Forgets a promise to `board`: nothing came of it.
    pub(crate) fn take_back(&self, board: &str) {
        self.0.lock().take_if(|(held, _)| held == board);
    }
}
