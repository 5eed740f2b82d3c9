//! `/nodes`

use crate::Error;
use crate::find::find;
use crate::headers::is_own_client;
use crate::peers::{Target, calls};
use crate::state::ApiState;
use axum::Json;
use axum::extract::{Path, Request, State};
use axum::http::Method;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use httpd::body::{self, JsonBody};
use httpd::{HttpError, Query};
use model::{BoardReport, Node, NodeRole, NodeSpec};
use serde_json::{Value, json};

/// `GET /nodes`
pub(crate) async fn list(State(state): State<ApiState>, query: Query) -> Result<Json<Vec<Node>>, HttpError> {
    let known = ["id", "name", "label", "node.label", "role", "membership"];
    let filters = query.filters(&known)?;
    for role in filters.values("role") {
        if !matches!(role.to_lowercase().as_str(), "manager" | "worker") {
            return Err(Error::Invalid(format!("Invalid role filter: '{role}'")).into());
        }
    }
    let mut nodes = state.backend.view().await?.nodes();
    nodes.retain(|node| {
        let role = match node.membership.role {
            NodeRole::Manager => "manager",
            NodeRole::Worker => "worker",
        };
        filters.any("id", |id| node.id.as_str().starts_with(id))
            && filters.any("name", |name| node.description.hostname.starts_with(name))
            && filters.any("role", |wanted| wanted.eq_ignore_ascii_case(role))
            && filters.any("membership", |membership| {
                membership.eq_ignore_ascii_case("accepted")
            })
            && filters.labels("node.label", &node.spec.labels)
            && filters.labels(
                "label",
                node.description
                    .engine
                    .labels
                    .as_ref()
                    .unwrap_or(&Default::default()),
            )
    });
    Ok(Json(nodes))
}

/// `GET /nodes/{id}`
pub(crate) async fn inspect(
    State(state): State<ApiState>,
    Path(id): Path<String>,
) -> Result<Json<Node>, HttpError> {
    Ok(Json(find(state.backend.view().await?.nodes(), &id)?))
}

/// `GET /bramble/nodes/{id}/departure`
pub(crate) async fn departure(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
) -> Result<Json<management::DeparturePlan>, HttpError> {
    let view = state.backend.view().await?;
    let node = find(view.nodes(), &id)?;
    let successor = query
        .text("successor")
        .map(|id| find(view.nodes(), id))
        .transpose()?;

    let choices = management::Departure {
        successor: successor.map(|node| node.id),
        same_folders: query.flag("same-folders"),
        leaves_files: query.flag("leaves-files"),
        given_up: Vec::new(),
    };
    let plan = view.departure(&node.id, choices);
    Ok(Json(plan.ok_or_else(|| Error::not_found(format!("node {id}")))?))
}

/// `GET /bramble/nodes/{id}/board`: a node's report on its board. Docker has no such route.
pub(crate) async fn board(
    State(state): State<ApiState>,
    Path(id): Path<String>,
) -> Result<Json<BoardReport>, HttpError> {
    let report = match state.other_board(&id).await? {
        Some(node) => {
            state
                .peers()
                .call(Target::Node(&node), calls::board_report())
                .await?
        }
        None => state.backend.board().await,
    };
    Ok(Json(report))
}

/// `POST /nodes/{id}/update`
pub(crate) async fn update(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
    JsonBody(spec): JsonBody<NodeSpec>,
) -> Result<(), HttpError> {
    let version = query.version()?;
    let node = find(state.backend.view().await?.nodes(), &id)?;
    let request = controlapi::Request::UpdateNode(node.id, version, spec);
    Ok(state.submit_to_swarm(request).await?)
}

/// `DELETE /nodes/{id}`
pub(crate) async fn remove(
    State(state): State<ApiState>,
    Path(id): Path<String>,
    query: Query,
) -> Result<(), HttpError> {
    let node = find(state.backend.view().await?.nodes(), &id)?;
    let force = query.flag("force");
    let request = controlapi::Request::RemoveNode { id: node.id, force };
    Ok(state.submit_to_swarm(request).await?)
}

/// Shows a worker that answers for the cluster as a manager, to clients that ask it for itself: `docker info` calls it one there. Without an
/// address of managers `docker swarm join-token` prints nothing, and Portainer's agent fails.
pub async fn show_as_manager(State(state): State<ApiState>, request: Request, next: Next) -> Response {
    let is_node = request.method() == Method::GET && request.uri().path().starts_with("/nodes/");
    let shows = is_node && state.backend.asks_leader() && !is_own_client(request.headers());
    let answer = next.run(request).await;
    if !shows || !answer.status().is_success() {
        return answer;
    }
    match body::read_json(answer).await {
        Ok(node) => Json(with_managers(&state, node).await).into_response(),
        Err(error) => HttpError(error).into_response(),
    }
}

async fn with_managers(state: &ApiState, mut shown: Value) -> Value {
    let node: Node = model::json::from_value(&shown).unwrap_or_default();
    if state.backend.is_me(&node)
        && node.manager_status.is_none()
        && let Some((_, address)) = state.backend.facts().await.managers.first()
    {
        shown["ManagerStatus"] = json!({ "Reachability": "reachable", "Addr": address });
    }
    shown
}
