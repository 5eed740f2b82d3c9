//! Answers that are lines of JSON, as those of a pull: progress, and errors in the middle of it.

use crate::body::stream;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use exec::local::Stream;
use model::errdefs::Error;
use serde_json::{Value, json};

/// Lines of JSON as they come.
pub fn lines(pieces: Stream<Bytes>) -> Response {
    ([(header::CONTENT_TYPE, "application/json")], stream(pieces)).into_response()
}

/// A line of JSON.
pub fn line(value: &Value) -> Bytes {
    format!("{value}\r\n").into()
}

/// An error in the middle of an answer, as the docker command looks for it.
pub fn error_line(error: &Error) -> Bytes {
    let text = error.to_string();
    line(&json!({ "errorDetail": { "message": text }, "error": text }))
}
