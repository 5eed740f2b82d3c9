//! Errors as users get them, where the usual conversion of [`exec::Error`] does not fit.

use exec::Error;
use model::errdefs;

/// Converts an error in processing a user's input: a fatal error means that the input is invalid.
pub(crate) fn invalid(error: Error) -> errdefs::Error {
    match error {
        Error::Fatal(text) => errdefs::Error::Invalid(text),
        error => error.into(),
    }
}

/// Converts an error in getting an image from its registry.
pub(crate) fn unavailable(error: Error) -> errdefs::Error {
    match error {
        Error::Fatal(text) => errdefs::Error::NotFound(text),
        Error::Because(reason, text) => errdefs::Error::NotFound(text).because(reason),
        // Docker responds with 500 if a registry is unreachable.
        Error::Temporary(text) => errdefs::Error::Internal(text),
        error => error.into(),
    }
}
