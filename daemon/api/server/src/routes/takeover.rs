//! A standby's takeover. Docker has no such route.

use crate::Error;
use crate::state::ApiState;
use axum::extract::State;
use axum::routing::get;
use axum::{Json, Router};
use httpd::{HttpError, Query};
use model::TakeoverStatus;

pub(crate) fn routes() -> Router<ApiState> {
    Router::new().route("/bramble/takeover", get(show).post(take_over))
}

async fn show(State(state): State<ApiState>) -> Json<TakeoverStatus> {
    Json(state.backend.takeover_status().await)
}

async fn take_over(State(state): State<ApiState>, query: Query) -> Result<Json<TakeoverStatus>, HttpError> {
    let status = state.backend.takeover_status().await;
    if let Some(obstacle) = status.obstacle(query.flag("force"), query.flag("accept-outdated")) {
        return Err(Error::Conflict(obstacle).into());
    }
    state.backend.take_over().await?;
    Ok(Json(status))
}
