//! `POST /containers/create`, and the leader's routes behind it.
//!
//! The node that the client asks has the leader create the container, and follows failovers. It also cleans up: after an error, or if the
//! client disconnects, no container is left.

use crate::backend::RegistryAuth;
use crate::peers::{IdempotencyKey, calls};
use crate::routes::images;
use crate::routes::version::ClientVersion;
use crate::state::ApiState;
use crate::{Error, registry_auth};
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, header};
use axum::{Extension, Json};
use containers::{ContainerCreateConfig, CreatedContainer};
use httpd::body::{ExactJson, JsonBody};
use httpd::{HttpError, Query};
use model::{CreateRequest, EndpointSettings, ServiceId};
use tokio::sync::oneshot;

/// `POST /containers/create`
pub(super) async fn create(
    State(state): State<ApiState>,
    Extension(client_version): Extension<ClientVersion>,
    query: Query,
    headers: HeaderMap,
    JsonBody(mut config): JsonBody<CreateRequest>,
) -> Result<(StatusCode, Json<CreatedContainer>), HttpError> {
    let endpoints = config.networking_config.endpoints_config.values_mut();
    endpoints.flatten().for_each(EndpointSettings::forget_usual_mac);
    if client_version < ClientVersion((1, 40)) && config.host_config.ipc_mode.is_empty() {
        "shareable".clone_into(&mut config.host_config.ipc_mode);
    }
    let node = state.backend.facts().await.node_id;
    let config = ContainerCreateConfig {
        name: query.text_or_empty("name").to_owned(),
        platform: images::platform(&query)?,
        asked: Some(
            state
                .containers
                .asked_board(node, &config.image, pulls_by_itself(&headers))
                .await,
        ),
        config,
        services: Vec::new(),
    };
    // A task of its own, as the clean-up outlives the client's connection.
    let (reply, created) = oneshot::channel();
    tokio::spawn(create_and_clean_up(state, config, registry_auth(&headers), reply));
    let stopping = |_| Error::Unavailable("this board's daemon is stopping".to_owned());
    Ok((StatusCode::CREATED, Json(created.await.map_err(stopping)??)))
}

/// True of the docker command and Compose, which have a pull policy. Other programs may rely on the pull at creation.
fn pulls_by_itself(headers: &HeaderMap) -> bool {
    let agent = headers
        .get(header::USER_AGENT)
        .and_then(|agent| agent.to_str().ok());
    let product = agent.and_then(|agent| agent.split('/').next());
    matches!(product, Some("Docker-Client" | "compose" | "docker-compose"))
}

async fn create_and_clean_up(
    state: ApiState,
    config: ContainerCreateConfig,
    auth: Option<RegistryAuth>,
    mut reply: oneshot::Sender<Result<CreatedContainer, Error>>,
) {
    let mut call = calls::create_container(&config, auth.as_ref());
    let creation = async {
        let here = |key| create_here(&state, config.clone(), auth.clone(), key);
        let created = state.peers().call_leader_or(&mut call, here).await?;
        state.backend.wait_for_container(&created.id).await;
        Ok::<_, Error>(created)
    };
    let created = tokio::select! {
        created = creation => Some(created),
        () = reply.closed() => None,
    };
    let mut abandoned = call.key().attempt_ids();
    let is_in_doubt = matches!(&created, Some(Err(error)) if error.status() == 503);
    if created.is_some_and(|created| reply.send(created).is_ok()) && !is_in_doubt {
        // The client has the last attempt's container, or the leader refused it and left nothing.
        abandoned.pop();
    }
    // An earlier attempt may have gone on, on a leader that only this node could not reach.
    if !abandoned.is_empty() {
        let here = |_| state.backend.discard_containers(&abandoned);
        let mut call = calls::discard_containers(&abandoned);
        if let Err(error) = state.peers().call_leader_or(&mut call, here).await {
            tracing::warn!(%error, "failed to remove an abandoned container; docker ps -a shows whether it is left");
        }
    }
}

async fn create_here(
    state: &ApiState,
    mut config: ContainerCreateConfig,
    auth: Option<RegistryAuth>,
    key: IdempotencyKey,
) -> Result<CreatedContainer, Error> {
    config.services = key.attempt_ids();
    Box::pin(state.containers.create(config, auth)).await
}

/// Answers [`calls::create_container`].
pub(super) async fn create_for_node(
    State(state): State<ApiState>,
    headers: HeaderMap,
    ExactJson(config): ExactJson<ContainerCreateConfig>,
) -> Result<Json<CreatedContainer>, HttpError> {
    let (auth, key) = (registry_auth(&headers), IdempotencyKey::of(&headers));
    Ok(Json(create_here(&state, config, auth, key).await?))
}

/// Answers [`calls::discard_containers`].
pub(super) async fn discard(
    State(state): State<ApiState>,
    ExactJson(services): ExactJson<Vec<ServiceId>>,
) -> Result<StatusCode, HttpError> {
    state.backend.discard_containers(&services).await?;
    Ok(StatusCode::NO_CONTENT)
}
