//! Requests that only the leader can answer.
//!
//! While managers elect another leader, a request waits for it instead of failing, if asking again can't do anything twice: it did not
//! reach a leader yet, it may be repeated by what HTTP says of its method, or it creates an object with a name ([`creations`]).

use crate::backend::{Place, Unanswered};
use crate::http::HttpError;
use crate::http::body::{self, stream};
use crate::refusal::refused;
use crate::roles::Client;
use crate::state::ApiState;
use crate::{Error, creations, leader};
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use std::time::Duration;
use tokio::time::Instant;

/// The time that a request waits for a leader that answers: an election takes about two seconds, and a busy cluster may need a second one.
const TIMEOUT: Duration = Duration::from_secs(10);
/// Between two tries.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Lets the leader answer what only it can.
pub async fn forward_to_leader(State(state): State<ApiState>, request: Request, next: Next) -> Response {
    if leader::is_asked(&request) {
        return leader::answer(&state, request, next).await;
    }
    let place = state.backend.place().await;
    let leads = place == Place::Here;
    match place {
        Place::Here if !creations::is_one(&request) => next.run(request).await,
        Place::Nobody(error) => refused(request, &error).await,
        Place::Here | Place::Elsewhere => {
            let (parts, body) = request.into_parts();
            match body::read(&parts.headers, body).await {
                Ok(body) => ask_leaders(&state, leads, Request::from_parts(parts, body), next).await,
                Err(error) => HttpError(error).into_response(),
            }
        }
    }
}

/// Lets the leader answer if there is one.
pub async fn forward_if_led(State(state): State<ApiState>, request: Request, next: Next) -> Response {
    match state.backend.place().await {
        Place::Nobody(_) if !leader::is_asked(&request) => next.run(request).await,
        _ => forward_to_leader(State(state), request, next).await,
    }
}

/// Asks one leader after the other, as far as that is safe; `leads`: this board is the first.
async fn ask_leaders(state: &ApiState, leads: bool, mut request: Request<Bytes>, next: Next) -> Response {
    let creates = creations::prepare(&mut request);
    if leads {
        let answer = next.clone().run(request.clone().map(Body::from)).await;
        let is_unavailable = answer.status() == StatusCode::SERVICE_UNAVAILABLE;
        if !(creates && is_unavailable && state.backend.place().await == Place::Elsewhere) {
            return answer;
        }
    }
    let method = request.method().clone();
    let mut marked = request.clone();
    Client::of(&request).mark(marked.headers_mut());
    let ask = || leader::ask(&*state.backend, marked.clone());
    let (answer, may_be_done) = until_answered(state, creates || method.is_idempotent(), ask).await;
    let answer = match answer {
        Ok(Some(answer)) => answer.map(stream).into_response(),
        Ok(None) => next.run(request.map(Body::from)).await,
        Err(error) => HttpError(error).into_response(),
    };
    match leads || may_be_done {
        true => after_others(answer, &method),
        false => answer,
    }
}

/// Asks whoever leads until one answers, for as long as that is safe; `repeatable`: a request may take effect twice. The answer, or none
/// if this board leads by now; and true if an earlier try may have had an effect.
pub async fn until_answered<T, F: Future<Output = Result<T, Unanswered>>>(
    state: &ApiState,
    repeatable: bool,
    ask: impl Fn() -> F,
) -> (Result<Option<T>, Error>, bool) {
    until_one_answers(|| state.backend.place(), repeatable, ask).await
}

/// The same as [`until_answered`], with `place` to find out who leads.
pub(crate) async fn until_one_answers<T, P, F>(
    place: impl Fn() -> P,
    repeatable: bool,
    ask: impl Fn() -> F,
) -> (Result<Option<T>, Error>, bool)
where
    P: Future<Output = Place>,
    F: Future<Output = Result<T, Unanswered>>,
{
    let until = Instant::now() + TIMEOUT;
    let mut may_be_done = false;
    loop {
        let failed = match ask().await {
            Ok(answer) => return (Ok(Some(answer)), may_be_done),
            Err(failed) => failed,
        };
        may_be_done |= !failed.untouched;
        if !(failed.untouched || repeatable) || Instant::now() >= until {
            return (Err(failed.error), may_be_done);
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
        match place().await {
            Place::Here => return (Ok(None), may_be_done),
            Place::Nobody(error) => return (Err(error), may_be_done),
            Place::Elsewhere => {}
        }
    }
}

/// Corrects the last answer for the client: an earlier try may have had an effect.
pub(crate) fn after_others(answer: Response, method: &Method) -> Response {
    match answer.status() {
        // It is gone, as was asked.
        StatusCode::NOT_FOUND if method == Method::DELETE => StatusCode::NO_CONTENT.into_response(),
        // What was asked for may be there: a leader of an earlier release gave it an id of its own, or nobody leads who could tell.
        StatusCode::CONFLICT | StatusCode::SERVICE_UNAVAILABLE if method == Method::POST => {
            HttpError(Unanswered::outcome_unknown().error).into_response()
        }
        _ => answer,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_earlier_try_may_be_what_stands_in_the_way() {
        for (method, last, told) in [
            (Method::DELETE, 404, 204),
            (Method::DELETE, 409, 409),
            (Method::GET, 404, 404),
            (Method::POST, 201, 201),
            (Method::POST, 409, 503),
        ] {
            let last = StatusCode::from_u16(last).unwrap().into_response();
            assert_eq!(after_others(last, &method).status(), told, "{method}");
        }
    }
}
