//! The proxy for requests of Docker's clients that another node answers.
//!
//! Requests and answers pass as they are, so an option of a newer release survives the way through an older node. The proxy only sets the
//! client's role; the transport drops hop-by-hop headers.

use super::failover::{Retry, answer_as_leader, is_for_leader};
use super::{IdempotencyKey, Place, Target};
use crate::Error;
use crate::backend::Stream;
use crate::roles::Client;
use crate::routes::version::ClientVersion;
use crate::state::ApiState;
use axum::body::Body;
use axum::extract::{Request, State};
use axum::http::{HeaderValue, Method, header};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use exec::local::Session;
use futures::StreamExt as _;
use httpd::HttpError;
use httpd::body::{self, incoming};
use httpd::hijack::{self, ClientConnection, Framing};
use model::Node;
use model::log::Source;
use serde::Deserialize;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;

/// Chunks of a client's input that may wait for the other node.
const INPUT_QUEUE: usize = 16;

/// Middleware for routes that only the leader answers.
pub(crate) async fn forward_to_leader(
    State(state): State<ApiState>,
    request: Request,
    next: Next,
) -> Response {
    if is_for_leader(&request) {
        return answer_as_leader(&*state.backend, request, |request| next.run(request)).await;
    }
    let answer = Box::pin(to_leader(&state, request, next)).await;
    answer.unwrap_or_else(|error| HttpError(error).into_response())
}

/// Middleware for routes that the leader answers if there is one, and this node otherwise.
pub(crate) async fn forward_if_led(State(state): State<ApiState>, request: Request, next: Next) -> Response {
    match state.backend.place().await {
        Place::Nobody(_) if !is_for_leader(&request) => next.run(request).await,
        _ => forward_to_leader(State(state), request, next).await,
    }
}

async fn to_leader(state: &ApiState, mut request: Request, next: Next) -> Result<Response, Error> {
    Client::of(&request).mark(request.headers_mut());
    let (parts, content) = request.into_parts();
    let content = body::read(&parts.headers, content).await?;
    let request = Request::from_parts(parts, content);
    let retry = match is_named_creation(&request) {
        true => Retry::Idempotent,
        false => Retry::of(request.method()),
    };
    let here = |request: Request<Bytes>| next.clone().run(request.map(Body::from));
    let mut key = IdempotencyKey::generate();
    state.peers().ask_leader(&request, retry, &mut key, here).await
}

/// True if the [`IdempotencyKey`] makes a retry safe. Every `…/create` route honours the key, but a local volume has no id: without a
/// name, each attempt would create another one.
fn is_named_creation(request: &Request<Bytes>) -> bool {
    #[derive(Deserialize)]
    struct Named {
        #[serde(rename = "Name")]
        name: String,
    }
    request.method() == Method::POST
        && request.uri().path().ends_with("/create")
        && serde_json::from_slice::<Named>(request.body()).is_ok_and(|named| !named.name.is_empty())
}

/// Has a node answer a client's request. Bodies are streamed, and so is a connection that the client upgrades (`attach`, `exec`).
///
/// # Errors
/// 503 if the node does not answer. The node's own errors are answers.
pub(crate) async fn to_node(state: &ApiState, node: &Node, mut request: Request) -> Result<Response, Error> {
    let upgrade = hijack::upgrade(&mut request).await;
    Client::of(&request).mark(request.headers_mut());
    request.headers_mut().remove(hijack::STREAM);
    let Some(upgrade) = upgrade else {
        return Ok(state
            .peers()
            .send(Target::Node(node), request.map(incoming))
            .await?);
    };
    let (mut parts, content) = request.into_parts();
    if let (ClientConnection::WebSocket(_), Some(version)) =
        (&upgrade, parts.extensions.get::<ClientVersion>())
    {
        // The API version decides which streams a WebSocket gets.
        parts.uri = version.in_path(&parts.uri)?;
    }
    let content = body::read(&parts.headers, content).await?;
    parts
        .headers
        .insert(hijack::STREAM, HeaderValue::from(content.len()));
    // The client's input follows the request's own body.
    let (input, written) = mpsc::channel(INPUT_QUEUE);
    let first = futures::stream::iter(Some(content).filter(|content| !content.is_empty()));
    let all: Stream<Bytes> = Box::pin(first.chain(ReceiverStream::new(written)).map(Ok));
    let answer = state
        .peers()
        .send(Target::Node(node), Request::from_parts(parts, all))
        .await?;
    Ok(splice(upgrade, input, answer))
}

/// Connects the client to the node's stream, or passes on the node's answer if that is no stream.
fn splice(upgrade: ClientConnection, input: mpsc::Sender<Bytes>, answer: Response) -> Response {
    if !answer.headers().contains_key(hijack::STREAM) {
        return answer;
    }
    let (parts, output) = answer.into_parts();
    // The output is already framed, so an error of the transport can only end it.
    let output = incoming(output).take_while(|chunk| std::future::ready(chunk.is_ok()));
    let session = Session {
        input: Some(input),
        output: Box::pin(output.map(|chunk| chunk.map(|chunk| (Source::Stdout, chunk)))),
    };
    let mut response = hijack::answer(Some(upgrade), std::future::ready(Ok(session)), Framing::Raw);
    if let Some(kind) = parts.headers.get(header::CONTENT_TYPE) {
        response.headers_mut().insert(header::CONTENT_TYPE, kind.clone());
    }
    response
}
