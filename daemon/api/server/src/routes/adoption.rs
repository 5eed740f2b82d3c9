//! Boards that ask to join. The board that is asked answers by itself, as it is the one that hears them.

use crate::state::ApiState;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{get, post};
use axum::{Json, Router};
use httpd::HttpError;
use httpd::body::JsonBody;
use management::adoption::{Adopted, Adoption, Arrivals};

pub(crate) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/bramble/arrivals", get(list))
        .route("/bramble/arrivals/{id}/blink", post(blink))
        .route("/bramble/arrivals/{id}/adopt", post(adopt))
        .route("/bramble/board/code", get(own_code))
}

async fn list(State(state): State<ApiState>) -> Json<Arrivals> {
    Json(state.backend.arrivals())
}

async fn blink(State(state): State<ApiState>, Path(id): Path<String>) -> Result<StatusCode, HttpError> {
    state.backend.blink_code(&id).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn adopt(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    JsonBody(adoption): JsonBody<Adoption>,
) -> Result<Json<Adopted>, HttpError> {
    Ok(Json(state.backend.adopt_board(&id, adoption).await?))
}

async fn own_code(State(state): State<ApiState>) -> Json<Option<String>> {
    Json(state.backend.own_code())
}
