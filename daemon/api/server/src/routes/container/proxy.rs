//! Requests about a container that another board answers: its own, or the leader.
//!
//! They are forwarded as the client sent them, and the other board's Engine API answers: `attach`, `exec` and archives are streams that
//! this board only passes through, and all others concern that one board. Typed calls (`Containers` in wire/proto) are for answers that the
//! asking board works with. For requests like these they would be a second form of each request, answer and error, and an option of a
//! newer release would be lost on its way through an older board, which forwards it today. No board has to know the release of another
//! one for them.

use crate::backend::Stream;
use crate::forward::forward_to_leader;
use crate::forwarded::Forwarded;
use crate::http::body::{self, incoming, stream};
use crate::http::hijack::{self, ClientConnection, Framing};
use crate::http::{HttpError, query};
use crate::roles::Client;
use crate::routes::swarm::networks::put_back;
use crate::routes::version::ClientVersion;
use crate::state::ApiState;
use crate::{Error, Place, leader};
use axum::extract::{Request, State};
use axum::http::{HeaderValue, Uri, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use containers::ClusterContainer;
use exec::local::Session;
use futures::StreamExt as _;
use model::Node;
use model::log::Source;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

/// Pieces of a client's input that may wait for the other board.
const QUEUE: usize = 16;

/// Lets the leader answer what is about a standalone container; of a task's container this board knows more.
pub(super) async fn to_leader(State(state): State<ApiState>, request: Request, next: Next) -> Response {
    if leader::is_asked(&request) {
        return forward_to_leader(State(state), request, next).await;
    }
    let id = request.uri().path().split('/').nth(2).unwrap_or_default();
    match find(&state, id).await {
        Ok(Some(_)) if !Forwarded::is(&request) => forward_to_leader(State(state), request, next).await,
        Ok(_) => next.run(request).await,
        Err(error) => HttpError(error).into_response(),
    }
}

/// Lets a standalone container's own board answer.
pub(super) async fn to_its_board(State(state): State<ApiState>, request: Request, next: Next) -> Response {
    if Forwarded::is(&request) {
        return next.run(request).await;
    }
    // First of all: a worker may have to wait for a leader, and without one it can't check what is to start.
    let there = elsewhere(&state, request.uri()).await;
    if let Some(id) = to_start(&request) {
        let mut ready = state.containers.check_start(id).await;
        if ready.is_ok() {
            ready = put_back(&state, id).await;
        }
        if let Err(error) = ready {
            return HttpError(error).into_response();
        }
    }
    let answer = match there {
        Ok(Some(container)) if request.uri().path() == "/commit" && !container.node.is_trusted() => {
            super::commit::on_untrusted(&state, &container.node, request).await
        }
        Ok(Some(container)) => pass(&state, &container.node, request).await,
        Ok(None) => return next.run(request).await,
        Err(error) => Err(error),
    };
    answer.unwrap_or_else(|error| HttpError(error).into_response())
}

/// The container that a request is to start.
fn to_start(request: &Request) -> Option<&str> {
    let (id, action) = request
        .uri()
        .path()
        .strip_prefix("/containers/")?
        .split_once('/')?;
    matches!(action, "start" | "restart").then_some(id)
}

/// The container on another board that a path is about.
async fn elsewhere(state: &ApiState, uri: &Uri) -> Result<Option<ClusterContainer>, Error> {
    let mut parts = uri.path().split('/').skip(1);
    let query = query(uri);
    let id = match (parts.next(), parts.next(), parts.next()) {
        (Some("containers"), Some(id), Some(_)) => id,
        (Some("commit"), None, _) => query.text("container").unwrap_or_default(),
        // A command's id begins like its container's.
        (Some("exec"), Some(id), _) => id.get(..model::EXEC_KIN).unwrap_or_default(),
        _ => "",
    };
    if id.is_empty() {
        return Ok(None);
    }
    // A worker needs nobody for what it has itself, also while no manager answers.
    if state.backend.asks_leader() && state.local.find(id).await.is_ok() {
        return Ok(None);
    }
    let found = find(state, id).await?;
    Ok(found.filter(|container| !container.here))
}

/// Finds a standalone container of the cluster. A worker waits a moment while managers elect a leader: without one it knows none of other
/// boards, and this one would seem lost.
async fn find(state: &ApiState, id: &str) -> Result<Option<ClusterContainer>, Error> {
    if state.backend.asks_leader() && matches!(state.backend.place().await, Place::Nobody(_)) {
        return Ok(None);
    }
    state.containers.find(id).await
}

/// Has another board answer a request, which may become a stream.
///
/// # Errors
/// If the board does not answer; its own errors are answers.
pub(super) async fn pass(state: &ApiState, node: &Node, mut request: Request) -> Result<Response, Error> {
    let upgrade = hijack::upgrade(&mut request).await;
    let client = Client::of(&request);
    let (mut parts, content) = request.into_parts();
    client.mark(&mut parts.headers);
    if let Some((ClientConnection::WebSocket(_), version)) =
        upgrade.as_ref().zip(parts.extensions.get::<ClientVersion>())
    {
        // Its version says which streams it gets.
        parts.uri = version.in_path(&parts.uri)?;
    }
    parts.headers.remove(hijack::STREAM);
    let Some(upgrade) = upgrade else {
        let passed = axum::http::Request::from_parts(parts, incoming(content));
        let answer = state.backend.ask_node(node, passed).await?;
        return Ok(answer.map(stream).into_response());
    };
    let content = body::read(&parts.headers, content).await?;
    parts
        .headers
        .insert(hijack::STREAM, HeaderValue::from(content.len()));
    // What the client writes goes behind the request's own body.
    let (input, written) = mpsc::channel(QUEUE);
    let first = futures::stream::iter(Some(content).filter(|content| !content.is_empty()));
    let all: Stream<Bytes> = Box::pin(first.chain(ReceiverStream::new(written)).map(Ok));
    let passed = axum::http::Request::from_parts(parts, all);
    let answer = state.backend.ask_node(node, passed).await?;
    Ok(joined(upgrade, input, answer))
}

/// The client's connection and the other board's answer as one stream; or the answer alone if it is none.
fn joined(
    upgrade: ClientConnection,
    input: mpsc::Sender<Bytes>,
    answer: axum::http::Response<Stream<Bytes>>,
) -> Response {
    if !answer.headers().contains_key(hijack::STREAM) {
        return answer.map(stream).into_response();
    }
    let (parts, output) = answer.into_parts();
    let session = Session {
        input: Some(input),
        // Framed already: there is no place in it for what goes wrong on the way.
        output: Box::pin(
            output
                .take_while(|piece| std::future::ready(piece.is_ok()))
                .map(|piece| piece.map(|piece| (Source::Stdout, piece))),
        ),
    };
    let mut response = hijack::answer(Some(upgrade), std::future::ready(Ok(session)), Framing::Raw);
    if let Some(kind) = parts.headers.get(header::CONTENT_TYPE) {
        response.headers_mut().insert(header::CONTENT_TYPE, kind.clone());
    }
    response
}
