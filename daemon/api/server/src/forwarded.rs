//! Requests that another board has forwarded.

use axum::extract::Request;

/// Marks a request that another board has forwarded: it is for this very board, or for the leader that this one is.
#[derive(Clone, Copy, Debug)]
pub struct Forwarded;

impl Forwarded {
    /// True of such a request.
    pub fn is(request: &Request) -> bool {
        request.extensions().get::<Self>().is_some()
    }
}
