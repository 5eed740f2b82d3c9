//! Tries of something that has to succeed, however long that takes.

use model::LastMessage;
use std::fmt::Display;
use std::time::Duration;

/// The pauses between such tries, each twice as long as the one before.
pub(crate) struct Retries {
    pause: Duration,
    longest: Duration,
    last_error: LastMessage,
}

impl Retries {
    /// `pauses`: the first and the longest.
    pub fn new(pauses: (Duration, Duration)) -> Self {
        Self {
            pause: pauses.0,
            longest: pauses.1,
            last_error: LastMessage::default(),
        }
    }

    /// Waits after a try that failed. Logs its error, if the last one was another.
    pub async fn pause(&mut self, what: &str, error: &impl Display) {
        if self.last_error.is_news(&error.to_string()) {
            tracing::warn!(%error, "{what} failed, retrying");
        }
        tokio::time::sleep(self.pause).await;
        self.pause = (self.pause * 2).min(self.longest);
    }
}
