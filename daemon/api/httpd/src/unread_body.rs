//! The part of a request's body that its handler does not read, such as the padding of an archive. It is read before the answer is sent: a client that is in
//! the middle of it when the connection closes sees "broken pipe" and not the answer (RFC 9112, 9.6).

use axum::body::Body;
use axum::extract::Request;
use bytes::Bytes;
use http::{Method, StatusCode};
use http_body_util::BodyExt as _;
use hyper::body::{Body as _, Frame, Incoming, SizeHint};
use parking_lot::Mutex;
use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::sync::oneshot;

/// The most that is read and thrown away, in bytes.
const MAX_BYTES: usize = 64 << 20;
/// The time that it may take.
const TIMEOUT: Duration = Duration::from_secs(10);
/// A proxy drops the body a moment after the other board has answered.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);

/// The server's reference to a request's body.
pub(crate) struct UnreadBody {
    body: SharedBody,
    /// Closed when the handler has dropped its reference.
    released: oneshot::Receiver<Infallible>,
}

struct SharedBody {
    incoming: Arc<Mutex<Incoming>>,
    _in_use: Option<oneshot::Sender<Infallible>>,
}

impl UnreadBody {
    /// The request as handlers take it, and what will be left of its body.
    pub fn of(request: http::Request<Incoming>) -> (Request, Self) {
        let (head, body) = request.into_parts();
        let (incoming, (in_use, released)) = (Arc::new(Mutex::new(body)), oneshot::channel());
        let share = |in_use| SharedBody {
            incoming: incoming.clone(),
            _in_use: in_use,
        };
        let unread = Self {
            body: share(None),
            released,
        };
        (Request::from_parts(head, Body::new(share(Some(in_use)))), unread)
    }

    /// Reads what is left, within bounds, unless a handler that has succeeded is still reading: a build answers while its context arrives.
    pub async fn discard(mut self, method: &Method, status: StatusCode) {
        if self.body.is_end_stream() {
            return;
        }
        let has_failed = status.is_client_error() || status.is_server_error();
        let patience = if has_failed || method == Method::PUT {
            RELEASE_TIMEOUT
        } else {
            Duration::ZERO
        };
        let is_released = tokio::time::timeout(patience, self.released).await.is_ok();
        if !is_released && !has_failed {
            return;
        }
        let all = async {
            let mut read = 0;
            while read < MAX_BYTES
                && let Some(Ok(frame)) = self.body.frame().await
            {
                read += frame.data_ref().map_or(0, Bytes::len);
            }
        };
        if tokio::time::timeout(TIMEOUT, all).await.is_err() {
            tracing::debug!("reading the rest of a request failed");
        }
    }
}

impl hyper::body::Body for SharedBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        Pin::new(&mut *self.incoming.lock()).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.incoming.lock().is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.incoming.lock().size_hint()
    }
}

#[cfg(test)]
mod tests {
    use crate::HttpError;
    use model::errdefs::Error;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio_util::sync::CancellationToken;

    /// Otherwise `docker network connect` may get "broken pipe" in place of the explanation, and `docker cp` after its success.
    #[tokio::test]
    async fn a_client_may_end_its_request_before_it_hears_the_answer() {
        for (path, status, text) in [("/none", 404, "page not found"), ("/archive", 200, "unpacked")] {
            let (mut client, server) = tokio::io::duplex(512);
            let routes = axum::Router::new()
                .route("/archive", axum::routing::post(|| async { "unpacked" }))
                .fallback(|| async { HttpError(Error::NotFound("page not found".to_owned())) });
            tokio::spawn(crate::connection(server, routes, CancellationToken::new()));
            let body = vec![b' '; 300_000];
            let head = format!(
                "POST {path} HTTP/1.1\r\nhost: x\r\ncontent-length: {}\r\nconnection: close\r\n\r\n",
                body.len()
            );
            client.write_all(head.as_bytes()).await.unwrap();
            client.write_all(&body).await.unwrap();
            let mut answer = String::new();
            client.read_to_string(&mut answer).await.unwrap();
            assert!(
                answer.starts_with(&format!("HTTP/1.1 {status}")) && answer.contains(text),
                "{answer}"
            );
        }
    }
}
