//! The part of a request's body that its handler does not read, such as the padding of an archive. It is read all the same: a client that is in
//! the middle of it when the connection closes sees "broken pipe" and not the answer (RFC 9112, 9.6).

use axum::body::Body;
use axum::extract::Request;
use bytes::Bytes;
use hyper::body::{Body as _, Frame, Incoming, SizeHint};
use parking_lot::Mutex;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

/// The most that is read and thrown away, in bytes.
const MAX_BYTES: usize = 64 << 20;
/// The time that it may take.
const TIMEOUT: Duration = Duration::from_secs(10);

/// A request's body, whoever still wants to read it, and the turn to discard it: two readers would take each other's wake-ups.
#[derive(Clone)]
pub(crate) struct UnreadBody(Arc<Mutex<Incoming>>, Arc<tokio::sync::Mutex<()>>);

/// The handler's reference to the body. The handler may read on after it has answered.
struct HandlersBody {
    body: UnreadBody,
    has_ended: bool,
}

impl Drop for HandlersBody {
    fn drop(&mut self) {
        if !self.has_ended
            && !self.is_end_stream()
            && let Ok(runtime) = tokio::runtime::Handle::try_current()
        {
            runtime.spawn(self.body.clone().discard());
        }
    }
}

impl UnreadBody {
    /// The request as handlers take it, and what will be left of its body.
    pub fn of(request: http::Request<Incoming>) -> (Request, Self) {
        let (head, body) = request.into_parts();
        let left = Self(Arc::new(Mutex::new(body)), Arc::default());
        (
            Request::from_parts(
                head,
                Body::new(HandlersBody {
                    body: left.clone(),
                    has_ended: false,
                }),
            ),
            left,
        )
    }

    /// Reads what is left, within bounds.
    pub async fn discard(self) {
        let all = async {
            let (_turn, mut read) = (self.1.lock().await, 0);
            while read < MAX_BYTES
                && let Some(Ok(frame)) = std::future::poll_fn(|context| self.poll_frame(context)).await
            {
                read += frame.data_ref().map_or(0, Bytes::len);
            }
        };
        if tokio::time::timeout(TIMEOUT, all).await.is_err() {
            tracing::debug!("reading the rest of a request failed");
        }
    }

    fn poll_frame(&self, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        hyper::body::Body::poll_frame(Pin::new(&mut *self.0.lock()), context)
    }
}

impl hyper::body::Body for HandlersBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, hyper::Error>>> {
        let polled = self.body.poll_frame(context);
        self.has_ended = matches!(polled, Poll::Ready(None | Some(Err(_))));
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.body.0.lock().is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.0.lock().size_hint()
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
