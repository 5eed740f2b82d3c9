//! The floating address. Docker has no such route.

use crate::Error;
use crate::peers::Forwarded;
use crate::peers::proxy::forward_to_leader;
use crate::state::ApiState;
use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state as layer};
use axum::response::Response;
use axum::routing::{delete, get, put};
use axum::{Json, Router};
use httpd::body::refused;
use httpd::{HttpError, Query, query};
use model::{FloatingSetting, FloatingStatus};

pub(crate) fn routes(state: &ApiState) -> Router<ApiState> {
    let to_leader = layer(state.clone(), forward_to_leader);
    let changes = put(set)
        .route_layer(to_leader.clone())
        .route_layer(layer(state.clone(), check));
    let changes = changes.merge(delete(remove).route_layer(to_leader));
    let changes = changes.route_layer(layer(state.clone(), super::in_swarm));
    Router::new().route("/bramble/address", get(show).merge(changes))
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
    state
        .backend
        .submit(controlapi::Request::SetFloatingAddress(Some(setting)))
        .await?;
    Ok(Json(FloatingStatus {
        setting: Some(text),
        address: setting.fixed(),
        ..FloatingStatus::default()
    }))
}

async fn remove(State(state): State<ApiState>) -> Result<Json<FloatingStatus>, HttpError> {
    state
        .backend
        .submit(controlapi::Request::SetFloatingAddress(None))
        .await?;
    Ok(Json(FloatingStatus::default()))
}
