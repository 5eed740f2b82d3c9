//! Requests of one board to another that it takes for the leader.
//!
//! A board that does not lead, or not any more, passes nothing on. It says so, and the board that the client asked finds the next leader. What
//! an earlier leader passed on after it had hung could take effect long after the client had its answer: `docker service rm web` removed the
//! service that was made anew since.

use crate::Error;
use crate::backend::{Backend, Place, Stream, Unanswered};
use crate::forwarded::Forwarded;
use crate::refusal::refused;
use crate::state::ApiState;
use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode};
use axum::middleware::Next;
use axum::response::Response;
use bytes::Bytes;

/// Set on requests of boards that ask the next leader themselves. Those of earlier releases leave that to the one before it.
const ASKS_AGAIN: &str = "bramble-asks-again";
/// Set on the answer of a board that does not lead, with the effect that the request may have had.
const DOES_NOT_LEAD: &str = "bramble-does-not-lead";
const NO_EFFECT: &str = "none";
const EFFECT_UNKNOWN: &str = "unknown";

fn does_not_lead() -> Error {
    Error::Unavailable("the board that led does not lead any more: try again in a moment".to_owned())
}

/// Asks the leader, and nobody else.
///
/// # Errors
/// [`Unanswered`], also if the board that was asked does not lead.
pub(crate) async fn ask(
    backend: &dyn Backend,
    mut request: http::Request<Bytes>,
) -> Result<http::Response<Stream<Bytes>>, Unanswered> {
    let headers = request.headers_mut();
    headers.insert(ASKS_AGAIN, HeaderValue::from_static("1"));
    let answer = backend.ask_leader(request).await?;
    match answer.headers().get(DOES_NOT_LEAD).map(HeaderValue::as_bytes) {
        None => Ok(answer),
        Some(effect) if effect == NO_EFFECT.as_bytes() => Err(Unanswered::untouched(does_not_lead())),
        Some(_) => Err(Unanswered::outcome_unknown()),
    }
}

/// True if another board has sent the request, and asks the next leader itself if this one does not lead.
pub fn is_asked(request: &Request) -> bool {
    Forwarded::is(request) && request.headers().contains_key(ASKS_AGAIN)
}

/// Answers a request of which [`is_asked`] is true. If this board does not lead, the answer says so.
pub(crate) async fn answer(state: &ApiState, request: Request, next: Next) -> Response {
    let is_safe = request.method().is_safe();
    let (led, mut answer) = match state.backend.place().await {
        Place::Here => (true, next.run(request).await),
        Place::Elsewhere => (false, refused(request, &does_not_lead()).await),
        Place::Nobody(error) => (false, refused(request, &error).await),
    };
    let is_unavailable = answer.status() == StatusCode::SERVICE_UNAVAILABLE;
    if !led || (is_unavailable && state.backend.place().await != Place::Here) {
        let effect = if led && !is_safe {
            EFFECT_UNKNOWN
        } else {
            NO_EFFECT
        };
        let headers = answer.headers_mut();
        headers.insert(DOES_NOT_LEAD, HeaderValue::from_static(effect));
    }
    answer
}
