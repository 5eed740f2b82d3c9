//! A client of the Engine API, for the commands of `bramble`, the web page and the health check after an update.

mod host;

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
use serde::de::DeserializeOwned;
use std::path::PathBuf;
use std::time::Duration;
use tokio_util::io::ReaderStream;

/// For an answer.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Largest answer, in bytes: a list of all that the largest store of a cluster holds.
const MAX_ANSWER: usize = 256 << 20;
/// Longest line of an answer that comes line by line, in bytes.
const MAX_LINE: usize = 64 << 10;

type Body = BoxBody<Bytes, std::io::Error>;

/// The Engine API at one place.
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
        let body = value.to_string();
        Self {
            size: body.len() as u64,
            body: Full::new(Bytes::from(body))
                .map_err(|never| match never {})
                .boxed(),
        }
    }

    /// A file of this size, in bytes; `sent` is called with how many of them went out.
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

/// The API says no.
#[derive(Debug)]
pub struct Refused {
    /// In HTTP's numbers.
    pub status: u16,
    /// In the API's words.
    pub message: String,
}

impl Refused {
    /// True if whoever answered has an older release, which does not know the route.
    pub fn is_unknown(&self) -> bool {
        self.status == 404 && self.message.contains("page not found")
    }

    /// True if there is no such object.
    pub fn is_missing(&self) -> bool {
        self.status == 404 && !self.is_unknown()
    }
}

impl std::fmt::Display for Refused {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Refused {}

/// The status with which the API has refused something; none if something else broke.
pub fn status(error: &anyhow::Error) -> Option<u16> {
    error.downcast_ref::<Refused>().map(|refused| refused.status)
}

/// Adds the reason to an error if `who` has an older release, which does not know the route to `what`.
pub fn explain_older_release(error: anyhow::Error, who: &str, what: &str) -> anyhow::Error {
    match error.downcast_ref::<Refused>() {
        Some(refused) if refused.is_unknown() => error.context(format!(
            "{who} has an older release, which can't {what}: bramble update"
        )),
        _ => error,
    }
}

impl ApiClient {
    /// The one at this socket.
    pub fn new(socket: PathBuf) -> Self {
        Self {
            host: Host::Unix(socket),
        }
    }

    /// The one at this socket; if none is named, at the host in DOCKER_HOST, else at the usual socket.
    ///
    /// # Errors
    /// If the host in DOCKER_HOST can't be used.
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

    /// The process that serves this socket: another one means that it was started again.
    ///
    /// # Errors
    /// If nobody does, or it is no socket of this machine.
    pub async fn process(&self) -> anyhow::Result<i32> {
        let Host::Unix(socket) = &self.host else {
            anyhow::bail!("{}: the process is not known from here", self.host);
        };
        let pid = connect_unix(socket).await?.peer_cred()?.pid();
        pid.with_context(|| format!("{}: served from another pid namespace", self.host))
    }

    /// Asks and reads the answer's JSON.
    ///
    /// # Errors
    /// In the API's words if it says no.
    pub async fn json<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<serde_json::Value>,
    ) -> anyhow::Result<T> {
        let answer = self.ask(method, path, body).await?;
        serde_json::from_slice(&answer).with_context(|| format!("the answer to {path}"))
    }

    /// Asks; the answer's body.
    ///
    /// # Errors
    /// In the API's words if it says no.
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
            .with_context(|| format!("no answer at {} in time", self.host))?
    }

    /// Posts something that is worked on for long; `line` is called with each line of the answer.
    ///
    /// # Errors
    /// [`Refused`] if the API says no; else whatever broke.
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

    /// Posts something that is worked on for long, and reads the answer's JSON: its last line.
    ///
    /// # Errors
    /// [`Refused`] if the API says no, also at the end of its work; else whatever broke.
    pub async fn work<T: DeserializeOwned>(
        &self,
        path: &str,
        request: &serde_json::Value,
    ) -> anyhow::Result<T> {
        let mut answer = Vec::new();
        let on_data = |piece: &[u8]| {
            anyhow::ensure!(
                answer.len() + piece.len() <= MAX_ANSWER,
                "the answer to {path} is too long"
            );
            answer.extend_from_slice(piece);
            Ok(())
        };
        self.download(path, Upload::json(request), on_data).await?;
        let text = String::from_utf8_lossy(&answer);
        let last = text.trim_end().lines().last().unwrap_or_default();
        // Some answers are empty.
        let answer: serde_json::Value = serde_json::from_str(last).unwrap_or_default();
        if let Some(error) = answer["error"].as_str() {
            anyhow::bail!("{error}");
        }
        serde_json::from_value(answer).with_context(|| format!("the answer to {path}"))
    }

    /// Posts something; `on_data` is called with each piece of the answer.
    ///
    /// # Errors
    /// [`Refused`] if the API says no; else whatever broke, also in `on_data`.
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
            .with_context(|| format!("no answer at {} in time", self.host))??;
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
    // Ends with the answer's body.
    tokio::spawn(connection);
    Ok(sender.send_request(request).await?)
}

async fn whole(answer: Response<Incoming>) -> anyhow::Result<Bytes> {
    let status = answer.status();
    let body = Limited::new(answer.into_body(), MAX_ANSWER).collect().await;
    let body = body.map_err(|error| anyhow::anyhow!("{error}"))?.to_bytes();
    if status.is_success() {
        return Ok(body);
    }
    let error: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
    let message = error["message"].as_str().map(str::to_owned);
    Err(Refused {
        status: status.as_u16(),
        message: message.unwrap_or_else(|| format!("the Engine API answers {status}")),
    }
    .into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_older_release_does_not_say_that_an_object_is_missing() {
        let is_missing = |status, message: &str| {
            let message = message.to_owned();
            Refused { status, message }.is_missing()
        };
        assert!(is_missing(404, "volume db not found"));
        assert!(!is_missing(404, "page not found"));
        assert!(!is_missing(503, "no manager leads"));
    }
}
