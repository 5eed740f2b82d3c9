//! Errors of other crates as those that the Engine API answers with.

use controlapi::Refusal;
use server::Error;

/// An error of the managers, in the words of Swarm.
pub(super) fn refused(refusal: Refusal) -> Error {
    let text = refusal.to_string();
    match refusal {
        Refusal::NotFound(_) => Error::NotFound(text),
        Refusal::Invalid(_) | Refusal::Precondition(_) => Error::Invalid(text),
        Refusal::Exists(_) | Refusal::Conflict(_) => Error::Conflict(text),
        Refusal::Forbidden(_) => Error::Forbidden(text),
        Refusal::Unimplemented(_) => Error::Unimplemented(text),
        Refusal::Unavailable(_) => Error::Unavailable(text),
        Refusal::OutOfSequence | Refusal::Internal(_) => Error::Internal(text),
    }
}

/// An error of the managers about a standalone container, in the words of Docker's engine.
pub(super) fn engine_error(refusal: Refusal) -> Error {
    match refusal {
        Refusal::Invalid(text) | Refusal::Precondition(text) => Error::Invalid(text),
        Refusal::Exists(text) => Error::Conflict(text),
        Refusal::Unimplemented(text) => Error::Unimplemented(text),
        refusal => refused(refusal),
    }
}
