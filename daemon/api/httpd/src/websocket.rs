//! Sessions over WebSockets, for programs in browsers. Their messages are the output as it is: nothing tells the two streams apart, as
//! with Docker.

use axum::extract::ws::{Message, WebSocket, WebSocketUpgrade};
use axum::extract::{FromRequestParts as _, Request};
use axum::response::Response;
use bytes::Bytes;
use exec::local::Session;
use futures::stream::SplitStream;
use futures::{SinkExt as _, StreamExt as _};
use std::time::Duration;
use tokio::sync::mpsc;

/// Longest message that a client may send, in bytes.
const MESSAGE: usize = 1 << 20;

/// The way to a request's client, if that asks for a WebSocket.
pub(crate) async fn upgrade(request: &mut Request) -> Option<WebSocketUpgrade> {
    let (mut parts, body) = std::mem::take(request).into_parts();
    let upgrade = WebSocketUpgrade::from_request_parts(&mut parts, &()).await;
    *request = Request::from_parts(parts, body);
    upgrade.ok()
}

/// Answers with a session, which begins when the answer's head is out. A client that takes nothing for as long as `stall` is gone.
pub(crate) fn answer(
    upgrade: WebSocketUpgrade,
    session: impl Future<Output = Session> + Send + 'static,
    stall: Duration,
) -> Response {
    let upgrade = upgrade.max_message_size(MESSAGE).max_frame_size(MESSAGE);
    upgrade.on_upgrade(move |socket| async move { pass(socket, session.await, stall).await })
}

async fn pass(socket: WebSocket, session: Session, stall: Duration) {
    let (mut writer, reader) = socket.split();
    let mut output = session.output;
    let reading = take(reader, session.input);
    tokio::pin!(reading);
    loop {
        let piece = tokio::select! {
            piece = output.next() => piece,
            () = &mut reading => return,
        };
        let data = match piece {
            Some(Ok((_, data))) => data,
            Some(Err(error)) => Bytes::from(format!("{error}\r\n")),
            None => break,
        };
        let written = tokio::time::timeout(stall, writer.send(Message::Binary(data)));
        if !matches!(written.await, Ok(Ok(()))) {
            return;
        }
    }
    let _ = tokio::time::timeout(stall, writer.close()).await;
}

/// Takes what the client writes until it is gone.
async fn take(mut reader: SplitStream<WebSocket>, input: Option<mpsc::Sender<Bytes>>) {
    while let Some(Ok(message)) = reader.next().await {
        let data = match message {
            Message::Binary(data) => data,
            Message::Text(text) => text.into(),
            Message::Close(_) => return,
            Message::Ping(_) | Message::Pong(_) => continue,
        };
        if let Some(input) = &input {
            // The process may have ended: what comes now is nobody's.
            let _ = input.send(data).await;
        }
    }
}
