//! A typed request to another node's Engine API.

use super::IdempotencyKey;
use super::failover::Retry;
use crate::Error;
use crate::backend::Stream;
use crate::roles::Client;
use axum::http::{Method, Request, header};
use axum::response::Response;
use bytes::Bytes;
use futures::future::{BoxFuture, ready};
use httpd::body::{self, incoming, whole};
use httpd::read_list;
use model::errdefs::REASON_HEADER;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Display;

/// Longest error message of another node, in bytes.
const MAX_ERROR: usize = 64 << 10;

/// Turns the body of a successful answer into the reply, given a limit in bytes.
type Decode<T> = fn(Stream<Bytes>, usize) -> BoxFuture<'static, Result<T, Error>>;

/// A request whose reply is a `T`. Only [`super::calls`] makes them.
pub struct Call<T> {
    pub(super) spec: Spec,
    decode: Decode<T>,
    limit: usize,
}

/// The part of a [`Call`] that is sent.
pub(super) struct Spec {
    method: Method,
    uri: String,
    headers: Vec<(&'static str, String)>,
    body: Bytes,
    pub retry: Retry,
    pub key: IdempotencyKey,
}

impl Call<()> {
    /// A request without a body, whose reply is ignored. [`Self::arg`] fills the `{…}` of the route.
    pub(super) fn new(method: Method, route: &str) -> Self {
        let spec = Spec {
            retry: Retry::of(&method),
            method,
            uri: route.to_owned(),
            headers: Vec::new(),
            body: Bytes::new(),
            key: IdempotencyKey::generate(),
        };
        Self {
            spec,
            decode: |_, _| Box::pin(ready(Ok(()))),
            limit: 0,
        }
    }

    /// Fills the next `{…}` of the route.
    pub(super) fn arg(mut self, value: &str) -> Self {
        let uri = &mut self.spec.uri;
        if let Some((start, end)) = uri.find('{').zip(uri.find('}')) {
            uri.replace_range(start..=end, &escape(value));
        }
        self
    }

    /// Adds a query parameter.
    pub(super) fn query(mut self, name: &str, value: impl Display) -> Self {
        let separator = if self.spec.uri.contains('?') { '&' } else { '?' };
        self.spec.uri += &format!("{separator}{name}={}", escape(&value.to_string()));
        self
    }

    /// Adds a query parameter if it has a value.
    pub(super) fn query_if(self, name: &str, value: Option<impl Display>) -> Self {
        value
            .into_iter()
            .fold(self, |call, value| call.query(name, value))
    }

    /// Adds a header if it has a value.
    pub(super) fn header_if(mut self, name: &'static str, value: Option<String>) -> Self {
        self.spec.headers.extend(value.map(|value| (name, value)));
        self
    }

    /// Sends a value as JSON.
    pub(super) fn body(self, value: &(impl Serialize + ?Sized)) -> Self {
        // Strings, numbers, lists and maps with string keys always serialize.
        self.bytes(serde_json::to_vec(value).unwrap_or_default().into())
    }

    /// Sends these bytes.
    pub(super) fn bytes(mut self, body: Bytes) -> Self {
        self.spec.body = body;
        self
    }

    /// Overrides the retry policy that follows from the method.
    pub(super) fn retry(mut self, retry: Retry) -> Self {
        self.spec.retry = retry;
        self
    }

    /// The reply is a JSON value.
    pub(super) fn json<T: DeserializeOwned + Send + 'static>(self) -> Call<T> {
        self.reply(body::MAX_ANSWER, |body, limit| {
            Box::pin(body::whole_json(body, limit))
        })
    }

    /// The reply is a JSON list of at most `limit` bytes, which is parsed as it arrives.
    pub(super) fn list<T: DeserializeOwned + Send + 'static>(self, limit: usize) -> Call<Vec<T>> {
        self.reply(limit, |body, limit| Box::pin(read_list(body, limit)))
    }

    /// A `GET` of the table in [`management::api`] whose reply is such a list.
    pub(super) fn list_of<T: DeserializeOwned + Send + 'static>(
        call: management::api::Call<Vec<T>>,
        limit: usize,
    ) -> Call<Vec<T>> {
        Self::new(Method::GET, &call.uri).list(limit)
    }

    /// The reply is a stream of lines, each of at most `limit` bytes.
    pub(super) fn lines(self, limit: usize) -> Call<Stream<String>> {
        self.reply(limit, |body, limit| Box::pin(ready(Ok(body::lines(body, limit)))))
    }

    /// The reply is a stream of bytes.
    pub(super) fn stream(self) -> Call<Stream<Bytes>> {
        self.reply(0, |body, _| Box::pin(ready(Ok(body))))
    }

    fn reply<T>(self, limit: usize, decode: Decode<T>) -> Call<T> {
        let spec = self.spec;
        Call { spec, decode, limit }
    }
}

impl<T> Call<T> {
    /// The key of this call, with the attempts made so far.
    pub(crate) fn key(&self) -> &IdempotencyKey {
        &self.spec.key
    }

    /// The HTTP request. The daemon's own requests have the role `admin`.
    pub(super) fn request(&self) -> Result<Request<Bytes>, Error> {
        let Spec {
            method,
            uri,
            headers,
            body,
            ..
        } = &self.spec;
        let mut request = Request::builder().method(method).uri(uri);
        for (name, value) in headers {
            request = request.header(*name, value);
        }
        let request = request
            .header(header::CONTENT_TYPE, "application/json")
            .body(body.clone());
        let mut request =
            request.map_err(|error| Error::Invalid(format!("invalid request {method} {uri}: {error}")))?;
        Client::local().mark(request.headers_mut());
        Ok(request)
    }

    /// The reply in an answer, or the answer's error.
    pub(super) async fn read(&self, answer: Response) -> Result<T, Error> {
        let (parts, body) = answer.into_parts();
        if parts.status.is_success() {
            return (self.decode)(incoming(body), self.limit).await;
        }
        let message = whole(incoming(body), MAX_ERROR).await?;
        let reason = parts.headers.get(REASON_HEADER).map(|reason| reason.as_bytes());
        Err(Error::from_answer(parts.status.as_u16(), reason, &message))
    }
}

/// Percent-encodes a path segment or a query value.
fn escape(value: &str) -> String {
    let escape = |byte: u8| match byte.is_ascii_alphanumeric() || b"-._~:@".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("%{byte:02X}"),
    };
    value.bytes().map(escape).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use httpd::query;

    #[test]
    fn arguments_cannot_change_the_route() {
        let odd = "a/../{b}?c=d&e#f% +ä";
        let call = Call::new(Method::GET, "/x/{first}/y/{*second}");
        let call = call
            .arg(odd)
            .arg("nginx:1")
            .query("q", odd)
            .query_if("none", None::<u8>);
        let request = call.request().unwrap();
        let segments: Vec<&str> = request.uri().path().split('/').collect();
        assert_eq!(segments, ["", "x", &escape(odd), "y", "nginx:1"]);
        let query = query(request.uri());
        assert_eq!((query.text("q"), query.text("none")), (Some(odd), None));
    }
}
