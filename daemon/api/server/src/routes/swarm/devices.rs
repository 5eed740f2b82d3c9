//! `/bramble/devices`: the devices of the VPN, for `bramble device` and the web page. Docker has no such routes.

use crate::state::ApiState;
use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::{delete, get};
use axum::{Json, Router};
use controlapi::Request;
use controlapi::remote::RemoteChange;
use httpd::HttpError;
use httpd::body::ExactJson;
use model::remote::{Contacts, NewDevice, RemoteStatus};

/// The routes; only the leader answers them.
pub(crate) fn routes() -> Router<ApiState> {
    Router::new()
        .route("/bramble/devices", get(list).post(add))
        .route("/bramble/devices/{name}", delete(revoke))
}

async fn status(state: &ApiState, contacts: &Contacts) -> Result<Json<RemoteStatus>, HttpError> {
    Ok(Json(RemoteStatus {
        floating_address: state.backend.floating_address().address,
        ..state.backend.view().await?.remote(contacts)
    }))
}

async fn list(State(state): State<ApiState>) -> Result<Json<RemoteStatus>, HttpError> {
    status(&state, &state.backend.device_contacts().await).await
}

async fn add(
    State(state): State<ApiState>,
    ExactJson(device): ExactJson<Box<NewDevice>>,
) -> Result<Json<RemoteStatus>, HttpError> {
    let change = RemoteChange::Add(device, state.backend.floating_address().address);
    state.backend.submit(Request::Remote(change)).await?;
    status(&state, &Contacts::new()).await
}

async fn revoke(State(state): State<ApiState>, Path(name): Path<String>) -> Result<StatusCode, HttpError> {
    state
        .backend
        .submit(Request::Remote(RemoteChange::Revoke(name)))
        .await?;
    Ok(StatusCode::NO_CONTENT)
}
