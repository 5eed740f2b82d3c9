//! `POST /networks/{id}/connect` and `disconnect`, of standalone containers.

use crate::find::find;
use crate::peers::calls;
use crate::state::ApiState;
use crate::{Error, Place};
use axum::extract::{Path, State};
use axum::http::StatusCode;
use containers::ClusterContainer;
use httpd::HttpError;
use httpd::body::JsonBody;
use model::{EndpointSettings, PREDEFINED};
use serde::Deserialize;

/// The body of both.
#[serde_with::apply(_ => #[serde(deserialize_with = "model::null_is_default")])]
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Member {
    container: String,
    endpoint_config: EndpointSettings,
}

/// `POST /networks/{id}/connect`
pub(super) async fn connect(
    State(state): State<ApiState>,
    Path(network): Path<String>,
    JsonBody(mut member): JsonBody<Member>,
) -> Result<StatusCode, HttpError> {
    member.endpoint_config.forget_usual_mac();
    let container = state.containers.find_for_network(&member.container).await?;
    join(&state, &container, &network, member.endpoint_config).await?;
    Ok(StatusCode::OK)
}

async fn join(
    state: &ApiState,
    container: &ClusterContainer,
    network: &str,
    endpoint: EndpointSettings,
) -> Result<(), Error> {
    if PREDEFINED.contains(&network) {
        return state.containers.connect(container, network, endpoint).await;
    }
    let network = find(state.backend.view().await?.networks(), network)?;
    let network = network.id.as_str();
    state.containers.connect(container, network, endpoint).await
}

/// Puts a container that is to start back into the network that it was made in, if it is in none any more. Where that is gone, or nobody
/// leads, it starts without.
pub async fn put_back(state: &ApiState, id: &str) -> Result<(), Error> {
    let Some(container) = state.containers.find(id).await? else {
        return Ok(());
    };
    let Some(network) = container.left_network() else {
        return Ok(());
    };
    if let Place::Nobody(_) = state.backend.place().await {
        return Ok(());
    }
    let mut call = calls::connect_container(network, &container.id);
    let here = |_| join(state, &container, network, EndpointSettings::default());
    match state.peers().call_leader_or(&mut call, here).await {
        Err(Error::NotFound(_)) => Ok(()),
        joined => joined,
    }
}

/// `POST /networks/{id}/disconnect`
pub(super) async fn disconnect(
    State(state): State<ApiState>,
    Path(network): Path<String>,
    JsonBody(member): JsonBody<Member>,
) -> Result<StatusCode, HttpError> {
    let container = state.containers.find_for_network(&member.container).await?;
    if state.containers.returns_to(&container, &network).await {
        return Ok(StatusCode::OK);
    }
    let network = match network.as_str() {
        name if PREDEFINED.contains(&name) => name.into(),
        name if container.standalone.lost_networks.iter().any(|lost| lost == name) => name.into(),
        _ => find(state.backend.view().await?.networks(), &network)?.id,
    };
    state.containers.disconnect(&container, &network).await?;
    Ok(StatusCode::OK)
}
