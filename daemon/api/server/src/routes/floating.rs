//! The floating address; [`FLOATING_ROUTE`] describes the requests. Docker has no such route.

use crate::Error;
use crate::peers::Forwarded;
use crate::peers::proxy::forward_to_leader;
use crate::state::ApiState;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state as layer};
use axum::response::Response;
use axum::routing::{delete, get, put};
use axum::{Json, Router};
use controlapi::cluster::Rotate;
use httpd::body::refused;
use httpd::{HttpError, Query, query};
use model::errdefs::Reason;
use model::{FLOATING_ADDRESS, FLOATING_ROUTE, FloatingSetting, FloatingStatus};

/// Tries of a change that races with other changes of the cluster.
const TRIES: usize = 5;

pub(crate) fn routes(state: &ApiState) -> Router<ApiState> {
    let to_leader = layer(state.clone(), forward_to_leader);
    let changes = put(set)
        .route_layer(to_leader.clone())
        .route_layer(layer(state.clone(), check));
    let changes = changes.merge(delete(remove).route_layer(to_leader));
    let changes = changes.route_layer(layer(state.clone(), super::in_swarm));
    Router::new().route(FLOATING_ROUTE, get(show).merge(changes))
}

async fn show(State(state): State<ApiState>) -> Json<FloatingStatus> {
    Json(state.backend.floating_address())
}

fn setting(query: &Query) -> Result<FloatingSetting, Error> {
    let text = query.text_or_empty("setting");
    FloatingSetting::parse(text).ok_or_else(|| {
        Error::invalid(format!(
            "invalid floating address {text:?}: must be {}",
            FloatingSetting::ALLOWED
        ))
    })
}

/// Probes the address on the board that the client asked, because the leader may be in another subnet.
async fn check(State(state): State<ApiState>, request: Request, next: Next) -> Response {
    let is_forwarded = Forwarded::is(&request);
    let setting = setting(&query(request.uri()));
    let checked = match setting {
        Ok(FloatingSetting::Fixed(address)) if !is_forwarded => {
            state.backend.check_floating_address(address).await
        }
        setting => setting.map(drop),
    };
    match checked {
        Ok(()) => next.run(request).await,
        Err(error) => refused(request, &error).await,
    }
}

async fn set(State(state): State<ApiState>, query: Query) -> Result<Json<FloatingStatus>, HttpError> {
    let setting = setting(&query)?;
    let text = setting.to_string();
    // A board that is off answers no probe.
    let nodes = state.backend.view().await?.nodes();
    if let Some(node) = nodes.iter().find(|node| node.status.addr.as_ref() == Some(&text)) {
        let board = &node.description.hostname;
        let text = format!(
            "the floating address {text} is in use as the address of {board}: choose an unused address"
        );
        return Err(Error::Conflict(text).into());
    }
    store(&state, Some(&text)).await?;
    Ok(Json(FloatingStatus {
        setting: Some(text),
        address: setting.fixed(),
        ..FloatingStatus::default()
    }))
}

async fn remove(State(state): State<ApiState>) -> Result<Json<FloatingStatus>, HttpError> {
    store(&state, None).await?;
    Ok(Json(FloatingStatus::default()))
}

async fn store(state: &ApiState, setting: Option<&str>) -> Result<(), Error> {
    let mut tries = 0;
    loop {
        let cluster = state.backend.view().await?.cluster();
        let mut cluster = cluster.ok_or_else(|| Error::not_found("the cluster"))?;
        let labels = cluster.spec.labels.get_or_insert_default();
        match setting {
            Some(setting) => labels.insert(FLOATING_ADDRESS.to_owned(), setting.to_owned()),
            None => labels.remove(FLOATING_ADDRESS),
        };
        let update = controlapi::Request::UpdateCluster(
            cluster.meta.version,
            Box::new(cluster.spec),
            Rotate::default(),
        );
        tries += 1;
        match state.backend.submit(update).await {
            Err(error) if error.is(Reason::OutOfSequence) && tries < TRIES => {}
            submitted => return submitted,
        }
    }
}
