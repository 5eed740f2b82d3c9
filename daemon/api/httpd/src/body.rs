//! Request bodies, read with a size limit and parsed as JSON, and streamed response bodies.

use crate::HttpError;
use axum::body::Body;
use axum::extract::{FromRequest, Request};
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse as _, Response};
use bytes::{Bytes, BytesMut};
use exec::local::Stream;
use futures::{StreamExt as _, TryStreamExt as _};
use model::errdefs::Error;
use serde::de::DeserializeOwned;
use std::time::Duration;
use tokio_util::codec::{FramedRead, LinesCodec};
use tokio_util::io::StreamReader;

/// Largest body, in bytes: a service with its configs' references is a few KiB; swarmkit takes 1.5 MiB.
pub const MAX_BODY: usize = 4 << 20;
/// Largest answer that is parsed as a whole, in bytes.
pub const MAX_ANSWER: usize = 16 << 20;
/// The timeout for such a body. Uploads are streams, and have none.
const BODY_TIMEOUT: Duration = Duration::from_secs(120);

/// Reads a body.
///
/// # Errors
/// 413 if it is too large, before it is read where its length is announced; 400 if it does not arrive in time.
pub async fn read(headers: &HeaderMap, body: Body) -> Result<Bytes, Error> {
    let too_large = || {
        Error::TooLarge(format!(
            "the request body is too large: the limit is {MAX_BODY} bytes"
        ))
    };
    if announced(headers).is_some_and(|length| length > MAX_BODY as u64) {
        return Err(too_large());
    }
    match tokio::time::timeout(BODY_TIMEOUT, axum::body::to_bytes(body, MAX_BODY)).await {
        Ok(read) => read.map_err(|_| too_large()),
        Err(_) => Err(Error::Invalid(format!(
            "the request body did not arrive within {} seconds",
            BODY_TIMEOUT.as_secs()
        ))),
    }
}

/// Reads the body of a request, and discards its head.
///
/// # Errors
/// Those of [`read`].
pub async fn of(request: Request) -> Result<Bytes, Error> {
    let (parts, body) = request.into_parts();
    read(&parts.headers, body).await
}

/// The refusal of a request, which is read to its end: a client whose sending fails does not look at the answer.
pub async fn refused(request: Request, error: &Error) -> Response {
    let _ = of(request).await;
    HttpError(error.clone()).into_response()
}

/// The length that a body announces, in bytes.
pub fn announced(headers: &HeaderMap) -> Option<u64> {
    headers.get(header::CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

/// JSON in a body, its names in any letter case.
///
/// # Errors
/// 400 with what is wrong and where.
pub fn json<T: DeserializeOwned>(body: &Bytes) -> Result<T, Error> {
    if body.is_empty() {
        return Err(Error::Invalid(
            "invalid JSON: got EOF while reading request body".to_owned(),
        ));
    }
    model::any_case::from_slice(body).map_err(|error| Error::Invalid(format!("invalid JSON: {error}")))
}

/// The body of a request, as [`json`] reads it.
pub struct JsonBody<T>(pub T);

impl<S: Sync, T: DeserializeOwned> FromRequest<S> for JsonBody<T> {
    type Rejection = HttpError;

    async fn from_request(request: Request, _: &S) -> Result<Self, HttpError> {
        Ok(Self(json(&of(request).await?)?))
    }
}

/// The body of a request in Bramble's own JSON. Unlike in [`JsonBody`], names are case-sensitive.
pub struct ExactJson<T>(pub T);

impl<S: Sync, T: DeserializeOwned> FromRequest<S> for ExactJson<T> {
    type Rejection = HttpError;

    async fn from_request(request: Request, _: &S) -> Result<Self, HttpError> {
        let value = serde_json::from_slice(&of(request).await?);
        Ok(Self(value.map_err(|error| {
            Error::Invalid(format!("invalid JSON: {error}"))
        })?))
    }
}

/// A stream of one chunk.
pub fn once(bytes: Bytes) -> Stream<Bytes> {
    Box::pin(futures::stream::iter([Ok(bytes)]))
}

/// The lines of a stream, each of at most `limit` bytes.
pub fn lines(body: Stream<Bytes>, limit: usize) -> Stream<String> {
    let reader = StreamReader::new(body.map_err(std::io::Error::other));
    let lines = FramedRead::new(reader, LinesCodec::new_with_max_length(limit));
    Box::pin(lines.map_err(|error| error.to_string()))
}

/// A stream as a body; an error breaks it off.
pub fn stream(stream: Stream<Bytes>) -> Body {
    Body::from_stream(stream.map(|piece| piece.map_err(std::io::Error::other)))
}

/// Reads the stream of another server's answer whole.
///
/// # Errors
/// 503 if it breaks off, or is longer than `most` bytes.
pub async fn whole(body: Stream<Bytes>, most: usize) -> Result<Bytes, Error> {
    let add = |mut all: BytesMut, piece: Bytes| async move {
        if all.len() + piece.len() > most {
            return Err("the response is too large".to_owned());
        }
        all.extend_from_slice(&piece);
        Ok(all)
    };
    let all = body.try_fold(BytesMut::new(), add).await;
    all.map(BytesMut::freeze).map_err(Error::Unavailable)
}

/// Like [`whole`], and parses the JSON.
///
/// # Errors
/// Those of [`whole`]; 500 if the JSON is no `T`.
pub async fn whole_json<T: DeserializeOwned>(body: Stream<Bytes>, limit: usize) -> Result<T, Error> {
    let content = whole(body, limit).await?;
    serde_json::from_slice(&content)
        .map_err(|error| Error::Internal(format!("invalid JSON in an answer: {error}")))
}

/// Parses an answer, so that a middleware can change it.
///
/// # Errors
/// Those of [`whole_json`].
pub async fn read_json<T: DeserializeOwned>(answer: Response) -> Result<T, Error> {
    whole_json(incoming(answer.into_body()), MAX_ANSWER).await
}

/// A body as a stream.
pub fn incoming(body: Body) -> Stream<Bytes> {
    Box::pin(
        body.into_data_stream()
            .map(|piece| piece.map_err(|error| error.to_string())),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_body_that_stalls_is_refused() {
        let stalled = stream(Box::pin(futures::stream::pending()));
        let refused = read(&HeaderMap::new(), stalled).await.unwrap_err();
        assert!(refused.to_string().contains("did not arrive"), "{refused}");
    }
}
