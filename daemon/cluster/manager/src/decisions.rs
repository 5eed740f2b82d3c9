//! Decisions on a view of the store, committed. While others are faster, they are made again.

use crate::ManagerContext;
use controlapi::size_limits::Sizes;
use model::errdefs::Error;
use state::{Transaction, View};
use store::CommitError;
use tokio::sync::Mutex;

/// Attempts while the store changes under a decision.
const ATTEMPTS: usize = 16;

/// The refusal of what could not be committed.
pub(crate) fn not_committed(error: CommitError) -> Error {
    match error {
        CommitError::Conflict(_) => Error::Unavailable("too many concurrent changes: try again".to_owned()),
        error @ CommitError::TooLarge(_) => Error::Invalid(error.to_string()),
        error => no_quorum(&error),
    }
}

/// The refusal while the store does not answer.
pub(crate) fn no_quorum(error: &dyn std::fmt::Display) -> Error {
    Error::Unavailable(format!(
        "The swarm does not have a leader: {error}. It's possible that too few managers are online. Make sure more \
         than half of the managers are online (running tasks keep running meanwhile)."
    ))
}

impl ManagerContext {
    /// Commits the transaction that `decide` makes of `view`; while others are faster, the one that it makes of the newest view. `sizes` limit
    /// what users ask for.
    ///
    /// # Errors
    /// [`Error`] of `decide`, by the sizes, or since it could not be committed.
    pub(crate) async fn commit_decided<T>(
        &self,
        mut view: View,
        sizes: Option<&Mutex<Sizes>>,
        mut decide: impl FnMut(&View) -> Result<(Transaction, T), Error>,
    ) -> Result<T, Error> {
        let mut attempts = 0;
        loop {
            let (transaction, value) = decide(&view)?;
            if transaction.is_empty() {
                return Ok(value);
            }
            if let Some(sizes) = sizes {
                sizes.lock().await.check(&view, &transaction)?;
            }
            attempts += 1;
            match self.store.commit(transaction).await {
                Ok(_) => return Ok(value),
                // By now the view has what was faster.
                Err(CommitError::Conflict(_)) if attempts < ATTEMPTS => view = self.store.view(),
                Err(error) => return Err(not_committed(error)),
            }
        }
    }
}
