//! `/containers/{id}/logs` and `/containers/{id}/attach`: what one container writes.

use crate::Error;
use crate::routes::swarm::log_options;
use crate::routes::version::ClientVersion;
use crate::state::ApiState;
use axum::Extension;
use axum::extract::{Path, Request, State};
use axum::response::Response;
use containers::local::{AttachOptions, DetachKeys};
use futures::StreamExt as _;
use httpd::hijack::{self, Framing};
use httpd::{HttpError, Query};

/// Before this version of the API, a WebSocket had all streams.
const STREAMS_ARE_CHOSEN: ClientVersion = ClientVersion((1, 42));

/// `GET /containers/{id}/logs`
pub(super) async fn logs(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
) -> Result<Response, HttpError> {
    let options = log_options(&query)?;
    let container = state.local.find(&id).await?;
    let framing = Framing::of(container.terminal);
    let (timestamps, details) = (query.flag("timestamps"), query.flag("details"));
    let lines = state.runtime.lines(&container, options)?;
    let pieces = lines.map(move |line| {
        line.map(|line| {
            let mut before = String::new();
            if timestamps {
                before = format!("{:.9} ", line.at);
            }
            if details {
                // It ends the line's attributes, of which there are none here: clients cut the line at its first space.
                before.push(' ');
            }
            let data = match before.is_empty() {
                true => line.data,
                false => [before.as_bytes(), &line.data].concat().into(),
            };
            (line.source, data)
        })
    });
    Ok(hijack::body(Box::pin(pieces), framing))
}

/// `POST /containers/{id}/attach`: its output from now on, and its input if it is a standalone one. `logs` asks for what it wrote before.
pub(super) async fn attach(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
    mut request: Request,
) -> Result<Response, HttpError> {
    let options = attach_options(&query)?;
    let upgrade = hijack::upgrade(&mut request).await;
    let (session, terminal) = state.local.attach(&id, options).await?;
    let session = std::future::ready(Ok(session));
    Ok(hijack::answer(upgrade, session, Framing::of(terminal)))
}

fn attach_options(query: &Query) -> Result<AttachOptions, Error> {
    Ok(AttachOptions {
        follow: query.flag("stream"),
        logs: query.flag("logs"),
        stdin: query.flag("stdin"),
        stdout: query.flag("stdout"),
        stderr: query.flag("stderr"),
        detach_keys: DetachKeys::read(query.text_or_empty("detachKeys"))?,
    })
}

/// `GET /containers/{id}/attach/ws`: the same by a WebSocket, whose messages are the output of both streams as it is.
pub(super) async fn by_websocket(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    Extension(client_version): Extension<ClientVersion>,
    query: Query,
    mut request: Request,
) -> Result<Response, HttpError> {
    let mut options = attach_options(&query)?;
    if client_version < STREAMS_ARE_CHOSEN {
        (options.stdin, options.stdout, options.stderr) = (true, true, true);
    }
    let Some(upgrade) = hijack::upgrade(&mut request).await else {
        let text = "this endpoint requires a WebSocket: otherwise use POST /containers/{id}/attach";
        return Err(Error::Invalid(text.to_owned()).into());
    };
    let (session, _) = state.local.attach(&id, options).await?;
    let session = std::future::ready(Ok(session));
    Ok(hijack::answer(Some(upgrade), session, Framing::Raw))
}
