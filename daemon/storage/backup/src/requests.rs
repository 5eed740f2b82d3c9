//! HTTP requests to servers that have repositories.

use crate::tries::{Failure, Tries};
use bytes::Bytes;
use outgoing::Trust;
use reqwest::header::{AUTHORIZATION, CONTENT_LENGTH, LOCATION, RANGE};
use reqwest::{Body, Client, Request, RequestBuilder, Response, StatusCode};
use rustic_core::BytesList;
use std::io::{Error, ErrorKind, Result};
use std::path::Path;
use std::time::Duration;
use tokio::sync::watch;

/// The timeout for connecting.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// A request fails when no byte has moved for this long. A slow disk may have to write a whole file before the server answers.
const IDLE_TIMEOUT: Duration = Duration::from_secs(120);
/// An upload's progress is measured in pieces of this size.
const PIECE: usize = 16 << 10;
/// Socket buffers hide this much of an upload's progress, in MiB. Each MiB in them gets another idle timeout to drain.
const MAX_BUFFERED_MIB: u32 = 4;
/// Redirects that an upload follows.
const MAX_REDIRECTS: usize = 5;
/// The bytes of a refusal that are read.
const MAX_REFUSAL: usize = 64 << 10;
/// The characters of a server's reason that are shown.
const MAX_REASON: usize = 500;
/// The most memory that is reserved for a body before it arrives.
const MAX_RESERVED: u64 = 16 << 20;

/// Makes requests. Each concurrent caller gets a connection of its own, which is kept for later requests.
#[derive(Debug)]
pub(crate) struct Requests {
    client: Client,
    tries: Tries,
    idle_timeout: Duration,
}

impl Requests {
    /// To servers anywhere, or to the one at `socket`.
    ///
    /// # Errors
    /// If spawning a thread fails.
    pub fn new(socket: Option<&Path>) -> Result<Self> {
        // No certificate counts at a socket, and reading the system's takes a slow board seconds.
        let trust = socket.map_or(Trust::SYSTEM, |_| Trust::Only(Vec::new()));
        let mut client = outgoing::http(trust)
            .map_err(Error::other)?
            .connect_timeout(CONNECT_TIMEOUT)
            .redirect(reqwest::redirect::Policy::default());
        if let Some(socket) = socket {
            client = client.unix_socket(socket);
        }
        Ok(Self {
            client: client.build().map_err(Error::other)?,
            tries: Tries::new()?,
            idle_timeout: IDLE_TIMEOUT,
        })
    }

    /// Sends a request, with retries on temporary errors. Returns the body of the response. `part` is the
    /// wanted offset and length. `refused` turns the text of an unsuccessful response into an error.
    ///
    /// # Errors
    /// If there is no answer, or another part.
    pub fn ask(
        &self,
        part: Option<(u32, u32)>,
        upload: Option<&Bytes>,
        request: impl Fn(&Client) -> RequestBuilder,
        refused: impl Fn(StatusCode, &str) -> Failure,
    ) -> Result<Bytes> {
        let range = part.map(|(offset, length)| {
            let last = (u64::from(offset) + u64::from(length)).saturating_sub(1);
            format!("bytes={offset}-{last}")
        });
        let body = self.tries.run(async || {
            let mut request = request(&self.client);
            if let Some(range) = &range {
                request = request.header(RANGE, range);
            }
            let request = request.build().map_err(unanswered)?;
            let progress = watch::Sender::new(0);
            let exchange = async {
                let mut answer = self.send(request, upload, &progress).await?;
                let status = answer.status();
                let limit = match status.is_success() {
                    true => part.map_or(u32::MAX, |(_, wanted)| wanted) as usize,
                    false => MAX_REFUSAL,
                };
                let length = answer.content_length().unwrap_or_default();
                let mut body = Vec::with_capacity(length.min(MAX_RESERVED) as usize);
                progress.send_replace(0);
                while body.len() <= limit
                    && let Some(piece) = answer.chunk().await.map_err(unanswered)?
                {
                    body.extend_from_slice(&piece);
                    progress.send_replace(0);
                }
                match status.is_success() {
                    true => Ok(Bytes::from(body)),
                    false => Err(refused(status, &String::from_utf8_lossy(&body))),
                }
            };
            // reqwest's own read timeout also runs while a request is being sent, so it would cut off slow uploads.
            tokio::select! {
                answered = exchange => answered,
                failure = stalled(progress.subscribe(), self.idle_timeout) => Err(failure),
            }
        })?;
        match part {
            Some((_, wanted)) if body.len() as u64 != u64::from(wanted) => Err(Error::new(
                ErrorKind::UnexpectedEof,
                "the server did not send the requested byte range",
            )),
            _ => Ok(body),
        }
    }

    /// Sends a request. `progress` gets the number of bytes of the upload that the connection has taken.
    async fn send(
        &self,
        mut request: Request,
        upload: Option<&Bytes>,
        progress: &watch::Sender<usize>,
    ) -> std::result::Result<Response, Failure> {
        let Some(upload) = upload else {
            return self.client.execute(request).await.map_err(unanswered);
        };
        request.headers_mut().insert(CONTENT_LENGTH, upload.len().into());
        // reqwest does not follow redirects with a body that is a stream.
        for _ in 0..MAX_REDIRECTS {
            let mut attempt = Request::new(request.method().clone(), request.url().clone());
            *attempt.headers_mut() = request.headers().clone();
            *attempt.body_mut() = Some(in_pieces(upload.clone(), progress.clone()));
            let answer = self.client.execute(attempt).await.map_err(unanswered)?;
            let location = answer
                .headers()
                .get(LOCATION)
                .filter(|_| answer.status().is_redirection());
            let Some(url) = location.and_then(|location| request.url().join(location.to_str().ok()?).ok())
            else {
                return Ok(answer);
            };
            if url.origin() != request.url().origin() {
                request.headers_mut().remove(AUTHORIZATION);
            }
            *request.url_mut() = url;
        }
        Err(Failure(
            Error::other("the server redirects too many times"),
            false,
        ))
    }
}

fn in_pieces(upload: Bytes, progress: watch::Sender<usize>) -> Body {
    let pieces = (0..upload.len()).step_by(PIECE).map(move |start| {
        let end = upload.len().min(start + PIECE);
        progress.send_replace(end);
        Ok::<_, Error>(upload.slice(start..end))
    });
    Body::wrap_stream(futures::stream::iter(pieces))
}

/// Completes once a request has made no progress for too long.
async fn stalled(mut uploaded: watch::Receiver<usize>, idle_timeout: Duration) -> Failure {
    loop {
        let mib = u32::try_from(*uploaded.borrow_and_update() >> 20).unwrap_or(u32::MAX);
        let limit = idle_timeout * (1 + mib.min(MAX_BUFFERED_MIB));
        if !matches!(tokio::time::timeout(limit, uploaded.changed()).await, Ok(Ok(()))) {
            let text = format!("the server has not responded for {} s", limit.as_secs());
            return Failure(Error::new(ErrorKind::TimedOut, text), true);
        }
    }
}

/// An error with its chain of causes, as reqwest's own message has no detail. The URL is omitted: it may contain a reusable signature.
fn unanswered(error: reqwest::Error) -> Failure {
    let error = error.without_url();
    let mut text = error.to_string();
    let mut cause = std::error::Error::source(&error);
    while let Some(inner) = cause {
        text = format!("{text}: {inner}");
        cause = inner.source();
    }
    Failure(Error::other(text), true)
}

/// The kind of error that a status means.
pub(crate) fn kind(status: StatusCode) -> ErrorKind {
    match status {
        StatusCode::NOT_FOUND => ErrorKind::NotFound,
        StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN | StatusCode::METHOD_NOT_ALLOWED => {
            ErrorKind::PermissionDenied
        }
        StatusCode::RANGE_NOT_SATISFIABLE | StatusCode::UNPROCESSABLE_ENTITY => ErrorKind::UnexpectedEof,
        StatusCode::INSUFFICIENT_STORAGE => ErrorKind::StorageFull,
        _ => ErrorKind::Other,
    }
}

/// A server's text as one short line without control characters. Of a proxy's error page, that is the title.
pub(crate) fn excerpt(text: &str) -> String {
    let title = text
        .split_once("<title>")
        .and_then(|(_, rest)| rest.split_once("</title>"));
    let text = title.map_or(text, |(title, _)| title);
    let words = text.split(|c: char| c.is_whitespace() || c.is_control());
    let words: Vec<&str> = words.filter(|word| !word.is_empty()).collect();
    words.join(" ").chars().take(MAX_REASON).collect()
}

/// A status with the server's text, unless the text only repeats the status.
pub(crate) fn status_with(status: StatusCode, text: &str) -> String {
    let (status, text) = (status.to_string(), excerpt(text));
    match status.contains(&text) {
        true => status,
        false => format!("{status}: {text}"),
    }
}

/// A file's content as one body.
pub(crate) fn body(content: &BytesList) -> Bytes {
    match content.slice() {
        [one] => one.clone(),
        pieces => pieces.concat().into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::with_server;
    use axum::response::Redirect;
    use axum::routing::post;
    use futures::StreamExt as _;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

    fn upload(url: &str, bytes: usize) -> Bytes {
        let mut requests = Requests::new(None).unwrap();
        requests.idle_timeout = Duration::from_secs(1);
        let refused = |status: StatusCode, _: &str| Failure(Error::other(status.to_string()), false);
        let content = Bytes::from(vec![7; bytes]);
        let answer = requests.ask(None, Some(&content), |client| client.post(url), refused);
        answer.unwrap()
    }

    /// Reads 4 MiB a second, and answers with the number of bytes.
    async fn read_slowly(request: axum::extract::Request) -> String {
        let (mut body, mut read) = (request.into_body().into_data_stream(), 0);
        let start = tokio::time::Instant::now();
        while let Some(Ok(piece)) = body.next().await {
            read += piece.len();
            tokio::time::sleep_until(start + Duration::from_micros(read as u64 / 4)).await;
        }
        read.to_string()
    }

    #[test]
    fn a_slow_upload_outlasts_the_idle_timeout() {
        let attempts = Arc::new(AtomicUsize::new(0));
        let counted = attempts.clone();
        let router = axum::Router::new().fallback(move |request| {
            counted.fetch_add(1, Relaxed);
            read_slowly(request)
        });
        with_server(router, |url| assert_eq!(upload(url, 26_000_000), "26000000"));
        assert_eq!(attempts.load(Relaxed), 1);
    }

    #[test]
    fn a_silent_server_is_asked_again() {
        let attempts = Arc::new(AtomicUsize::new(0));
        let router = axum::Router::new().fallback(move |request| async move {
            if attempts.fetch_add(1, Relaxed) == 0 {
                tokio::time::sleep(Duration::from_secs(3)).await;
                return "too late".to_owned();
            }
            read_slowly(request).await
        });
        with_server(router, |url| assert_eq!(upload(url, 10), "10"));
    }

    #[test]
    fn a_refusal_is_one_short_line() {
        let shown = |text: &str| status_with(StatusCode::FORBIDDEN, text);
        assert_eq!(shown("Forbidden\n"), "403 Forbidden");
        assert_eq!(shown("over\r\n\x1bquota"), "403 Forbidden: over quota");
        assert_eq!(
            shown("<html><title>Blocked</title><body>"),
            "403 Forbidden: Blocked"
        );
        assert_eq!(excerpt(&"ä".repeat(9000)).chars().count(), MAX_REASON);
    }

    #[test]
    fn threads_send_their_requests_concurrently() {
        let all_arrived = Arc::new(tokio::sync::Barrier::new(8));
        let router = axum::Router::new().fallback(move || async move {
            match tokio::time::timeout(Duration::from_secs(30), all_arrived.wait()).await {
                Ok(_) => StatusCode::OK,
                Err(_) => StatusCode::CONFLICT,
            }
        });
        with_server(router, |url| {
            let requests = Requests::new(None).unwrap();
            let refused = |status: StatusCode, _: &str| Failure(Error::other(status.to_string()), false);
            std::thread::scope(|scope| {
                for _ in 0..8 {
                    scope.spawn(|| {
                        requests
                            .ask(None, None, |client| client.get(url), refused)
                            .unwrap()
                    });
                }
            });
        });
    }

    #[test]
    fn an_upload_follows_a_redirect() {
        let router = axum::Router::new().route("/new", post(read_slowly));
        let router = router.fallback(async |_: Bytes| Redirect::permanent("/new"));
        with_server(router, |url| assert_eq!(upload(url, 10), "10"));
    }
}
