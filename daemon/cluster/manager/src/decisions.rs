//! Optimistic commits: a decision is made on a view of the store, and retried on conflict.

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
    /// Commits the transaction that `decide` derives from `view`, and on conflict retries with the latest view. `sizes` limits users'
    /// requests.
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
                // The view now includes the conflicting change.
                Err(CommitError::Conflict(_)) if attempts < ATTEMPTS => view = self.store.view(),
                Err(error) => return Err(not_committed(error)),
            }
        }
    }
}
