//! Refusals of requests whose bodies are still on their way.

use crate::Error;
use crate::http::{HttpError, body};
use axum::extract::Request;
use axum::response::{IntoResponse as _, Response};

/// The refusal of a request, which is read to its end: a client whose sending fails does not look at the answer.
pub async fn refused(request: Request, error: &Error) -> Response {
    let (parts, body) = request.into_parts();
    let _ = body::read(&parts.headers, body).await;
    HttpError(error.clone()).into_response()
}
