//! Retries of a step that must succeed eventually.

use model::{Backoff, LastMessage};
use std::fmt::Display;

/// A backoff that logs each distinct error once.
pub(crate) struct Retries {
    backoff: Backoff,
    last_error: LastMessage,
}

impl Retries {
    pub fn new(backoff: Backoff) -> Self {
        Self {
            backoff,
            last_error: LastMessage::default(),
        }
    }

    /// Waits after a failed attempt.
    pub async fn pause(&mut self, what: &str, error: &impl Display) {
        if self.last_error.is_news(&error.to_string()) {
            tracing::warn!(%error, "{what} failed, retrying");
        }
        tokio::time::sleep(self.backoff.advance()).await;
    }
}
