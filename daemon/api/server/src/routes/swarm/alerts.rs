//! `/bramble/alerts`: the targets of alerts and the ping, for `bramble alert` and the web page. Docker has no such routes.

use crate::state::ApiState;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, post, put};
use axum::{Json, Router};
use controlapi::Request;
use controlapi::alerts::AlertChange;
use httpd::HttpError;
use httpd::body::ExactJson;
use model::alert::{AlertOptions, AlertPing, AlertStatus, AlertTarget, TestResult};

/// The routes; only the leader answers them.
pub(crate) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/bramble/alerts", get(status))
        .route("/bramble/alerts/ping", put(set_ping).delete(stop_ping))
        .route("/bramble/alerts/settings", put(set_options))
        .route(
            "/bramble/alerts/targets/{name}",
            put(set_target).delete(remove_target),
        )
        .route("/bramble/alerts/targets/{name}/test", post(test))
        .route("/bramble/alerts/test", post(test))
}

async fn status(State(state): State<ApiState>) -> Result<Json<AlertStatus>, HttpError> {
    Ok(Json(state.backend.view().await?.alerts()))
}

async fn set_target(
    State(state): State<ApiState>,
    Path(name): Path<String>,
    ExactJson(target): ExactJson<Box<AlertTarget>>,
) -> Result<StatusCode, HttpError> {
    submit(&state, AlertChange::SetTarget(name, target)).await
}

async fn remove_target(
    State(state): State<ApiState>,
    Path(name): Path<String>,
) -> Result<StatusCode, HttpError> {
    submit(&state, AlertChange::RemoveTarget(name)).await
}

async fn set_ping(
    State(state): State<ApiState>,
    ExactJson(ping): ExactJson<Box<AlertPing>>,
) -> Result<StatusCode, HttpError> {
    submit(&state, AlertChange::SetPing(Some(ping))).await
}

async fn stop_ping(State(state): State<ApiState>) -> Result<StatusCode, HttpError> {
    submit(&state, AlertChange::SetPing(None)).await
}

async fn set_options(
    State(state): State<ApiState>,
    ExactJson(options): ExactJson<AlertOptions>,
) -> Result<StatusCode, HttpError> {
    submit(&state, AlertChange::SetOptions(options)).await
}

/// A target's failure is part of the reply.
async fn test(
    State(state): State<ApiState>,
    name: Option<Path<String>>,
) -> Result<Json<Vec<TestResult>>, HttpError> {
    let name = name.as_ref().map(|name| name.as_str());
    Ok(Json(state.backend.test_alerts(name).await?))
}

async fn submit(state: &ApiState, change: AlertChange) -> Result<StatusCode, HttpError> {
    state.backend.submit(Request::Alerts(change)).await?;
    Ok(StatusCode::NO_CONTENT)
}
