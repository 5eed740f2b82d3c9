//! `/bramble/contexts`: client certificates for this API, for `bramble context`. Docker has no such routes.

use crate::state::ApiState;
use axum::Json;
use axum::Router;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{delete, get};
use controlapi::Request;
use httpd::HttpError;
use httpd::body::JsonBody;
use model::ClientCredentials;
use model::ContextRequest;
use model::Grant;

/// The routes; only the leader answers them.
pub(crate) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/bramble/contexts", get(list).post(create))
        .route("/bramble/contexts/{id}", delete(revoke))
}

async fn list(State(state): State<ApiState>) -> Result<Json<Vec<Grant>>, HttpError> {
    Ok(Json(state.backend.view().await?.grants()))
}

async fn create(
    State(state): State<ApiState>,
    JsonBody(wanted): JsonBody<ContextRequest>,
) -> Result<(StatusCode, Json<ClientCredentials>), HttpError> {
    let made = state.backend.create_context(wanted).await?;
    Ok((StatusCode::CREATED, Json(made)))
}

async fn revoke(State(state): State<ApiState>, Path(id): Path<String>) -> Result<StatusCode, HttpError> {
    state.submit_to_swarm(Request::RevokeAccess(id)).await?;
    Ok(StatusCode::NO_CONTENT)
}
