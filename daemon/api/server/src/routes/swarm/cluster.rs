//! `/swarm`

use crate::backend::{InitRequest, JoinRequest, Rotate, UnlockRequest};
use crate::http::body::JsonBody;
use crate::http::{HttpError, Query};
use crate::roles::Client;
use crate::state::ApiState;
use axum::Json;
use axum::extract::{Request, State};
use model::{AccessRole, Cluster, ClusterSpec, JoinTokens};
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
    request: Request,
) -> Result<Json<Cluster>, HttpError> {
    let client = Client::of(&request);
    let mut cluster = client.visible(state.backend.cluster().await?);
    // Who may only look may not let others in.
    if client.role < AccessRole::Admin {
        cluster.join_tokens = Some(JoinTokens::default());
    }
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
    Ok(state.backend.update_cluster(version, spec, rotate).await?)
}

/// `GET /swarm/unlockkey`
pub(crate) async fn unlock_key(State(state): State<ApiState>) -> Result<Json<Value>, HttpError> {
    let key = state.backend.unlock_key().await?;
    Ok(Json(json!({ "UnlockKey": key })))
}

/// `POST /swarm/unlock`
pub(crate) async fn unlock(
    State(state): State<ApiState>,
    JsonBody(wanted): JsonBody<UnlockRequest>,
) -> Result<(), HttpError> {
    Ok(state.backend.unlock(wanted.unlock_key).await?)
}
