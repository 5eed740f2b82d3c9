//! Errors as users see them.

use exec::Error;
use model::errdefs;

/// The error of something that a user asked for.
pub(crate) fn failed(error: Error) -> errdefs::Error {
    match error {
        Error::NotFound(text) => errdefs::Error::NotFound(text),
        error => errdefs::Error::Internal(error.to_string()),
    }
}

/// The error of something that a user sent: what will not pass is wrong with that.
pub(crate) fn invalid(error: Error) -> errdefs::Error {
    match error {
        Error::Fatal(text) => errdefs::Error::Invalid(text),
        error => failed(error),
    }
}

/// The error of an image that can't be had from its registry.
pub(crate) fn unavailable(error: Error) -> errdefs::Error {
    match error {
        Error::Fatal(text) => errdefs::Error::NotFound(text),
        Error::Because(reason, text) => errdefs::Error::NotFound(text).because(reason),
        error => failed(error),
    }
}
