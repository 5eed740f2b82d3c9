//! Requests whose bodies or replies are streams: uploads, long work, and commands in containers.

use crate::{ApiClient, MAX_ANSWER, request};
use anyhow::Context as _;
use axum::body::Body;
use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{StreamExt as _, TryStreamExt as _};
use http::{Extensions, HeaderValue, Request, header};
use management::api::Call;
use model::errdefs::Error;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio_util::io::ReaderStream;

/// Longest line of a streamed response, in bytes.
const MAX_LINE: usize = 64 << 10;

/// A body to be sent.
#[derive(Default)]
pub struct Upload {
    size: Option<u64>,
    body: Body,
}

impl Upload {
    /// These bytes.
    pub fn bytes(body: Vec<u8>) -> Self {
        Self {
            size: Some(body.len() as u64),
            body: body.into(),
        }
    }

    /// A file of `size` bytes. `sent` is called with the number of bytes sent so far.
    pub fn file(file: tokio::fs::File, size: u64, sent: impl FnMut(u64) + Send + Sync + 'static) -> Self {
        let body = Body::from_stream(ReaderStream::with_capacity(file, 256 << 10));
        let size = Some(size);
        Self { size, body }.with_progress(sent)
    }

    /// The body of another request or response.
    pub fn stream(body: Body) -> Self {
        Self { size: None, body }
    }

    /// Calls `sent` with the number of bytes sent so far.
    #[must_use]
    pub fn with_progress(self, mut sent: impl FnMut(u64) + Send + 'static) -> Self {
        let mut total = 0_u64;
        let pieces = self.body.into_data_stream().inspect_ok(move |piece| {
            total += piece.len() as u64;
            sent(total);
        });
        Self {
            size: self.size,
            body: Body::from_stream(pieces),
        }
    }

    fn request<T>(self, call: &Call<T>) -> Result<Request<Body>, Error> {
        let mut request = request(call.method, &call.uri, None)?;
        let headers = request.headers_mut();
        headers.insert(
            header::CONTENT_TYPE,
            HeaderValue::from_static("application/octet-stream"),
        );
        headers.extend(
            self.size
                .map(|size| (header::CONTENT_LENGTH, HeaderValue::from(size))),
        );
        *request.body_mut() = self.body;
        Ok(request)
    }
}

impl ApiClient {
    /// Sends a request with an upload as its body, and calls `line` with each line of the response.
    ///
    /// # Errors
    /// The API's error, or 503 if the transport fails.
    pub async fn upload<T>(
        &self,
        call: Call<T>,
        upload: Upload,
        mut line: impl FnMut(&[u8]),
    ) -> Result<(), Error> {
        let request = upload.request(&call)?;
        let (mut pieces, mut kept) = (self.send(request).await?.into_data_stream(), Vec::new());
        while let Some(piece) = pieces.next().await {
            for byte in piece.map_err(crate::unavailable)? {
                match byte {
                    b'\n' => line(&std::mem::take(&mut kept)),
                    _ if kept.len() < MAX_LINE => kept.push(byte),
                    _ => {}
                }
            }
        }
        Ok(())
    }

    /// Sends a request with an upload as its body, and parses the reply.
    ///
    /// # Errors
    /// The API's error, or 503 if the transport fails.
    pub async fn put<T: DeserializeOwned>(&self, call: Call<T>, upload: Upload) -> Result<T, Error> {
        let answer = crate::read(self.send(upload.request(&call)?).await?).await?;
        serde_json::from_slice(&answer)
            .map_err(|error| Error::Internal(format!("parsing the response to {}: {error}", call.uri)))
    }

    /// Sends a request for long work, and parses the response's last line.
    ///
    /// # Errors
    /// [`Error`] if the API rejects the request, or the transport fails; otherwise the failure that the last line reports.
    pub async fn work<T: DeserializeOwned>(&self, call: Call<T>) -> anyhow::Result<T> {
        let uri = call.uri.clone();
        let answer = axum::body::to_bytes(self.open(call).await?, MAX_ANSWER).await;
        let answer = answer.map_err(crate::unavailable)?;
        let last = answer.trim_ascii_end().rsplit(|byte| *byte == b'\n').next();
        // Some responses are empty.
        let last: Value = serde_json::from_slice(last.unwrap_or_default()).unwrap_or_default();
        if let Some(error) = last["error"].as_str() {
            anyhow::bail!("{error}");
        }
        model::json::from_value(&last).with_context(|| format!("parsing the response to {uri}"))
    }

    /// Sends a request, and writes the response as it arrives. Blocks on `to`.
    ///
    /// # Errors
    /// The API's error, or that of the transport or of `to`.
    pub async fn download<T>(&self, call: Call<T>, mut to: impl std::io::Write) -> anyhow::Result<()> {
        let mut pieces = self.open(call).await?.into_data_stream();
        while let Some(piece) = pieces.next().await {
            to.write_all(&piece.map_err(crate::unavailable)?)?;
        }
        Ok(())
    }

    /// Creates a command in the container at a path (`/containers/{id}`), and returns the command's ID.
    ///
    /// # Errors
    /// The API's error.
    pub async fn create_exec(&self, container: &str, exec: Value) -> Result<String, Error> {
        let created: Value = self
            .call(Call::new("POST", format!("{container}/exec")).with(&exec))
            .await?;
        Ok(created["Id"].as_str().unwrap_or_default().to_owned())
    }

    /// Starts a command by its path (`…/exec/{id}/start`), for a client within the daemon. `input` is from `httpd::hijack::input`. The output
    /// comes as on a connection, also if the command can't be run.
    ///
    /// # Errors
    /// The API's error.
    pub async fn start_exec(
        &self,
        path: &str,
        options: &Value,
        input: Extensions,
    ) -> Result<BoxStream<'static, Result<Bytes, String>>, Error> {
        let mut request = request("POST", path, Some(options.clone()))?;
        *request.extensions_mut() = input;
        let output = self.send(request).await?.into_data_stream();
        Ok(output.map_err(|error| error.to_string()).boxed())
    }
}
