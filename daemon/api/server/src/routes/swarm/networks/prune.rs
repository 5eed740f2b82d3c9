//! `POST /networks/prune`

use crate::routes::swarm::services;
use crate::state::ApiState;
use crate::{Error, Place};
use axum::Json;
use axum::extract::State;
use controlapi::Request;
use httpd::{HttpError, Query};
use jiff::ZonedDateTime;
use model::Timestamp;
use serde_json::{Value, json};

/// Removes the overlays that no service and no running container is in; none where nobody leads.
pub(super) async fn prune(State(state): State<ApiState>, query: Query) -> Result<Json<Value>, HttpError> {
    let filters = query.filters(&["until", "label", "label!"])?;
    let until = filters
        .time("until", &ZonedDateTime::now())?
        .unwrap_or(Timestamp::MAX);
    if let Place::Nobody(_) = state.backend.place().await {
        return Ok(Json(json!({ "NetworksDeleted": [] })));
    }
    let view = state.backend.view().await?;
    let services = services::all(&view);
    let mut deleted = Vec::new();
    for network in view.networks() {
        let keeps = network.is_ingress()
            || network.is_config_only()
            || super::is_used(&network, &services)
            || network.meta.created_at > until
            || !filters.prunes(&network.spec.labels);
        if keeps || !state.containers.active_in(&network.id).await.is_empty() {
            continue;
        }
        match state.backend.submit(Request::RemoveNetwork(network.id)).await {
            Ok(()) => deleted.push(network.spec.name),
            // Somebody came or went meanwhile: as with Docker, that is no error.
            Err(error) if matches!(error.kind(), Error::Invalid(_) | Error::NotFound(_)) => {}
            Err(error) => return Err(error.into()),
        }
    }
    state.runtime.publish_pruned("network", 0);
    Ok(Json(json!({ "NetworksDeleted": deleted })))
}
