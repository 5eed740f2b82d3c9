//! `/bramble/apps`: the newer images of services, for `bramble app` and the web page. Docker has no such routes.
//!
//! Updates and restores are operations: [`management::UpdateApp`] and [`management::RestoreApp`].

use super::services;
use crate::Error;
use crate::state::ApiState;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, put};
use axum::{Json, Router};
use controlapi::Request;
use httpd::{HttpError, JsonList};
use management::ImageUpdateStatus;

/// The routes; only the leader answers them.
pub(crate) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/bramble/apps", get(list))
        .route("/bramble/apps/{id}", get(inspect))
        .route("/bramble/apps/{id}/check", put(check))
        .route("/bramble/apps/{id}/dismiss", put(dismiss))
}

async fn find(state: &ApiState, wanted: &str) -> Result<ImageUpdateStatus, Error> {
    let view = state.backend.view().await?;
    let service = services::one(&view, wanted)?;
    Ok(view.image_update(&service))
}

async fn list(State(state): State<ApiState>) -> Result<JsonList<ImageUpdateStatus>, HttpError> {
    Ok(JsonList(state.backend.view().await?.image_updates()))
}

async fn inspect(
    State(state): State<ApiState>,
    Path(id): Path<String>,
) -> Result<Json<ImageUpdateStatus>, HttpError> {
    Ok(Json(find(&state, &id).await?))
}

/// Asks the registry now. Its error is part of the status.
async fn check(
    State(state): State<ApiState>,
    Path(id): Path<String>,
) -> Result<Json<ImageUpdateStatus>, HttpError> {
    let app = find(&state, &id).await?;
    state.backend.check_image(&app.id).await?;
    Ok(Json(find(&state, app.id.as_str()).await?))
}

async fn dismiss(State(state): State<ApiState>, Path(id): Path<String>) -> Result<StatusCode, HttpError> {
    let service = services::one(&state.backend.view().await?, &id)?;
    state
        .backend
        .submit(Request::DismissAppFailure(service.id))
        .await?;
    Ok(StatusCode::NO_CONTENT)
}
