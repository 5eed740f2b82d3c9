//! Conditions of routes on this board's part in a cluster.

use crate::refusal::refused;
use crate::state::ApiState;
use axum::extract::{Request, State};
use axum::middleware::Next;
use axum::response::Response;

/// Refuses requests about a swarm where there is none.
pub async fn in_swarm(State(state): State<ApiState>, request: Request, next: Next) -> Response {
    match state.backend.in_swarm() {
        Ok(()) => next.run(request).await,
        Err(error) => refused(request, &error).await,
    }
}

/// Lets a board outside of a swarm have containers and networks.
pub async fn ensure_store(State(state): State<ApiState>, request: Request, next: Next) -> Response {
    match state.backend.ensure_store().await {
        Ok(()) => next.run(request).await,
        Err(error) => refused(request, &error).await,
    }
}
