//! A client of the Engine API, for the commands of `bramble`, the web page and the health check after an update.

mod change;
mod host;

pub use change::change;
pub use host::{Host, socket};

use anyhow::Context as _;
use bytes::Bytes;
use futures::StreamExt as _;
use host::{Connection, connect_unix};
use http::{Method, Request, Response, header};
use http_body_util::combinators::BoxBody;
use http_body_util::{BodyExt, Full, Limited, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper_util::rt::TokioIo;
use model::errdefs::{Error, REASON_HEADER, Reason};
use serde::de::DeserializeOwned;
use std::path::PathBuf;
use std::time::Duration;
use tokio_util::io::ReaderStream;

/// Timeout for a response.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Largest response, in bytes: enough to list everything in the largest store.
const MAX_ANSWER: usize = 256 << 20;
/// Longest line of a streamed response, in bytes.
const MAX_LINE: usize = 64 << 10;

type Body = BoxBody<Bytes, std::io::Error>;

/// A client of one Engine API endpoint.
pub struct ApiClient {
    host: Host,
}

/// A body to be sent.
#[derive(Default)]
pub struct Upload {
    size: u64,
    body: Body,
}

impl Upload {
    /// A value in JSON.
    pub fn json(value: &serde_json::Value) -> Self {
        Self::bytes(value.to_string().into_bytes())
    }

    /// These bytes.
    pub fn bytes(body: Vec<u8>) -> Self {
        Self {
            size: body.len() as u64,
            body: Full::new(Bytes::from(body))
                .map_err(|never| match never {})
                .boxed(),
        }
    }

    /// A file of `size` bytes. `sent` is called with the number of bytes sent so far.
    pub fn file(file: tokio::fs::File, size: u64, mut sent: impl FnMut(u64) + Send + Sync + 'static) -> Self {
        let mut total = 0;
        let pieces = ReaderStream::with_capacity(file, 256 << 10).map(move |piece| {
            let piece = piece?;
            total += piece.len() as u64;
            sent(total);
            Ok(Frame::data(piece))
        });
        let body = BodyExt::boxed(StreamBody::new(pieces));
        Self { size, body }
    }
}

/// The HTTP status of an error response; none if the request failed in another way.
pub fn status(error: &anyhow::Error) -> Option<u16> {
    error.downcast_ref::<Error>().map(Error::status)
}

/// The reason of an error response, if it has one.
pub fn reason(error: &anyhow::Error) -> Option<Reason> {
    error.downcast_ref::<Error>()?.reason()
}

/// True if the daemon that responded has an older release, which lacks the route.
pub fn is_unknown_route(error: &anyhow::Error) -> bool {
    reason(error) == Some(Reason::UnknownRoute)
}

/// True if the API says that the object does not exist.
pub fn is_missing(error: &anyhow::Error) -> bool {
    status(error) == Some(404) && !is_unknown_route(error)
}

/// Adds advice to an error if `who` has an older release, which lacks the route to do `what`.
pub fn explain_older_release(error: anyhow::Error, who: &str, what: &str) -> anyhow::Error {
    match is_unknown_route(&error) {
        true => error.context(format!(
            "{who} runs an older release, which cannot {what}: update it with bramble update"
        )),
        false => error,
    }
}

impl ApiClient {
    /// A client of this socket.
    pub fn new(socket: PathBuf) -> Self {
        Self {
            host: Host::Unix(socket),
        }
    }

    /// A client of the given socket, or else of the host in DOCKER_HOST, or else of the default socket.
    ///
    /// # Errors
    /// If the host in DOCKER_HOST cannot be used.
    pub fn find(socket: Option<PathBuf>) -> anyhow::Result<Self> {
        match socket {
            Some(socket) => Ok(Self::new(socket)),
            None => Ok(Self::at(Host::find(None, None)?)),
        }
    }

    /// A client of this host.
    pub fn at(host: Host) -> Self {
        Self { host }
    }

    /// Sends a GET request, as [`Self::json`] does.
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<T> {
        self.json(Method::GET, path, None).await
    }

    /// The ID of the process that serves this socket. It changes when the daemon restarts.
    ///
    /// # Errors
    /// If the daemon is not listening, or the host is not a local socket.
    pub async fn process(&self) -> anyhow::Result<i32> {
        let Host::Unix(socket) = &self.host else {
            anyhow::bail!("{}: cannot determine the process of a remote daemon", self.host);
        };
        let pid = connect_unix(socket).await?.peer_cred()?.pid();
        pid.with_context(|| format!("{}: served from another pid namespace", self.host))
    }

    /// Sends a request, and parses the response as JSON.
    ///
    /// # Errors
    /// The API's error, or a transport or parsing error.
    pub async fn json<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<serde_json::Value>,
    ) -> anyhow::Result<T> {
        let answer = self.ask(method, path, body).await?;
        serde_json::from_slice(&answer).with_context(|| format!("parsing the response to {path}"))
    }

    /// Sends a request, and returns the response's body.
    ///
    /// # Errors
    /// The API's error, or a transport error.
    pub async fn ask(
        &self,
        method: Method,
        path: &str,
        body: Option<serde_json::Value>,
    ) -> anyhow::Result<Bytes> {
        let asked = async {
            let body = body.map(|body| body.to_string()).unwrap_or_default();
            let request = Request::builder()
                .method(method)
                .uri(path)
                .header(header::HOST, "bramble")
                .header(header::CONTENT_TYPE, "application/json")
                .body(
                    Full::new(Bytes::from(body))
                        .map_err(|never| match never {})
                        .boxed(),
                )?;
            let answer = exchange(self.host.connect().await?, request).await?;
            whole(answer).await
        };
        tokio::time::timeout(TIMEOUT, asked)
            .await
            .with_context(|| format!("no answer from {} in time", self.host))?
    }

    /// Posts a long-running request, and calls `line` with each line of the response.
    ///
    /// # Errors
    /// [`Error`] if the API rejects the request; otherwise a transport error.
    pub async fn post(&self, path: &str, upload: Upload, mut line: impl FnMut(&[u8])) -> anyhow::Result<()> {
        let mut kept = Vec::new();
        let on_data = |piece: &[u8]| {
            for byte in piece {
                match byte {
                    b'\n' => line(&std::mem::take(&mut kept)),
                    _ if kept.len() < MAX_LINE => kept.push(*byte),
                    _ => {}
                }
            }
            Ok(())
        };
        self.download(path, upload, on_data).await
    }

    /// Posts a long-running request, and parses the response's last line as JSON.
    ///
    /// # Errors
    /// [`Error`] if the API rejects the request; otherwise the failure that it reports at the end, or a transport error.
    pub async fn work<T: DeserializeOwned>(
        &self,
        path: &str,
        request: &serde_json::Value,
    ) -> anyhow::Result<T> {
        let mut answer = Vec::new();
        let on_data = |piece: &[u8]| {
            anyhow::ensure!(
                answer.len() + piece.len() <= MAX_ANSWER,
                "the response to {path} is too long"
            );
            answer.extend_from_slice(piece);
            Ok(())
        };
        self.download(path, Upload::json(request), on_data).await?;
        let text = String::from_utf8_lossy(&answer);
        let last = text.trim_end().lines().last().unwrap_or_default();
        // Some responses are empty.
        let answer: serde_json::Value = serde_json::from_str(last).unwrap_or_default();
        if let Some(error) = answer["error"].as_str() {
            anyhow::bail!("{error}");
        }
        model::json::from_value(&answer).with_context(|| format!("parsing the response to {path}"))
    }

    /// Posts a request, and calls `on_data` with each chunk of the response.
    ///
    /// # Errors
    /// [`Error`] if the API rejects the request; otherwise a transport error, or the error of `on_data`.
    pub async fn download(
        &self,
        path: &str,
        Upload { size, body }: Upload,
        mut on_data: impl FnMut(&[u8]) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let request = Request::builder()
            .method(Method::POST)
            .uri(path)
            .header(header::HOST, "bramble")
            .header(header::CONTENT_TYPE, "application/octet-stream")
            .header(header::CONTENT_LENGTH, size)
            .body(body)?;
        let wire = tokio::time::timeout(TIMEOUT, self.host.connect())
            .await
            .with_context(|| format!("no answer from {} in time", self.host))??;
        let answer = exchange(wire, request).await?;
        if !answer.status().is_success() {
            whole(answer).await?;
            return Ok(());
        }
        let mut body = answer.into_body();
        while let Some(frame) = body.frame().await {
            on_data(&frame?.into_data().unwrap_or_default())?;
        }
        Ok(())
    }
}

async fn exchange(wire: Box<dyn Connection>, request: Request<Body>) -> anyhow::Result<Response<Incoming>> {
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(wire)).await?;
    // The task ends with the response's body.
    tokio::spawn(connection);
    Ok(sender.send_request(request).await?)
}

async fn whole(answer: Response<Incoming>) -> anyhow::Result<Bytes> {
    let (head, body) = answer.into_parts();
    let body = Limited::new(body, MAX_ANSWER).collect().await;
    let body = body.map_err(|error| anyhow::anyhow!("{error}"))?.to_bytes();
    if head.status.is_success() {
        return Ok(body);
    }
    let reason = head.headers.get(REASON_HEADER).map(header::HeaderValue::as_bytes);
    Err(Error::from_answer(head.status.as_u16(), reason, &body).into())
}

/// Builds the single-threaded runtime that a command runs its requests on.
pub fn runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_route_does_not_mean_that_the_object_is_missing() {
        let missing = |error: Error| is_missing(&anyhow::Error::new(error).context("asking"));
        assert!(missing(Error::not_found("volume db")));
        assert!(!missing(
            Error::not_found("reworded").because(Reason::UnknownRoute)
        ));
        assert!(!missing(Error::Unavailable("no manager leads".to_owned())));
    }
}
