//! `/bramble/board-settings`: the boards' settings, for `bramble board settings` and the web page. Docker has no such routes.

use crate::state::ApiState;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::get;
use axum::{Json, Router};
use httpd::body::ExactJson;
use httpd::{HttpError, Query};
use model::board_settings::{SettingsChange, SettingsListing};

pub(super) fn routes() -> Router<ApiState> {
    Router::new().route("/bramble/board-settings", get(list).put(change))
}

async fn list(State(state): State<ApiState>) -> Result<Json<SettingsListing>, HttpError> {
    Ok(Json(state.backend.view().await?.board_settings()))
}

async fn change(
    State(state): State<ApiState>,
    query: Query,
    ExactJson(change): ExactJson<SettingsChange>,
) -> Result<StatusCode, HttpError> {
    let operation = query.text_or_empty("operation").into();
    let request = controlapi::Request::BoardSettings(operation, Box::new(change));
    state.backend.submit(request).await?;
    Ok(StatusCode::NO_CONTENT)
}
