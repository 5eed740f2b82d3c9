//! `/networks`: those that every board has, and the cluster's overlays.

mod connect;
mod create;
mod default_network;
mod prune;
mod show;

pub use connect::put_back;

use crate::Error;
use crate::find::find;
use crate::peers::proxy::forward_if_led;
use crate::routes::version::ClientVersion;
use crate::state::ApiState;
use crate::{Backend, Place};
use axum::extract::{Path, Request, State};
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::Response;
use axum::routing::{delete, get, post};
use axum::{Extension, Json, Router};
pub(super) use create::spec_in;
use httpd::{HttpError, Query};

use model::{Network, PREDEFINED, Service};
use serde_json::Value;
use show::Members;

/// The routes that only the leader answers.
pub fn routes() -> Router<ApiState> {
    Router::new()
        .route("/networks/create", post(create::create))
        .route("/networks/{id}", delete(remove))
        .route("/networks/{id}/connect", post(connect::connect))
        .route("/networks/{id}/disconnect", post(connect::disconnect))
}

/// The routes that a board answers itself where nobody leads: the docker command asks them also for what has nothing to do
/// with networks, and goes no further if it is refused (`docker inspect`, `docker system prune`).
pub fn routes_without_leader() -> Router<ApiState> {
    Router::new()
        .route("/networks", get(list))
        .route("/networks/", get(list))
        .route("/networks/prune", post(prune::prune))
        .route("/networks/{id}", get(inspect))
}

/// Lets the leader answer if there is one, but for the networks that each board has for itself: the board that is asked is meant.
pub async fn to_leader_if_led(State(state): State<ApiState>, request: Request, next: Next) -> Response {
    match request.uri().path().strip_prefix("/networks/") {
        Some(name) if PREDEFINED.contains(&name) => next.run(request).await,
        _ => forward_if_led(State(state), request, next).await,
    }
}

/// The cluster's networks and services. A board that does not answer for the cluster knows of none.
async fn of_cluster(backend: &dyn Backend) -> Result<(Vec<Network>, Vec<Service>), Error> {
    match backend.place().await {
        // There may be some, and nobody says which.
        Place::Nobody(error) if backend.facts().await.control => Err(error),
        Place::Nobody(_) => Ok(Default::default()),
        Place::Here | Place::Elsewhere => {
            let view = backend.view().await?;
            let mut networks = view.networks();
            // Outside of a swarm nobody knows of a routing mesh.
            networks.retain(|network| !network.is_ingress() || backend.in_swarm().is_ok());
            Ok((networks, view.services()))
        }
    }
}

/// A board outside of a swarm has its networks for itself.
fn scope_of(network: &Network, in_swarm: bool) -> &str {
    if in_swarm {
        show::scope_of(network)
    } else {
        "local"
    }
}

fn shown_as(network: &Network, in_swarm: bool) -> Value {
    let mut shown = show::overlay(network);
    shown["Scope"] = scope_of(network, in_swarm).into();
    shown
}

/// `GET /networks`
async fn list(State(state): State<ApiState>, query: Query) -> Result<Json<Vec<Value>>, HttpError> {
    let known = ["id", "name", "driver", "scope", "type", "label", "dangling"];
    let filters = query.filters(&known)?;
    for kind in filters.values("type") {
        if !matches!(kind, "custom" | "builtin") {
            return Err(Error::Invalid(format!("invalid filter 'type={kind}'")).into());
        }
    }
    for value in filters.values("dangling") {
        if !matches!(value, "true" | "false" | "1" | "0") {
            return Err(Error::Invalid(format!("invalid filter 'dangling={value}'")).into());
        }
    }
    let (ids, names) = (filters.names("id")?, filters.names("name")?);
    let shown = |id: &str, name: &str, driver: &str| {
        ids.fit(id) && names.fit(name) && filters.any("driver", |wanted| driver == wanted)
    };
    let (mut overlays, services) = of_cluster(&*state.backend).await?;
    let in_swarm = state.backend.in_swarm().is_ok();
    overlays.retain(|network| {
        let unused = !network.is_ingress() && !is_used(network, &services);
        shown(network.id.as_str(), &network.spec.name, network.driver())
            && filters.any("scope", |wanted| wanted == scope_of(network, in_swarm))
            && filters.any("type", |kind| kind == "custom")
            && filters.any("dangling", |wanted| matches!(wanted, "true" | "1") == unused)
            && filters.labels("label", &network.spec.labels)
    });
    let local = PREDEFINED.into_iter().filter(|name| {
        shown(name, name, show::driver_of(name))
            && filters.any("scope", |scope| scope == "local")
            && filters.any("type", |kind| kind == "builtin")
            && filters.any("dangling", |wanted| !matches!(wanted, "true" | "1"))
            && filters.labels("label", &Default::default())
    });
    let overlays = overlays.iter().map(|network| shown_as(network, in_swarm));
    Ok(Json(overlays.chain(local.map(show::predefined)).collect()))
}

/// True if a service is in the network, or would be after a rollback.
fn is_used(network: &Network, services: &[Service]) -> bool {
    let specs = services
        .iter()
        .flat_map(|service| std::iter::once(&service.spec).chain(&service.previous_spec));
    let mut attachments = specs.flat_map(|spec| spec.networks());
    attachments.any(|attachment| attachment.target() == network.id.as_str())
}

/// `GET /networks/{id}`
async fn inspect(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    Extension(client_version): Extension<ClientVersion>,
    query: Query,
) -> Result<Json<Value>, HttpError> {
    let scope = query.text_or_empty("scope");
    if !matches!(scope, "" | "swarm" | "local" | "global") {
        return Err(Error::Invalid(format!("invalid scope '{scope}'")).into());
    }
    // A service may be on a board's own network, which the docker command looks for among the swarm's.
    if let Some(name) = PREDEFINED.into_iter().find(|name| *name == id) {
        let mut shown = show::of_board(name, &state.runtime.containers().await?);
        if name == model::BRIDGE {
            default_network::add_other_boards(&state, &mut shown).await;
        }
        return Ok(Json(shown));
    }
    let in_swarm = state.backend.in_swarm().is_ok();
    let (networks, _) = of_cluster(&*state.backend).await?;
    let network = find(networks, &id)?;
    // One that was asked for as a board's own is in reach of services too, and is found as either.
    let fits = match scope {
        "" => true,
        "swarm" => in_swarm,
        "local" => !in_swarm || network.is_of_board(),
        _ => false,
    };
    if !fits {
        return Err(Error::NotFound(format!("network {id} not found")).into());
    }
    let members = Members::of(&state.backend.view().await?, &network);
    let mut shown = shown_as(&network, in_swarm);
    show::add_members(&mut shown, &network, &members, query.flag("verbose"));
    if client_version >= ClientVersion::ENGINE_29 {
        shown["Status"] = show::status(&network, &members);
    }
    Ok(Json(shown))
}

/// `DELETE /networks/{id}`
async fn remove(State(state): State<ApiState>, Path(id): Path<String>) -> Result<StatusCode, HttpError> {
    if PREDEFINED.contains(&id.as_str()) {
        return Err(Error::Forbidden(format!("{id} is a pre-defined network and cannot be removed")).into());
    }
    let network = find(state.backend.view().await?.networks(), &id)?;
    if let Some(active) = state.containers.active_in(&network.id).await.first() {
        return Err(Error::Forbidden(format!(
            "error while removing network: network {} id {} has active endpoints (name:{:?} id:{:?})",
            network.spec.name,
            network.id,
            active.task.name(),
            active.id
        ))
        .into());
    }
    state
        .submit_to_swarm(controlapi::Request::RemoveNetwork(network.id))
        .await?;
    Ok(StatusCode::NO_CONTENT)
}

/// The overlay of this name.
async fn named(backend: &dyn Backend, name: &str) -> Result<Option<Network>, Error> {
    let networks = backend.view().await?.networks();
    Ok(networks.into_iter().find(|network| network.spec.name == name))
}
