//! `/bramble/https`: the routes and their certificates, for `bramble https` and the web page. Docker has no such routes.

use crate::state::ApiState;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, post, put};
use axum::{Json, Router};
use controlapi::Request;
use controlapi::certificates::HttpsChange;
use httpd::HttpError;
use httpd::body::ExactJson;
use model::https::{AcmeSettings, HttpsStatus};

/// The routes; only the leader answers them.
pub(crate) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/bramble/https", get(status))
        .route("/bramble/https/acme", put(set_acme).delete(stop_acme))
        .route("/bramble/https/authority/replace", post(replace_authority))
        .route("/bramble/https/certificates/{name}/renew", post(renew))
}

async fn status(State(state): State<ApiState>) -> Result<Json<HttpsStatus>, HttpError> {
    Ok(Json(state.backend.view().await?.https()))
}

async fn set_acme(
    State(state): State<ApiState>,
    ExactJson(settings): ExactJson<Box<AcmeSettings>>,
) -> Result<StatusCode, HttpError> {
    submit(&state, HttpsChange::SetAcme(settings)).await
}

async fn stop_acme(State(state): State<ApiState>) -> Result<StatusCode, HttpError> {
    submit(&state, HttpsChange::StopAcme).await
}

async fn replace_authority(State(state): State<ApiState>) -> Result<StatusCode, HttpError> {
    submit(&state, HttpsChange::ReplaceAuthority).await
}

async fn renew(State(state): State<ApiState>, Path(name): Path<String>) -> Result<StatusCode, HttpError> {
    submit(&state, HttpsChange::Renew(name)).await
}

async fn submit(state: &ApiState, change: HttpsChange) -> Result<StatusCode, HttpError> {
    state.backend.submit(Request::Https(change)).await?;
    Ok(StatusCode::NO_CONTENT)
}
