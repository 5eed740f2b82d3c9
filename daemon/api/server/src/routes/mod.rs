//! All routes, and the way a request takes to them.

mod adoption;
pub(crate) mod backups;
mod compose;
pub(crate) mod compressed;
pub(crate) mod container;
mod container_sizes;
pub(crate) mod diagnostics;
mod disks;
mod events;
mod files;
mod floating;
pub(crate) mod images;
mod info;
mod mount_passwords;
mod on_node;
pub(crate) mod operations;
pub(crate) mod outlook;
mod plugins;
mod portainer_agent;
mod registry;
pub(crate) mod restores;
pub(crate) mod swarm;
mod system;
mod takeover;
pub(crate) mod undo;
mod updates;
mod usage;
pub(crate) mod usage_history;
pub(crate) mod version;
pub(crate) mod volumes;

use crate::backend::{Backend, Stream};
use crate::builds::{Builds, NoBuilds};
use crate::peers::proxy::forward_to_leader;
use crate::peers::{Forwarded, IdempotencyKey};
use crate::roles::{Client, HEADER};
use crate::state::ApiState;
use crate::unconfirmed_images;
use crate::{Deployer, Error};
use axum::Router;
use axum::extract::{Request, State};
use axum::http::{HeaderValue, header};
use axum::middleware::{self, Next, from_fn_with_state as layer};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use bytes::Bytes;
use httpd::body::{incoming, refused, stream};
use httpd::{HttpError, form, hijack, parse_uri};
use std::sync::Arc;
use swarm::{networks, show_as_manager};

/// The API without builds and compose files.
pub fn router(backend: Arc<dyn Backend>) -> Router {
    router_of(ApiState::new(backend, Arc::new(NoBuilds)))
}

/// The API. The version prefix is taken off and requests for the leader are forwarded before a handler runs.
pub fn router_with(
    backend: Arc<dyn Backend>,
    builds: Arc<dyn Builds>,
    deployer: Arc<dyn Deployer>,
) -> Router {
    router_of(ApiState {
        deployer: Some(deployer),
        ..ApiState::new(backend, builds)
    })
}

fn router_of(state: ApiState) -> Router {
    // Outside of the routes, so that they are matched after the prefix is off.
    Router::new()
        .fallback_service(routes(state.clone()))
        .layer(layer(state, strip))
}

/// All routes, by their paths without the version.
pub(crate) fn routes(state: ApiState) -> Router {
    let swarm = swarm::routes_of_leader()
        .merge(backups::routes_of_leader())
        .layer(layer(state.clone(), forward_to_leader))
        .layer(layer(state.clone(), unconfirmed_images::pass_on))
        .layer(layer(state.clone(), show_as_manager))
        .layer(layer(state.clone(), in_swarm));
    let networks = networks::routes()
        .layer(layer(state.clone(), forward_to_leader))
        .layer(layer(state.clone(), ensure_store))
        .merge(networks::routes_without_leader().layer(layer(state.clone(), networks::to_leader_if_led)));
    let routes = swarm
        .merge(networks)
        .merge(container::routes(&state))
        .merge(volumes::routes(&state))
        .merge(operations::routes_of_leader(&state))
        .merge(restores::routes(&state))
        .merge(undo::routes(&state))
        .merge(outlook::routes(&state))
        .merge(compose::routes())
        .merge(floating::routes(&state))
        .merge(takeover::routes())
        .merge(adoption::routes())
        .merge(board(&state))
        .fallback(no_such_page);
    let routes = routes
        .method_not_allowed_fallback(no_such_page)
        .with_state(state.clone())
        .merge(state.builds.routes());
    routes
        .layer(middleware::from_fn(portainer_agent::list_own))
        .layer(layer(state, admit))
}

/// The API for requests of one client. Its role follows from the connection alone, and from nothing that the client says.
pub fn for_client(router: Router, client: Client) -> Router {
    router
        .layer(middleware::map_request(form::into_query))
        .layer(middleware::map_request_with_state(client, identify))
}

async fn identify(State(client): State<Client>, mut request: Request) -> Request {
    request.headers_mut().remove(HEADER);
    IdempotencyKey::remove_from(request.headers_mut());
    request.extensions_mut().insert(client);
    request
}

/// Refuses requests about a swarm where there is none.
async fn in_swarm(State(state): State<ApiState>, request: Request, next: Next) -> Response {
    match state.backend.in_swarm() {
        Ok(()) => next.run(request).await,
        Err(error) => refused(request, &error).await,
    }
}

/// Lets a board outside of a swarm have containers and networks.
async fn ensure_store(State(state): State<ApiState>, request: Request, next: Next) -> Response {
    match state.backend.ensure_store().await {
        Ok(()) => next.run(request).await,
        Err(error) => refused(request, &error).await,
    }
}

async fn no_such_page() -> HttpError {
    Error::unknown_route().into()
}

/// Routes that this board answers for itself.
fn board(state: &ApiState) -> Router<ApiState> {
    let with_login = layer(state.clone(), registry::with_stored_login);
    Router::new()
        .route("/_ping", get(system::ping).head(system::ping))
        .route("/version", get(system::version))
        .route("/info", get(info::info))
        .route("/system/df", get(usage::disk_usage))
        .route("/events", get(events::follow))
        .route("/bramble/board", get(system::board))
        .route("/bramble/conditions", get(system::conditions))
        .route("/bramble/history", get(diagnostics::cluster_history))
        .route("/bramble/usage/history", get(usage_history::of_cluster))
        .route("/bramble/discovery", get(system::discovery))
        .route("/bramble/images/{*name}", get(images::on_this_board))
        .route("/metrics", get(system::metrics))
        .route("/auth", post(registry::auth))
        .route(
            "/distribution/{*name}",
            get(registry::distribution).route_layer(with_login),
        )
        .merge(swarm::routes_of_board())
        .merge(images::routes())
        .merge(plugins::routes())
        .merge(on_node::routes())
}

/// Takes the version off the path.
async fn strip(
    State(state): State<ApiState>,
    mut request: Request,
    next: Next,
) -> Result<Response, HttpError> {
    version::ClientVersion::note(&mut request);
    let stripped = version::strip(request.uri().path());
    if stripped.is_err() {
        // After a refused ping, docker 29 asks with its own version. The refusal is the cause that its user has to see.
        check_certificate(&state, &Client::of(&request))?;
    }
    let path = version::without_empty_parts(stripped?);
    if path != request.uri().path() {
        let query = request.uri().query().map(|query| format!("?{query}"));
        let path = if path.is_empty() { "/" } else { path.as_str() };
        *request.uri_mut() = parse_uri(&format!("{path}{}", query.unwrap_or_default()))?;
    }
    Ok(next.run(request).await)
}

/// Refuses a client certificate that was revoked, or that this board can't judge yet.
fn check_certificate(state: &ApiState, client: &Client) -> Result<(), Error> {
    let Some(id) = &client.certificate else {
        return Ok(());
    };
    match state.backend.accepts_certificate(id) {
        Some(true) => Ok(()),
        Some(false) => Err(Error::Forbidden(
            "access denied: this certificate was revoked".to_owned(),
        )),
        None => {
            let text = "this board is starting and has not loaded the cluster's access list yet: try again in a moment";
            Err(Error::Unavailable(text.to_owned()))
        }
    }
}

/// Limits concurrency, rejects unauthorized clients, and identifies the responding board.
async fn admit(State(state): State<ApiState>, request: Request, next: Next) -> Response {
    let Ok(_place) = state.requests.acquire().await else {
        return HttpError(Error::Unavailable("closing".to_owned())).into_response();
    };
    let client = Client::of(&request);
    let may = client.may(request.method(), request.uri());
    let conceals = client.role < model::AccessRole::Admin && mount_passwords::concerns(request.uri().path());
    let mut response = match check_certificate(&state, &client).and(may) {
        Ok(()) if conceals => mount_passwords::conceal(client.scope(next.run(request)).await),
        Ok(()) => client.scope(next.run(request)).await,
        Err(error) => HttpError(error).into_response(),
    };
    let headers = response.headers_mut();
    if let Ok(version) = HeaderValue::try_from(version::text(version::API_VERSION)) {
        headers.insert("api-version", version);
    }
    headers.insert("ostype", HeaderValue::from_static("linux"));
    headers.insert("docker-experimental", HeaderValue::from_static("false"));
    headers.insert(
        header::SERVER,
        HeaderValue::from_static(concat!("Bramble/", env!("CARGO_PKG_VERSION"), " (linux)")),
    );
    response
}

/// Answers a request that another board has forwarded.
pub async fn answer(
    router: &Router,
    request: axum::http::Request<Stream<Bytes>>,
) -> axum::http::Response<Stream<Bytes>> {
    let mut request = hijack::split_forwarded(request).await.map(stream);
    let client = Client::forwarded(request.headers());
    request.extensions_mut().insert(client);
    request.extensions_mut().insert(Forwarded);
    let Ok(response) = tower::ServiceExt::oneshot(router.clone(), request).await;
    response.map(incoming)
}

/// An error as the answer to such a request.
pub fn refusal(error: Error) -> axum::http::Response<Stream<Bytes>> {
    HttpError(error).into_response().map(incoming)
}
