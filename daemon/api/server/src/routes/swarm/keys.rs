//! `/bramble/keys`: the cluster's keys and their rotation, for `bramble swarm join-key` and `lock-out`. Docker has no such routes.

use crate::http::{HttpError, Query};
use crate::state::ApiState;
use axum::Json;
use axum::extract::State;
use controlapi::Request;
use controlapi::key_rotation::Keys;
use model::KeyStatus;

/// `GET /bramble/keys`
pub(crate) async fn status(State(state): State<ApiState>) -> Result<Json<KeyStatus>, HttpError> {
    Ok(Json(state.backend.view().await?.reveal_key_status()?))
}

/// `POST /bramble/keys/rotate`. The answer has the new keys: with `all`, the client's own certificate ends.
pub(crate) async fn rotate(
    State(state): State<ApiState>,
    query: Query,
) -> Result<Json<KeyStatus>, HttpError> {
    let keys = if query.flag("all") {
        Keys::All
    } else {
        Keys::JoinKey
    };
    state.submit_to_swarm(Request::RotateKeys(keys)).await?;
    status(State(state)).await
}
