//! `POST /bramble/board/blink` and `restart`: the board itself. Docker has no such routes.

use crate::http::HttpError;
use crate::state::ApiState;
use axum::Router;
use axum::extract::State;
use axum::http::StatusCode;
use axum::routing::post;

/// The routes, which every board answers for itself.
pub(crate) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/bramble/board/blink", post(blink))
        .route("/bramble/board/restart", post(restart))
}

async fn blink(State(state): State<ApiState>) -> StatusCode {
    state.backend.blink();
    StatusCode::NO_CONTENT
}

async fn restart(State(state): State<ApiState>) -> Result<StatusCode, HttpError> {
    state.backend.restart().await?;
    Ok(StatusCode::NO_CONTENT)
}
