//! Answers to connections that are refused before a request is served.

use crate::tls::HANDSHAKE_RECORD;
use admission::{Full, Refusal};
use axum::http::StatusCode;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::time::timeout;

/// For the request to begin: Go's client discards an answer that comes before it.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(250);
/// For the answer to be written, and again for the client to close.
const LINGER_TIMEOUT: Duration = Duration::from_secs(1);

/// The format of a refusal's body.
#[derive(Clone, Copy)]
pub(crate) enum Format {
    /// For browsers.
    Text,
    /// As the Engine API's errors.
    Json,
}

/// The HTTP status of a refusal.
pub fn refusal_status(refusal: &Refusal) -> StatusCode {
    match refusal.full {
        Full::Source => StatusCode::TOO_MANY_REQUESTS,
        Full::Pool => StatusCode::SERVICE_UNAVAILABLE,
    }
}

/// Answers with the refusal and closes. A client that begins TLS is only closed: a handshake would cost what the limit saves.
pub(crate) async fn send(mut stream: impl AsyncRead + AsyncWrite + Unpin, refusal: Refusal, format: Format) {
    if let Ok(Ok(HANDSHAKE_RECORD) | Err(_)) = timeout(REQUEST_TIMEOUT, stream.read_u8()).await {
        return;
    }
    let text = refusal.to_string();
    let (kind, body) = match format {
        Format::Text => ("text/plain", text),
        Format::Json => (
            "application/json",
            serde_json::json!({ "message": text }).to_string(),
        ),
    };
    let answer = format!(
        "HTTP/1.1 {}\r\ncontent-type: {kind}\r\ncontent-length: {}\r\nretry-after: 5\r\nconnection: close\r\n\r\n{body}",
        refusal_status(&refusal),
        body.len()
    );
    if let Ok(Ok(())) = timeout(LINGER_TIMEOUT, stream.write_all(answer.as_bytes())).await {
        linger(stream).await;
    }
}

/// Closes a connection whose request was not read to its end. With unread data the kernel would reset it, and the client could lose the
/// answer (RFC 9112, 9.6).
pub(crate) async fn linger(mut stream: impl AsyncRead + AsyncWrite + Unpin) {
    let drained = async {
        let _ = stream.shutdown().await;
        let mut unread = [0; 1024];
        while let Ok(1..) = stream.read(&mut unread).await {}
    };
    let _ = timeout(LINGER_TIMEOUT, drained).await;
}
