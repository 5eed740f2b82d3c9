//! A client of other boards' Engine API: boards ask each other what their users could ask.

use crate::backend::{Backend, Place, Stream, Unanswered};
use crate::forward::{after_others, until_one_answers};
use crate::http::body::{incoming, stream, whole};
use crate::http::{parse_uri, read_list};
use crate::roles::Client;
use crate::{Error, leader};
use axum::http::{HeaderValue, Method, Request, Response, header};
use bytes::Bytes;
use futures::future::join_all;
use model::errdefs::REASON_HEADER;
use model::{Node, NodeState};
use serde::de::DeserializeOwned;
use std::time::Duration;
use tokio::time::timeout;

/// Longest answer that is read whole, in bytes.
const MAX_ANSWER: usize = 16 << 20;

/// Asks another board, with a body in JSON or an empty one.
///
/// # Errors
/// Also that of the board's answer.
pub async fn ask(
    backend: &dyn Backend,
    node: &Node,
    method: &str,
    path: &str,
    content: Bytes,
) -> Result<Response<Stream<Bytes>>, Error> {
    let content: Stream<Bytes> = Box::pin(futures::stream::once(async move { Ok(content) }));
    let request = request(method, path, content)?;
    succeeded(backend.ask_node(node, request).await?).await
}

/// Asks another board for something in JSON.
///
/// # Errors
/// Also that of the board's answer.
pub async fn get<T: DeserializeOwned>(backend: &dyn Backend, node: &Node, path: &str) -> Result<T, Error> {
    read(ask(backend, node, "GET", path, Bytes::new()).await?).await
}

/// Asks another board for a list in JSON of at most so many bytes.
///
/// # Errors
/// Also that of the board's answer.
pub async fn get_list<T: DeserializeOwned>(
    backend: &dyn Backend,
    node: &Node,
    path: &str,
    most: usize,
) -> Result<Vec<T>, Error> {
    let answer = ask(backend, node, "GET", path, Bytes::new()).await?;
    read_list(answer.into_body(), most).await
}

/// Asks all other boards that are up for something in JSON, with an empty body. Each has this time for its answer.
pub async fn ask_others<T: DeserializeOwned>(
    backend: &dyn Backend,
    method: &str,
    path: &str,
    limit: Duration,
) -> Vec<(Node, Result<T, Error>)> {
    ask_those(backend, |_| true, method, path, limit).await
}

/// The same, but only the boards that `is_asked` is true of.
pub async fn ask_those<T: DeserializeOwned>(
    backend: &dyn Backend,
    is_asked: impl Fn(&Node) -> bool,
    method: &str,
    path: &str,
    limit: Duration,
) -> Vec<(Node, Result<T, Error>)> {
    let mut others = backend.members().await.unwrap_or_default();
    others.retain(|node| !backend.is_me(node) && node.status.state != NodeState::Down && is_asked(node));
    let asked = others.into_iter().map(|node| async move {
        let answer = async { read(ask(backend, &node, method, path, Bytes::new()).await?).await };
        let answer = timeout(limit, answer).await;
        let answer = answer.unwrap_or_else(|_| {
            let board = &node.description.hostname;
            Err(Error::Unavailable(format!("{board} does not answer")))
        });
        (node, answer)
    });
    join_all(asked).await
}

/// Has the leader change something; `here` does it if that is this board, also if it was elected only after another one was asked.
///
/// # Errors
/// Also that of the leader's answer; 503 if nobody leads.
pub async fn change_at_leader<F: Future<Output = Result<(), Error>>>(
    backend: &dyn Backend,
    method: &str,
    path: &str,
    content: Bytes,
    here: impl FnOnce() -> F,
) -> Result<(), Error> {
    match backend.place().await {
        Place::Here => return here().await,
        Place::Nobody(error) => return Err(error),
        Place::Elsewhere => {}
    }
    if ask_leader(backend, method, path, content).await?.is_some() {
        return Ok(());
    }
    match here().await {
        // The leader before may have removed it.
        Err(Error::NotFound(_)) if method == "DELETE" => Ok(()),
        changed => changed,
    }
}

/// Asks the leader, with a body in JSON or an empty one. While managers elect another one, this waits for it, as far as that is safe. None if
/// this board leads by then.
///
/// # Errors
/// Also that of the leader's answer.
pub async fn ask_leader(
    backend: &dyn Backend,
    method: &str,
    path: &str,
    content: Bytes,
) -> Result<Option<Response<Stream<Bytes>>>, Error> {
    let request = request(method, path, content)?;
    let ask = || leader::ask(backend, request.clone());
    ask_leaders(request.method(), || backend.place(), ask).await
}

/// Asks one leader after the other; none if this board leads by then.
async fn ask_leaders<P, F>(
    method: &Method,
    place: impl Fn() -> P,
    ask: impl Fn() -> F,
) -> Result<Option<Response<Stream<Bytes>>>, Error>
where
    P: Future<Output = Place>,
    F: Future<Output = Result<Response<Stream<Bytes>>, Unanswered>>,
{
    let (answer, may_be_done) = until_one_answers(place, method.is_idempotent(), ask).await;
    let Some(answer) = answer? else {
        return Ok(None);
    };
    let answer = match may_be_done {
        true => after_others(answer.map(stream), method).map(incoming),
        false => answer,
    };
    succeeded(answer).await.map(Some)
}

/// Reads an answer in JSON.
///
/// # Errors
/// If it breaks off, or is something else.
pub async fn read<T: DeserializeOwned>(answer: Response<Stream<Bytes>>) -> Result<T, Error> {
    let content = whole(answer.into_body(), MAX_ANSWER).await?;
    serde_json::from_slice(&content).map_err(|error| Error::Internal(error.to_string()))
}

/// Has another board answer a client's request, at a path of its own.
///
/// # Errors
/// If the board does not answer; its own errors are answers.
pub async fn pass(
    backend: &dyn Backend,
    node: &Node,
    request: axum::extract::Request,
    path: &str,
) -> Result<axum::response::Response, Error> {
    let (parts, body) = request.into_parts();
    let mut passed = Request::new(incoming(body));
    *passed.method_mut() = parts.method.clone();
    *passed.uri_mut() = parse_uri(path)?;
    for name in [header::CONTENT_LENGTH, header::CONTENT_TYPE, header::RANGE] {
        if let Some(value) = parts.headers.get(&name) {
            passed.headers_mut().insert(name, value.clone());
        }
    }
    let client = Client::of(&Request::from_parts(parts, ()));
    client.mark(passed.headers_mut());
    Ok(backend.ask_node(node, passed).await?.map(stream))
}

fn request<B>(method: &str, path: &str, content: B) -> Result<Request<B>, Error> {
    let request = Request::builder().method(method).uri(path).body(content);
    let mut request = request.map_err(|error| Error::Internal(error.to_string()))?;
    let json = HeaderValue::from_static("application/json");
    request.headers_mut().insert(header::CONTENT_TYPE, json);
    Client::local().mark(request.headers_mut());
    Ok(request)
}

async fn succeeded(answer: Response<Stream<Bytes>>) -> Result<Response<Stream<Bytes>>, Error> {
    let reason = answer.headers().get(REASON_HEADER).cloned();
    let status = answer.status();
    if status.is_success() {
        return Ok(answer);
    }
    Err(Error::from_answer(
        status.as_u16(),
        reason.as_ref().map(AsRef::as_ref),
        &whole(answer.into_body(), MAX_ANSWER).await?,
    ))
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::StatusCode;
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    #[tokio::test]
    async fn the_next_leader_is_asked_if_nothing_can_be_done_twice() {
        for (method, untouched, last, status, tries) in [
            (Method::DELETE, true, StatusCode::NOT_FOUND, 404, 2),
            // The leader before has removed it.
            (Method::DELETE, false, StatusCode::NOT_FOUND, 204, 2),
            (Method::POST, true, StatusCode::OK, 200, 2),
            (Method::POST, false, StatusCode::OK, 503, 1),
        ] {
            let asked = &AtomicUsize::new(0);
            let ask = || async move {
                if asked.fetch_add(1, Relaxed) == 0 {
                    let error = Error::Unavailable("the leader does not answer".to_owned());
                    return Err(Unanswered { error, untouched });
                }
                let body: Stream<Bytes> = Box::pin(futures::stream::empty());
                let mut answer = Response::new(body);
                *answer.status_mut() = last;
                Ok(answer)
            };
            let answer = ask_leaders(&method, || async { Place::Elsewhere }, ask).await;
            let found =
                answer.map_or_else(|error| error.status(), |answer| answer.unwrap().status().as_u16());
            assert_eq!((found, asked.load(Relaxed)), (status, tries), "{method}");
        }
    }
}
