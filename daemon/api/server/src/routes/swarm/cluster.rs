//! `/swarm`, and `/bramble/keys`: the cluster's keys and their rotation, for `bramble swarm join-key` and `lock-out`.

use crate::Error;
use crate::backend::{InitRequest, JoinRequest, UnlockRequest};
use crate::roles::Client;
use crate::state::ApiState;
use axum::Json;
use axum::extract::State;
use controlapi::Request;
use controlapi::cluster::Rotate;
use controlapi::key_rotation::Keys;
use httpd::body::JsonBody;
use httpd::{HttpError, Query};
use model::{AccessRole, Cluster, ClusterSpec, JoinTokens, KeyStatus};
use serde_json::{Value, json};

/// `POST /swarm/init`
pub(crate) async fn init(
    State(state): State<ApiState>,
    JsonBody(wanted): JsonBody<InitRequest>,
) -> Result<Json<String>, HttpError> {
    Ok(Json(state.backend.init(wanted).await?))
}

/// `POST /swarm/join`
pub(crate) async fn join(
    State(state): State<ApiState>,
    JsonBody(wanted): JsonBody<JoinRequest>,
) -> Result<(), HttpError> {
    Ok(state.backend.join(wanted).await?)
}

/// `POST /swarm/leave`
pub(crate) async fn leave(State(state): State<ApiState>, query: Query) -> Result<(), HttpError> {
    Ok(state.backend.leave(query.flag("force")).await?)
}

/// `GET /swarm`
pub(crate) async fn inspect(
    State(state): State<ApiState>,
    client: Client,
) -> Result<Json<Cluster>, HttpError> {
    let view = state.backend.view().await?;
    let mut cluster = view.cluster().ok_or_else(|| Error::not_found("the cluster"))?;
    model::settings::redact(&mut cluster.spec, client.role);
    cluster.join_tokens = match client.role {
        AccessRole::Admin => view.reveal_join_tokens(),
        _ => Some(JoinTokens::default()),
    };
    Ok(Json(cluster))
}

/// `POST /swarm/update`
pub(crate) async fn update(
    State(state): State<ApiState>,
    query: Query,
    JsonBody(spec): JsonBody<ClusterSpec>,
) -> Result<(), HttpError> {
    let version = query.version()?;
    let rotate = Rotate {
        worker: query.flag("rotateWorkerToken"),
        manager: query.flag("rotateManagerToken"),
        unlock_key: query.flag("rotateManagerUnlockKey"),
    };
    let request = Request::UpdateCluster(version, Box::new(spec), rotate);
    Ok(state.submit_to_swarm(request).await?)
}

/// `GET /swarm/unlockkey`
pub(crate) async fn unlock_key(State(state): State<ApiState>) -> Result<Json<Value>, HttpError> {
    let key = state.backend.view().await?.reveal_unlock_key();
    Ok(Json(json!({ "UnlockKey": key.unwrap_or_default() })))
}

/// `POST /swarm/unlock`
pub(crate) async fn unlock(
    State(state): State<ApiState>,
    JsonBody(wanted): JsonBody<UnlockRequest>,
) -> Result<(), HttpError> {
    Ok(state.backend.unlock(wanted.unlock_key).await?)
}

/// `GET /bramble/keys`
pub(crate) async fn key_status(State(state): State<ApiState>) -> Result<Json<KeyStatus>, HttpError> {
    Ok(Json(state.backend.view().await?.reveal_key_status()?))
}

/// `POST /bramble/keys/rotate`. The answer has the new keys: with `all`, the client's own certificate ends.
pub(crate) async fn rotate_keys(
    State(state): State<ApiState>,
    query: Query,
) -> Result<Json<KeyStatus>, HttpError> {
    let keys = if query.flag("all") {
        Keys::All
    } else {
        Keys::JoinKey
    };
    state.submit_to_swarm(Request::RotateKeys(keys)).await?;
    key_status(State(state)).await
}
