//! `/bramble/keys`: the cluster's keys and their rotation, for `bramble swarm join-key` and `lock-out`. Docker has no such routes.

use crate::http::{HttpError, Query};
use crate::state::ApiState;
use axum::Json;
use axum::extract::State;
use model::KeyStatus;

/// `GET /bramble/keys`
pub(crate) async fn status(State(state): State<ApiState>) -> Result<Json<KeyStatus>, HttpError> {
    Ok(Json(state.backend.key_status().await?))
}

/// `POST /bramble/keys/rotate`. The answer has the new keys: with `all`, the client's own certificate ends.
pub(crate) async fn rotate(
    State(state): State<ApiState>,
    query: Query,
) -> Result<Json<KeyStatus>, HttpError> {
    state.backend.rotate_keys(query.flag("all")).await?;
    status(State(state)).await
}
