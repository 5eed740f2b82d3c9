//! `/bramble/ups`: the UPS that the boards watch, for `bramble ups` and the web page. Docker has no such routes.

use crate::state::ApiState;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use controlapi::Request;
use controlapi::ups::UpsChange;
use httpd::HttpError;
use httpd::body::ExactJson;
use model::ups::{UpsRequest, UpsStatus};

/// The routes; only the leader answers them.
pub(crate) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/bramble/ups", get(status).put(set).delete(remove))
        .route("/bramble/ups/resume", post(resume))
}

async fn status(State(state): State<ApiState>) -> Result<Json<UpsStatus>, HttpError> {
    let mut status = state.backend.view().await?.ups();
    let address = status.address.as_deref();
    match address.and_then(|address| state.backend.last_ups_poll(address)) {
        Some(Ok(reading)) => status.reading = Some(reading),
        Some(Err(error)) => status.error = Some(error),
        None => {}
    }
    Ok(Json(status))
}

async fn set(
    State(state): State<ApiState>,
    ExactJson(request): ExactJson<UpsRequest>,
) -> Result<StatusCode, HttpError> {
    let address = state.backend.try_ups(&request).await?;
    submit(&state, UpsChange::Set(address, request.login)).await
}

async fn remove(State(state): State<ApiState>) -> Result<StatusCode, HttpError> {
    submit(&state, UpsChange::Remove).await
}

async fn resume(State(state): State<ApiState>) -> Result<StatusCode, HttpError> {
    submit(&state, UpsChange::Resume).await
}

async fn submit(state: &ApiState, change: UpsChange) -> Result<StatusCode, HttpError> {
    state.backend.submit(Request::Ups(change)).await?;
    Ok(StatusCode::NO_CONTENT)
}
