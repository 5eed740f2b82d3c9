//! Connections that become streams: attach and exec.
//!
//! The docker command asks for `Upgrade: tcp` and gets 101. Other clients, such as Docker.DotNet, ask for no upgrade, get 200, and read the
//! connection itself from there on. What they write on it is not read.

use crate::websocket;
use axum::body::Body;
use axum::extract::Request;
use axum::extract::ws::WebSocketUpgrade;
use axum::http::{Extensions, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use bytes::{BufMut as _, Bytes, BytesMut};
use exec::local::Stream;
use exec::local::{Output, Session};
use futures::{FutureExt as _, StreamExt as _};
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper_util::rt::TokioIo;
use model::errdefs::Error;
use model::log::Source;
use parking_lot::Mutex;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, ReadHalf};
use tokio::sync::mpsc;

/// For what was written to be taken by a client that has gone silent.
const STALL_TIMEOUT: Duration = Duration::from_secs(600);

/// The format of pieces on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Framing {
    /// A terminal's stream: as it is.
    Raw,
    /// With a header of 8 bytes that tells the two streams apart.
    Multiplexed,
}

impl Framing {
    /// That of a terminal, or of two streams.
    pub fn of(terminal: bool) -> Self {
        if terminal { Self::Raw } else { Self::Multiplexed }
    }

    /// Its media type.
    pub fn media_type(self) -> HeaderValue {
        HeaderValue::from_static(match self {
            Self::Raw => "application/vnd.docker.raw-stream",
            Self::Multiplexed => "application/vnd.docker.multiplexed-stream",
        })
    }

    /// A piece as it goes over the wire.
    pub fn write(self, (source, data): &Output) -> Bytes {
        match self {
            Self::Raw => data.clone(),
            Self::Multiplexed => frame(if *source == Source::Stderr { 2 } else { 1 }, data),
        }
    }
}

/// A frame of a multiplexed stream. The kinds are 1 for standard output, 2 for standard error, and 3 for an error of the daemon.
pub fn frame(kind: u8, data: &[u8]) -> Bytes {
    let mut out = BytesMut::with_capacity(8 + data.len());
    out.put_slice(&[kind, 0, 0, 0]);
    out.put_u32(u32::try_from(data.len()).unwrap_or(u32::MAX));
    out.put_slice(data);
    out.freeze()
}

/// With a request that another manager passes on: its client's connection will become a stream. The value is the length of the
/// request's own body; what the client writes on the stream comes behind it. With the answer: it is that stream.
pub const STREAM: &str = "bramble-stream";

/// The connection between a client and a session.
pub enum ClientConnection {
    /// By the client's connection to this board.
    Own(OnUpgrade),
    /// The same, in the messages of a WebSocket.
    WebSocket(WebSocketUpgrade),
    /// By way of another manager, or in this process: this is what the client writes.
    ForwardedInput(Stream<Bytes>),
}

/// Input of a client that is connected to another board, or is in this process.
#[derive(Clone)]
struct ForwardedInput(Arc<Mutex<Option<Stream<Bytes>>>>);

/// Takes a request that another manager passes on apart, if its client's connection will become a stream.
pub async fn split_forwarded(
    mut request: axum::http::Request<Stream<Bytes>>,
) -> axum::http::Request<Stream<Bytes>> {
    let length = request.headers_mut().remove(STREAM);
    let length = length.and_then(|length| length.to_str().ok()?.parse::<usize>().ok());
    let Some(length) = length else { return request };
    let (mut parts, mut written) = request.into_parts();
    // A body is one piece.
    let own = if length > 0 { written.next().await } else { None };
    parts.extensions.extend(input(written));
    axum::http::Request::from_parts(parts, Box::pin(futures::stream::iter(own)))
}

/// The extensions that give a request what its client would write on the connection. The output is the answer's body then.
pub fn input(input: Stream<Bytes>) -> Extensions {
    let mut extensions = Extensions::new();
    extensions.insert(ForwardedInput(Arc::new(Mutex::new(Some(input)))));
    extensions
}

/// The way to a request's client, if its connection may become a stream.
pub async fn upgrade(request: &mut Request) -> Option<ClientConnection> {
    if let Some(ForwardedInput(written)) = request.extensions_mut().remove::<ForwardedInput>() {
        let written = written.lock().take();
        return written.map(ClientConnection::ForwardedInput);
    }
    own(request).await
}

/// A request's connection, if it may become a stream.
pub async fn own(request: &mut Request) -> Option<ClientConnection> {
    if let Some(upgrade) = own_for(request, "tcp") {
        return Some(ClientConnection::Own(upgrade));
    }
    request.headers().get(header::UPGRADE)?;
    let upgrade = websocket::upgrade(request).await;
    upgrade.map(ClientConnection::WebSocket)
}

/// A request's connection, if its client wants to speak this protocol on it.
pub fn own_for(request: &mut Request, protocol: &str) -> Option<OnUpgrade> {
    let asked = request.headers().get(header::UPGRADE)?;
    if !asked.as_bytes().eq_ignore_ascii_case(protocol.as_bytes()) {
        return None;
    }
    request.extensions_mut().remove::<OnUpgrade>()
}

/// The answer after which a connection speaks this protocol.
pub fn switching(protocol: &'static str) -> Response {
    let mut response = (StatusCode::SWITCHING_PROTOCOLS, Body::empty()).into_response();
    let headers = response.headers_mut();
    headers.insert(header::CONNECTION, HeaderValue::from_static("Upgrade"));
    headers.insert(header::UPGRADE, HeaderValue::from_static(protocol));
    response
}

/// Answers with a session: on the connection itself if it can be had, else as a body. The session begins when the answer's head is
/// out: some clients lose what comes together with it.
pub fn answer(
    connection: Option<ClientConnection>,
    session: impl Future<Output = Result<Session, Error>> + Send + 'static,
    framing: Framing,
) -> Response {
    let session = async move { session.await.unwrap_or_else(|error| failed_session(&error)) };
    let upgrade = match connection {
        Some(ClientConnection::Own(upgrade)) => upgrade,
        Some(ClientConnection::WebSocket(upgrade)) => {
            return websocket::answer(upgrade, session, STALL_TIMEOUT);
        }
        Some(ClientConnection::ForwardedInput(written)) => {
            let output = async {
                let session = session.await;
                tokio::spawn(feed(written, session.input));
                session.output
            };
            let response = body(Box::pin(output.flatten_stream()), framing);
            return ([(STREAM, "1")], response).into_response();
        }
        None => {
            let output = async { session.await.output };
            return body(Box::pin(output.flatten_stream()), framing);
        }
    };
    tokio::spawn(async move {
        match upgrade.await {
            Ok(upgraded) => pass(upgraded, session.await, framing).await,
            Err(error) => tracing::debug!(%error, "opening a stream failed"),
        }
    });
    ([(header::CONTENT_TYPE, framing.media_type())], switching("tcp")).into_response()
}

/// True of an answer to `POST` whose body is a session: Docker's engine sends it as it is, without chunks.
pub(crate) fn is_session(answer: &Response) -> bool {
    let kind = answer.headers().get(header::CONTENT_TYPE);
    answer.status() == StatusCode::OK
        && [Framing::Raw, Framing::Multiplexed]
            .iter()
            .any(|framing| kind == Some(&framing.media_type()))
}

/// Responds with framed output as the body.
pub fn body(output: Stream<Output>, framing: Framing) -> Response {
    let pieces = output.map(move |piece| piece.map(|piece| framing.write(&piece)));
    let body = crate::body::stream(Box::pin(pieces));
    ([(header::CONTENT_TYPE, framing.media_type())], body).into_response()
}

/// Passes on what a client writes that another manager stands for, until one of them is done.
async fn feed(mut written: Stream<Bytes>, input: Option<mpsc::Sender<Bytes>>) {
    let Some(input) = input else { return };
    while let Some(Ok(piece)) = written.next().await {
        if input.send(piece).await.is_err() {
            return;
        }
    }
}

/// Says what went wrong, as Docker does, and ends.
fn failed_session(error: &Error) -> Session {
    let text = Bytes::from(format!("{error}\r\n"));
    let output: Stream<Output> = Box::pin(futures::stream::iter([Ok((Source::Stdout, text))]));
    Session { input: None, output }
}

async fn pass(upgraded: Upgraded, session: Session, framing: Framing) {
    let (reader, mut writer) = tokio::io::split(TokioIo::new(upgraded));
    let input = session.input;
    // Also where nothing is to be read: this is how the client's going away is seen.
    let mut reading = tokio::spawn(take(reader, input));
    let mut output = session.output;
    let mut listening = true;
    loop {
        let piece = tokio::select! {
            piece = output.next() => piece,
            gone = &mut reading, if listening => {
                listening = false;
                if gone.unwrap_or(true) { return }
                continue;
            }
        };
        let bytes = match piece {
            Some(Ok(piece)) => framing.write(&piece),
            Some(Err(error)) => framing.write(&(Source::Stderr, Bytes::from(format!("{error}\r\n")))),
            None => break,
        };
        let written = tokio::time::timeout(STALL_TIMEOUT, async {
            writer.write_all(&bytes).await?;
            writer.flush().await
        });
        if !matches!(written.await, Ok(Ok(()))) {
            break;
        }
    }
    // By TLS that is a message too, which a client may never take.
    let _ = tokio::time::timeout(STALL_TIMEOUT, writer.shutdown()).await;
    reading.abort();
}

/// Takes what the client writes until it says that no more comes; true if the connection broke.
async fn take(mut reader: ReadHalf<TokioIo<Upgraded>>, input: Option<mpsc::Sender<Bytes>>) -> bool {
    let mut piece = vec![0; 32 << 10];
    loop {
        match reader.read(&mut piece).await {
            Ok(0) => return false,
            Ok(count) => {
                let Some(input) = &input else { continue };
                if input.send(Bytes::copy_from_slice(&piece[..count])).await.is_err() {
                    // The process has ended: what comes now is nobody's.
                    continue;
                }
            }
            Err(_) => return true,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_are_framed_as_docker_does() {
        let piece = (Source::Stderr, Bytes::from_static(b"hi\n"));
        assert_eq!(&Framing::of(false).write(&piece)[..], b"\x02\0\0\0\0\0\0\x03hi\n");
        assert_eq!(&Framing::of(true).write(&piece)[..], b"hi\n");
    }
}
