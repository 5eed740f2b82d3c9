//! Chooses the node that answers a request about a container: the container's own node, or the leader.

use crate::Error;
use crate::peers::proxy::{forward_to_leader, to_node};
use crate::peers::{Forwarded, is_for_leader};
use crate::routes::swarm::networks::put_back;
use crate::state::ApiState;
use axum::extract::{Request, State};
use axum::http::Uri;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use containers::ClusterContainer;
use httpd::{HttpError, query};

/// Forwards changes of a standalone container to the leader. This node answers for a task's container.
pub(super) async fn to_leader(State(state): State<ApiState>, request: Request, next: Next) -> Response {
    if is_for_leader(&request) {
        return forward_to_leader(State(state), request, next).await;
    }
    let id = request.uri().path().split('/').nth(2).unwrap_or_default();
    match state.containers.find(id).await {
        Ok(Some(_)) if !Forwarded::is(&request) => forward_to_leader(State(state), request, next).await,
        Ok(_) => next.run(request).await,
        Err(error) => HttpError(error).into_response(),
    }
}

/// Lets a standalone container's own board answer.
pub(super) async fn to_its_board(
    State(state): State<ApiState>,
    request: Request,
    next: Next,
) -> Result<Response, HttpError> {
    if Forwarded::is(&request) {
        return Ok(next.run(request).await);
    }
    let there = elsewhere(&state, request.uri()).await;
    if let Some(id) = to_start(&request) {
        state.containers.check_start(id).await?;
        put_back(&state, id).await?;
    }
    Ok(match there? {
        Some(container) if request.uri().path() == "/commit" && !container.node.is_trusted() => {
            super::commit::on_untrusted(&state, &container.node, request).await?
        }
        Some(container) => to_node(&state, &container.node, request).await?,
        None => next.run(request).await,
    })
}

/// The container that a request is to start.
fn to_start(request: &Request) -> Option<&str> {
    let (id, action) = request
        .uri()
        .path()
        .strip_prefix("/containers/")?
        .split_once('/')?;
    matches!(action, "start" | "restart").then_some(id)
}

/// The container on another board that a path is about.
async fn elsewhere(state: &ApiState, uri: &Uri) -> Result<Option<ClusterContainer>, Error> {
    let mut parts = uri.path().split('/').skip(1);
    let query = query(uri);
    let id = match (parts.next(), parts.next(), parts.next()) {
        (Some("containers"), Some(id), Some(_)) => id,
        (Some("commit"), None, _) => query.text_or_empty("container"),
        // A command's id begins like its container's.
        (Some("exec"), Some(id), _) => id.get(..model::EXEC_KIN).unwrap_or_default(),
        _ => "",
    };
    if id.is_empty() {
        return Ok(None);
    }
    // A worker serves its own containers without the leader, so they stay reachable while no manager answers.
    if state.backend.asks_leader() && state.local.find(id).await.is_ok() {
        return Ok(None);
    }
    let found = state.containers.find(id).await?;
    Ok(found.filter(|container| !container.here))
}
