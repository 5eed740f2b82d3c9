//! Operations and local volumes, for `bramble` and the web page. Docker has no such routes.

use crate::Error;
use crate::peers::proxy::forward_to_leader;
use crate::routes::ensure_store;
use crate::state::ApiState;
use axum::extract::{Path, Request, State};
use axum::http::StatusCode;
use axum::middleware::from_fn_with_state;
use axum::response::Response;
use axum::routing::{get, post, put};
use axum::{Json, Router};
use bytes::Bytes;
use futures::StreamExt as _;
use httpd::body::{self, ExactJson, incoming};
use httpd::json_lines::lines;
use httpd::{HttpError, JsonList, Query};
use management::{Operation, OperationSpec, StepRequest};
use model::{LocalVolume, OperationId};

/// The path at which a board performs steps.
pub const STEPS: &str = "/bramble/board/steps";

pub(crate) fn routes_of_leader(state: &ApiState) -> Router<ApiState> {
    Router::new()
        .route("/bramble/operations", get(list))
        .route("/bramble/operations/{id}", get(inspect).put(create))
        .route("/bramble/operations/{id}/cancel", put(cancel))
        .route("/bramble/local-volumes", get(local_volumes))
        .route("/bramble/local-volumes/use", put(use_copy))
        .route("/bramble/local-volumes/start-empty", post(start_empty))
        .layer(from_fn_with_state(state.clone(), forward_to_leader))
        .layer(from_fn_with_state(state.clone(), ensure_store))
}

/// The routes that every board answers for itself.
pub(crate) fn routes() -> Router<ApiState> {
    Router::new()
        .route(STEPS, post(perform))
        .route("/bramble/board/changes/{volume}", post(changes))
}

async fn find(state: &ApiState, id: &str) -> Result<Operation, Error> {
    let mut all = state.backend.view().await?.operations();
    let whole = OperationId::from(id);
    all.retain(|operation| operation.id.as_str().starts_with(id) || operation.has_id(&whole));
    match (all.pop(), all.len()) {
        (Some(operation), 0) => Ok(operation),
        (Some(_), _) => Err(Error::Invalid(format!(
            "operation {id} is ambiguous: several IDs have this prefix"
        ))),
        (None, _) => Err(Error::NotFound(format!("operation {id} not found"))),
    }
}

async fn list(State(state): State<ApiState>) -> Result<JsonList<Operation>, HttpError> {
    Ok(JsonList(state.backend.view().await?.operations()))
}

async fn inspect(
    State(state): State<ApiState>,
    Path(id): Path<String>,
) -> Result<Json<Operation>, HttpError> {
    Ok(Json(find(&state, &id).await?))
}

async fn create(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    ExactJson(spec): ExactJson<OperationSpec>,
) -> Result<StatusCode, HttpError> {
    let request = controlapi::Request::CreateOperation(id.into(), Box::new(spec));
    state.submit_to_swarm(request).await?;
    Ok(StatusCode::CREATED)
}

async fn cancel(State(state): State<ApiState>, Path(id): Path<String>) -> Result<StatusCode, HttpError> {
    let operation = find(&state, &id).await?;
    let request = controlapi::Request::CancelOperation(operation.id);
    state.submit_to_swarm(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn local_volumes(State(state): State<ApiState>) -> JsonList<LocalVolume> {
    JsonList(state.backend.local_volumes().await)
}

async fn use_copy(State(state): State<ApiState>, query: Query) -> Result<StatusCode, HttpError> {
    let (name, node) = (query.text_or_empty("name"), query.text_or_empty("node"));
    let request = controlapi::Request::UseCopy(name.to_owned(), node.into());
    state.submit_to_swarm(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn start_empty(State(state): State<ApiState>, query: Query) -> Result<StatusCode, HttpError> {
    let name = query.text_or_empty("name");
    let request = controlapi::Request::StartEmpty(name.to_owned());
    state.submit_to_swarm(request).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn perform(
    State(state): State<ApiState>,
    ExactJson(step): ExactJson<StepRequest>,
) -> Result<Response, HttpError> {
    let events = state.backend.perform(step).await?;
    let line = |event| serde_json::to_string(&event).map_err(|error| error.to_string());
    let events = events.map(move |event| Ok(Bytes::from(line(event?)? + "\n")));
    Ok(lines(Box::pin(events)))
}

async fn changes(
    State(state): State<ApiState>,
    Path(volume): Path<String>,
    request: Request,
) -> Result<Response, HttpError> {
    let has = incoming(request.into_body());
    let changes = state.backend.volume_changes(&volume, has).await?;
    Ok(Response::new(body::stream(changes)))
}
