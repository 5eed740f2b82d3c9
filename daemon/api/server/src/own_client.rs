//! Requests of Bramble's own programs, which read more than Docker's clients do.

use axum::http::{HeaderMap, header};

/// The host that the command `bramble` names. Other boards, and this one itself, name none.
const HOST: &str = "bramble";

/// True of a request with these headers if a program of Bramble's sent it, of any release.
pub fn is_own_client(headers: &HeaderMap) -> bool {
    headers.get(header::HOST).is_none_or(|host| host == HOST)
}
