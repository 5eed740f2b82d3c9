//! Errors as responses in Docker's form: the kind's status and `{"message": …}`. The reason is sent as a header.

use axum::Json;
use axum::http::StatusCode;
use axum::response::{AppendHeaders, IntoResponse, Response};
use model::errdefs::{Error, REASON_HEADER};
use serde_json::json;

/// An error that a handler responds with.
#[derive(Debug)]
pub struct HttpError(pub Error);

impl From<Error> for HttpError {
    fn from(error: Error) -> Self {
        Self(error)
    }
}

impl IntoResponse for HttpError {
    fn into_response(self) -> Response {
        let status = StatusCode::from_u16(self.0.status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
        let reason = self.0.reason().map(|reason| (REASON_HEADER, reason.to_string()));
        (
            status,
            AppendHeaders(reason),
            Json(json!({ "message": self.0.to_string() })),
        )
            .into_response()
    }
}
