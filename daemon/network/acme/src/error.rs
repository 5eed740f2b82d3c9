//! The error of an order.

use std::fmt;
use std::time::Duration;

/// The longest message, in characters: it quotes servers, and is stored.
const MAX_MESSAGE: usize = 400;

/// A step of an order has failed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Error {
    /// One line for the owner, without secrets.
    pub message: String,
    /// The delay that the server demands before the next order.
    pub retry_after: Duration,
    /// True if the server no longer accepts the account.
    pub is_account_lost: bool,
}

impl Error {
    /// An error with this message, shortened to one line.
    pub fn new(message: impl fmt::Display) -> Self {
        let message = message.to_string().replace(char::is_control, " ");
        Self {
            message: message.trim().chars().take(MAX_MESSAGE).collect(),
            ..Self::default()
        }
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Error {}
